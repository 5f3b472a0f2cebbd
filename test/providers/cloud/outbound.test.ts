import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { createServer as createTlsServer, get } from 'node:https'
import { text } from 'node:stream/consumers'
import { expect, it, onTestFinished, vi } from 'vitest'
import { proxyFor } from '../../../src/lib/proxy.ts'
import { CloudError } from '../../../src/providers/cloud/errors.ts'
import { connectionProblem, outboundAgent, outboundFetch } from '../../../src/providers/cloud/outbound.ts'
import { retryRead } from '../../../src/providers/cloud/retry.ts'
import { useForwardProxy } from '../../support/forward-proxy.ts'

const echo = (request, response) => void text(request).then((body) => response.end(`${request.method} ${request.headers.host} ${body}`))
const listen = async (server, scheme = 'http') => {
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void server.close().closeAllConnections())
  return `${scheme}://127.0.0.1:${server.address().port}`
}
const problem = (url) => outboundFetch(url).then(() => 'answered', connectionProblem)

it('tunnels with the credentials of the proxy, reuses the tunnel, and connects to loopback directly', async () => {
  const proxy = await useForwardProxy({ credentials: 'me:hunter2' })
  const url = await listen(createServer(echo))
  const { host } = new URL(proxy.named(url))
  for (const body of ['a', 'b'])
    expect(await (await outboundFetch(proxy.named(url), { method: 'PUT', body })).text()).toBe(`PUT ${host} ${body}`)
  expect((await outboundFetch(url)).status).toBe(200)
  expect(proxy.tunnels).toEqual([host])
})

it('names the proxy and the fix, and never its password', async () => {
  const proxy = await useForwardProxy({ credentials: 'me:hunter2' })
  expect(await problem('https://cloud.invalid')).toMatch(
    /\(from HTTPS_PROXY\) returned HTTP 403 for cloud.invalid:443. Allow it on the proxy/,
  )
  vi.stubEnv('HTTPS_PROXY', proxy.url.replace('hunter2', 'hunter3'))
  expect(await problem('https://cloud.test')).toMatch(/^the proxy http:..127[\d.:]+ .* 407 .*valid user and password in HTTPS_PROXY$/)
  vi.stubEnv('HTTPS_PROXY', 'socks5://me:hunter2@127.0.0.1')
  expect(await problem('https://cloud.test')).toBe(
    'HTTPS_PROXY is not an http:// or https:// URL. Correct it, or add cloud.test to NO_PROXY',
  )
})

it("verifies the server's certificate inside the tunnel", async () => {
  const options = '-x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout - -subj /CN=t -addext subjectAltName=DNS:cloud.test'
  const pem = execFileSync('openssl', ['req', ...options.split(' ')], { stdio: 'pipe' })
  const proxy = await useForwardProxy()
  const url = await listen(createTlsServer({ key: pem, cert: pem }, echo), 'https')
  expect(await problem(proxy.named(url))).toMatch(/^self-signed certificate. .* NODE_EXTRA_CA_CERTS/)
  const trusting = (name) => once(get(proxy.named(url, name), { agent: outboundAgent('https:'), ca: pem }), 'response')
  expect(await text((await trusting('cloud.test'))[0])).toMatch(/^GET cloud.test:/)
  await expect(trusting('other.test')).rejects.toThrow('does not match')
})

it('aborts a request while the proxy is silent', async () => {
  await useForwardProxy()
  const silent = createServer()
  vi.stubEnv('HTTPS_PROXY', await listen(silent))
  const stop = new AbortController()
  const request = outboundFetch('https://cloud.test', { signal: stop.signal })
  const [, socket] = await once(silent, 'connect')
  stop.abort()
  await expect(request).rejects.toThrow('aborted')
  socket.destroy()
})

it('chooses no proxy for metadata and container credentials', () => {
  const chosen = (host) => proxyFor(new URL(`http://${host}/`), { HTTP_PROXY: 'proxy.test' }) !== null
  expect(['169.254.169.254', '169.254.170.2', '[fd00:ec2::23]', 'metadata.google.internal.'].filter(chosen)).toEqual([])
  expect(['169.25.4.1', 'metadata.example.test'].every(chosen)).toBe(true)
})

it.each([
  ['failed', 3],
  ['throttled', 1],
  ['denied', 1],
])('tries a read that keeps ending as %s %i times', async (failure, tries) => {
  const read = vi.fn<() => Promise<never>>(() => Promise.reject(new CloudError(failure, 'Code', 'the reason')))
  await expect(retryRead(new AbortController().signal, read)).rejects.toThrow('the reason')
  expect(read).toHaveBeenCalledTimes(tries)
})
