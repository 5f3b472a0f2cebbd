/** The proxies here connect every request to the test's coordinator, so the name `coordinator.test` is never resolved. */
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer, request } from 'node:http'
import { createServer as createHttpsServer } from 'node:https'
import { connect } from 'node:net'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { proxyFor } from '../../src/client/proxy.ts'
import { sandbox } from '../cli/run-cli.ts'
import { freePort, leasehold } from '../support/coordinator.ts'

describe('the choice of a proxy', () => {
  const chosen = (url, environment) => proxyFor(new URL(url), environment)?.url.host ?? null

  it.each([
    ['https://c.test', { HTTPS_PROXY: 'http://a:1', HTTP_PROXY: 'http://b:1' }, 'a:1'],
    ['http://c.test', { HTTPS_PROXY: 'http://a:1', HTTP_PROXY: 'http://b:1' }, 'b:1'],
    ['http://c.test', { HTTPS_PROXY: 'http://a:1' }, null],
    ['https://c.test', { HTTPS_PROXY: 'http://a:1', https_proxy: ' b:1\r' }, 'b:1'],
    ['https://c.test', { https_proxy: '', ALL_PROXY: 'http://a:1' }, 'a:1'],
    ['https://c.test', { ALL_PROXY: 'socks5://a:1' }, null],
    ['https://127.example.test', { HTTPS_PROXY: 'a:1' }, 'a:1'],
    ...['127.0.0.2', 'localhost', 'a.localhost', '[::1]'].map((host) => [`https://${host}`, { HTTPS_PROXY: 'a:1' }, null]),
  ])('for %s with %j is %s', (url, environment, expected) => expect(chosen(url, environment)).toBe(expected))

  it.each([
    ['*', 'c.test', null],
    ['x, Corp.Test', 'a.corp.test', 'acorp.test'],
    ['.corp.test', 'corp.test', 'corp.test.other'],
    ['*.corp.test', 'a.corp.test.', 'test'],
    ['c.test:443', 'c.test', 'c.test:8443'],
    ['192.0.2.0/25 x/99 192.0.2.0/99', '192.0.2.7', '192.0.2.200'],
    ['2.7,192.0.2.8', '192.0.2.8', '192.0.2.7'],
    ['2001:db8::/32', '[2001:db8::1]', '192.0.2.7'],
    ['[2001:db8::1]:443,', '[2001:db8::1]', '[2001:db8::2]'],
  ])('with NO_PROXY=%s skips %s and not %s', (NO_PROXY, direct, proxied) => {
    expect(chosen(`https://${direct}`, { HTTPS_PROXY: 'a:1', NO_PROXY })).toBeNull()
    if (proxied !== null) expect(chosen(`https://${proxied}`, { HTTPS_PROXY: 'a:1', NO_PROXY })).toBe('a:1')
  })

  it.each(['socks5://u:canary@a:1', 'http://u:canary#x@a:1', 'http://u:1/canary@a:1'])('rejects %s without showing it', (HTTPS_PROXY) => {
    expect(() => chosen('https://c.test', { HTTPS_PROXY })).toThrow(/^HTTPS_PROXY is not an http[^@]*add c\.test to NO_PROXY$/)
  })
})

