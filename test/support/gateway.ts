/** A real coordinator with simulated backends, behind a gateway that can withhold requests and responses. */
import { once } from 'node:events'
import { mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { text } from 'node:stream/consumers'
import { onTestFinished } from 'vitest'
import { freePort, request, startCoordinator } from './coordinator.ts'
import { ageLeases } from './databases.ts'
import { runHere } from './run-here.ts'
import { until } from './until.ts'

export const startWorld = async (env = {}) => {
  const data = realpathSync(mkdtempSync(join(tmpdir(), 'lh-world-')))
  const coordinator = await startCoordinator({ data, port: await freePort(), env })
  const api = async (method, path, body) => (await request(coordinator, coordinator.token(), method, path, body)).body
  await api('POST', '/v1/backends', { name: 'sim', provider: 'simulated' })
  await api('POST', '/v1/backends', { name: 'slow', provider: 'simulated', config: { startSeconds: 3600, createDeadlineSeconds: 7200 } })
  const lease = async (id) => (await api('GET', `/v1/leases/${id}`)).lease
  let tokens = 0
  return {
    url: coordinator.url,
    data,
    api,
    lease,
    gone: (id) => until(async () => await lease(id).then((one) => one.cleanup.state === 'gone' && one), `${id} is deleted`),
    /** Read from the simulated cloud itself, not from the coordinator's records. */
    machines: async () => {
      const { out } = await runHere(data, data, ['admin', 'simulate', 'list', '--json'])
      return JSON.parse(out).filter(({ kind }) => kind === 'machine')
    },
    /** Moves a lease into the past. A jump of the coordinator's clock would count as downtime. */
    age: (id, ms) => {
      using database = new DatabaseSync(join(data, 'leasehold.db'), { timeout: 10_000 })
      database.prepare(`${ageLeases(ms)} and id = ?`).run(id)
    },
    async newToken() {
      const name = `job-${++tokens}`
      const made = await api('POST', '/v1/tokens', { name, role: 'user', project: 'default' })
      return { name, token: made.secret, revoke: () => api('DELETE', `/v1/tokens/${made.token.id}`) }
    },
    async stop() {
      await coordinator.stop()
      rmSync(data, { recursive: true, force: true })
    },
  }
}

/** `decide` returns `hold` to keep a request from the coordinator, `swallow` to drop its response, or a response of its own. */
export const startGateway = async (url, decide = () => null) => {
  const seen = []
  const forward = async (asked, reply) => {
    const body = await text(asked)
    const { authorization = '', prefer = '' } = asked.headers
    const send = async () => {
      const headers = { authorization, prefer, ...(body !== '' && { 'content-type': 'application/json' }) }
      const response = await fetch(url + asked.url, { method: asked.method, headers, ...(body !== '' && { body }) })
      return (entry.answer = { status: response.status, body: await response.json() })
    }
    const entry = { method: asked.method, path: asked.url, token: authorization.slice(7), body: body && JSON.parse(body), send }
    seen.push(entry)
    const decision = decide(entry)
    if (decision === 'hold') return
    const answer = decision?.status ? decision : await send()
    if (decision !== 'swallow') reply.writeHead(answer.status).end(JSON.stringify(answer.body))
  }
  const server = createServer((asked, reply) => void forward(asked, reply).catch(() => reply.destroy()))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => server.close().closeAllConnections())
  return { url: `http://127.0.0.1:${server.address().port}`, seen }
}

export const isCreate = ({ method, path }) => method === 'POST' && path === '/v1/leases'
