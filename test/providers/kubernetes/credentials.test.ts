/** Credential plugins, token files and proxies, against a server that only answers for a namespace. */
import { once } from 'node:events'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { context } from '../../../src/plugin/conformance/request.ts'
import { createKubernetesProvider } from '../../../src/providers/kubernetes/index.ts'
import { useForwardProxy } from '../../support/forward-proxy.ts'
import { scratchFolder } from '../../support/git.ts'
import { until } from '../../support/until.ts'

const exec = { apiVersion: 'client.authentication.k8s.io/v1', command: './plugin', interactiveMode: 'Never', provideClusterInfo: true }

const open = async (user, { plugin = '', host = '127.0.0.1' } = {}) => {
  const { folder, remove } = scratchFolder()
  const [tokens, statuses] = [[], []]
  const server = createServer((request, response) => {
    tokens.push(request.headers.authorization)
    response.writeHead(statuses.shift() ?? 200).end('{"metadata":{"uid":"1"}}')
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => (server.close().closeAllConnections(), remove()))
  const cluster = { server: `http://${host}:${server.address().port}`, 'insecure-skip-tls-verify': true }
  const contexts = [{ name: 'c', context: { cluster: 'c', user: 'u' } }]
  const path = (name) => join(folder, name)
  writeFileSync(
    path('config'),
    JSON.stringify({ clusters: [{ name: 'c', cluster }], users: [{ name: 'u', user }], contexts, 'current-context': 'c' }),
  )
  writeFileSync(path('plugin'), `#!/bin/sh\ncd ${folder}\necho "$KUBERNETES_EXEC_INFO" >> runs\n${plugin}`, { mode: 0o755 })
  const provider = createKubernetesProvider()
  const scope = (call = context()) => provider.scope({ kubeconfig: path('config') }, call)
  const runs = () =>
    readFileSync(path('runs'), 'utf8')
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line))
  return { scope, tokens, statuses, path, runs, cluster }
}

it('runs a plugin once for concurrent calls, and again when its token has expired or is rejected', async () => {
  const { scope, tokens, statuses, path, runs, cluster } = await open({ exec }, { plugin: 'cat issued' })
  const issue = (token, expirationTimestamp?) => writeFileSync(path('issued'), JSON.stringify({ status: { token, expirationTimestamp } }))
  const many = () => Promise.all(Array.from({ length: 20 }, () => scope()))
  issue('old', '2020-01-01T00:00:00Z')
  await many()
  issue('new')
  await many()
  await many()
  expect([runs().length, new Set(tokens)]).toEqual([2, new Set(['Bearer old', 'Bearer new'])])
  expect(runs()[0]).toEqual({ apiVersion: exec.apiVersion, kind: 'ExecCredential', spec: { interactive: false, cluster } })
  statuses.push(401)
  expect([(await scope()).kind, (await scope()).kind, runs().length]).toEqual(['unknown', 'known', 3])
})

it('shows the prompt of a plugin, and stops it when its caller gives up', async () => {
  const shown = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  onTestFinished(() => shown.mockRestore())
  const { scope, path } = await open({ exec }, { plugin: 'echo $$ > pid; echo "Enter the code ABC" >&2; exec sleep 600' })
  const caller = new AbortController()
  const answer = scope({ signal: caller.signal })
  await until(() => shown.mock.calls.join().includes('Enter the code ABC'), 'the prompt is shown')
  caller.abort()
  expect((await answer).error).toContain('did not finish in time: Enter the code ABC')
  await until(() => !existsSync(`/proc/${readFileSync(path('pid'), 'utf8').trim()}`), 'the plugin has exited')
})

it.each([
  [{ ...exec, command: './missing', installHint: 'Install it from the wiki' }, 'Install it from the wiki'],
  [exec, 'printed no JSON'],
])('explains the failure of the plugin %j without its output', async (given, text) => {
  const { error } = await (await open({ exec: given }, { plugin: 'echo canary' })).scope()
  expect([error.includes(text), error.includes('canary')]).toEqual([true, false])
})

it('reads a token file for each request, and retries a read', async () => {
  const { scope, tokens, statuses, path } = await open({ tokenFile: 'token' })
  statuses.push(503)
  for (const token of ['one', 'two']) {
    writeFileSync(path('token'), `${token}\n`)
    expect((await scope()).kind).toBe('known')
  }
  expect(tokens).toEqual(['Bearer one', 'Bearer one', 'Bearer two'])
})

it('uses the proxy, except for the API of its own cluster', async () => {
  const { tunnels } = await useForwardProxy()
  const lookup = vi.spyOn(process.getBuiltinModule('node:dns'), 'lookup')
  lookup.mockImplementation((_host, _options, done) => done(null, [{ address: '127.0.0.1', family: 4 }]))
  onTestFinished(() => lookup.mockRestore())
  vi.stubEnv('KUBERNETES_SERVICE_HOST', 'own.test')
  for (const host of ['own.test', 'other.test']) expect((await (await open({ token: 't' }, { host })).scope()).kind).toBe('known')
  expect(tunnels).toEqual([expect.stringMatching(/^other\.test:/)])
})