describe('the CLI behind a proxy', () => {
  let box, tls, ca
  beforeAll(() => {
    box = sandbox('none')
    const key = join(box.root, 'key.pem')
    ca = join(box.root, 'ca.pem')
    const names = ['-subj', '/CN=test', '-addext', 'subjectAltName=DNS:coordinator.test,IP:127.0.0.1']
    execFileSync('openssl', ['req', '-x509', '-newkey', 'ed25519', '-nodes', '-keyout', key, '-out', ca, ...names], { stdio: 'ignore' })
    tls = { key: readFileSync(key), cert: readFileSync(ca) }
  })
  afterAll(() => box.remove())

  const listen = async (scheme, handler) => {
    const server = scheme === 'https' ? createHttpsServer(tls, handler) : createServer(handler)
    await once(server.listen(0, '127.0.0.1'), 'listening')
    onTestFinished(() => server.close().closeAllConnections())
    return server
  }
  const start = async (scheme, { proxyScheme = 'http', refusal = 0 } = {}) => {
    const seen = { coordinator: [], proxy: [] }
    const coordinator = await listen(scheme, ({ headers }, reply) => (seen.coordinator.push(headers), reply.end('{"leases":[]}')))
    const to = { host: '127.0.0.1', port: coordinator.address().port }
    const proxy = await listen(proxyScheme, (asked, reply) => {
      seen.proxy.push({ url: asked.url, ...asked.headers })
      if (refusal) return reply.writeHead(refusal).end()
      request({ ...to, headers: { host: asked.headers.host } }, (answer) => answer.pipe(reply)).end()
    })
    proxy.on('connect', (asked, near) => {
      seen.proxy.push({ url: asked.url, ...asked.headers })
      near.on('error', () => {})
      if (refusal) return near.end(`HTTP/1.1 ${refusal} No\r\n\r\n`)
      near.write('HTTP/1.1 200 OK\r\n\r\n')
      near.pipe(connect(to).on('error', () => {})).pipe(near)
    })
    const env = { [`${scheme}_proxy`]: `${proxyScheme}://ann:p%40ss@127.0.0.1:${proxy.address().port}` }
    return { seen, env, port: to.port }
  }
  const list = (url, env) =>
    leasehold(['list', '--json', '--url', url], {
      env: { ...box.environment, no_proxy: 'other.test', NODE_EXTRA_CA_CERTS: ca, ...env },
      cwd: box.root,
    })
  const basic = `Basic ${btoa('ann:p@ss')}`

  it.each(['http', 'https'])('tunnels through an %s proxy, which does not see the token', async (proxyScheme) => {
    const { seen, env } = await start('https', { proxyScheme })
    expect(await list('https://coordinator.test', env)).toMatchObject({ status: 0, stdout: '[]\n', stderr: '' })
    expect(seen.proxy).toMatchObject([{ url: 'coordinator.test:443', 'proxy-authorization': basic }])
    expect(JSON.stringify(seen.proxy)).not.toContain('canary')
    expect(seen.coordinator).toMatchObject([{ host: 'coordinator.test', authorization: 'Bearer canary-token' }])
    expect(seen.coordinator[0]).not.toHaveProperty('proxy-authorization')
  })

  it('sends plain HTTP to HTTP_PROXY', async () => {
    const { seen, env } = await start('http')
    expect(await list('http://coordinator.test:7400', env)).toMatchObject({ status: 0, stdout: '[]\n' })
    expect(seen.proxy).toMatchObject([{ url: 'http://coordinator.test:7400/v1/leases', 'proxy-authorization': basic }])
  })

  it('reaches loopback directly, also with NODE_USE_ENV_PROXY', async () => {
    const { seen, env, port } = await start('https')
    expect((await list(`https://127.0.0.1:${port}`, { ...env, NODE_USE_ENV_PROXY: '1' })).status).toBe(0)
    expect(seen.proxy).toEqual([])
  })

  it.each([
    ['https', 403, /the proxy .*\(from https_proxy\) returned HTTP 403 Forbidden for https:\/\/coordinator\.test.*NO_PROXY/],
    ['https', 407, /HTTP 407.*password in https_proxy/],
    ['https', 502, /HTTP 502.*coordinator is running/],
    ['http', 407, /HTTP 407.*password in http_proxy/],
    ['http', 403, /or the proxy .*HTTP 403/],
  ])('reports a proxy that answers %s with %i in one line', async (scheme, refusal, message) => {
    const { env } = await start(scheme, { refusal })
    const { status, stderr } = await list(`${scheme}://coordinator.test`, { ...env, NODE_USE_ENV_PROXY: '1' })
    expect([status, stderr]).toEqual([1, expect.stringMatching(/^leasehold: .*\n$/)])
    expect(stderr).toMatch(message)
    expect(stderr).not.toMatch(/ann:|leasehold serve/)
  })

  it('names the proxy when it is down', async () => {
    const { stderr } = await list('https://coordinator.test', { https_proxy: `127.0.0.1:${await freePort()}` })
    expect(stderr).toMatch(/^leasehold: cannot connect to the proxy .*\(from https_proxy\): .*ECONNREFUSED.*\n$/)
  })

  it.each([
    ['coordinator.test', ''],
    ['wrong-name.test', undefined],
  ])('verifies the certificate of %s inside the tunnel', async (host, certificates) => {
    const { seen, env } = await start('https')
    const { stderr } = await list(`https://${host}`, { ...env, NODE_EXTRA_CA_CERTS: certificates ?? ca })
    expect(stderr).toMatch(/^leasehold: cannot connect to the coordinator .*NODE_EXTRA_CA_CERTS.*\n$/)
    expect(seen.coordinator).toEqual([])
  })
})
