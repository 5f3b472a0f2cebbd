/** An in-process coordinator of any build, on a frozen clock, with a simulated cloud, a fake Hetzner and a fake Swarm. */
import { mkdtempSync } from 'node:fs'
import { join } from 'node:path'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { sql } from 'kysely'
import { until } from '../support/until.ts'
import type { Build } from './build.ts'
import { runCommand } from './cli.ts'
import { startMs } from './clock.ts'
import { openCloud } from './cloud.ts'
import { openSwarm, repoURL, type SwarmStep } from './swarm.ts'

export const adminToken = `lhx_${'dummy-admin-token-'.padEnd(43, '0')}`
export const pruneIntervalMs = 180_000

export interface Request {
  method: string
  url: string
  headers?: Record<string, string>
  body?: string
}

/** Opens the database at `target`. No background work runs before `start`. */
export const openCoordinator = async (build: Build, data: string, target: string, history?: readonly SwarmStep[], resources?: object) => {
  const store = await build.openStore(target)
  const freeze = (ms: number) => store.write((tx) => tx.db.updateTable('clock').set({ frozen_ms: ms }).execute())
  if (history === undefined) await freeze(startMs)
  let nowMs = await store.now()
  const base = { log: build.silentLog, version: '0.0.0' }
  const cloud = await openCloud(resources)
  const providers = [build.createSimulatedProvider({ dataFolder: data, now: () => nowMs }), build.createHetznerProvider()]
  const engine = await build.createEngine({ ...base, store, providers, watchClocks: false })
  const { context } = engine
  await build.firstStart(context, adminToken)

  const swarm = await openSwarm(data, history)
  let monotonicMs = 0
  const prune = await build.createPrune({
    store: context.store,
    log: base.log,
    replicaId: context.replicaId,
    controllerId: 'default',
    appSet: { mode: 'git', url: repoURL, revision: 'main', path: 'applications.yaml' },
    intervalMs: 10_000,
    swarms: new Map([['', swarm.engine]]),
    cache: mkdtempSync(join(data, 'git-')),
    credentials: null,
    environment: swarm.environment,
    pruning: { ...build.noPruning, prune: true, graceMs: pruneIntervalMs },
    time: { monotonic: () => monotonicMs, pause: (ms) => nextTurn(void (monotonicMs += ms)) },
  })

  /** Waits until no queue has due or locked rows. */
  const idle = () =>
    until(async () => {
      const busy = build.queueTables.map(
        (table) => sql`select 1 from ${sql.table(table)} where due_at <= ${nowMs} or lock_owner is not null`,
      )
      if (!engine.ready() || (await store.read(({ db }) => sql.join(busy, sql` union all `).execute(db))).rows.length === 0) return true
      for (const name of build.pipelineNames) context.signals.wake(name)
      return false
    }, 'the coordinator is idle')

  const api = await build.createApi({ ...base, context, engine, prune })
  // A request never races the background work that the previous one caused.
  api.addHook('onRequest', async () => void (await idle()))
  const exchanges = []
  api.addHook('onSend', async (request, { statusCode: status }, payload) => void exchanges.push({ request, status, payload }))
  const address = await api.listen({ host: '127.0.0.1', port: 0 })

  const send = async <T>({ method, url, headers, body }: Request) => {
    const defaults = { authorization: `Bearer ${adminToken}`, ...(body !== undefined && { 'content-type': 'application/json' }) }
    const reply = await api.inject({ method: method as 'GET', url, headers: { ...defaults, ...headers }, payload: body ?? '' })
    return { status: reply.statusCode, body: (reply.body === '' ? {} : reply.json()) as T }
  }
  let closing: Promise<void> | undefined
  return {
    data,
    replicaId: context.replicaId,
    store,
    swarm,
    cloud,
    exchanges,
    /** Delivers the events that the notification target `team` has not received yet. Returns their ids. */
    notify: async () => {
      const sent: string[] = []
      const receiver = { name: 'team', type: 'webhook', events: ['lease.*'], projects: null, send: async ({ id }) => void sent.push(id) }
      const outbox = await build.openOutbox(context, [receiver])
      while (await outbox.deliver(receiver));
      return sent
    },
    send,
    idle,
    get: async <T>(url: string) => (await send<T>({ method: 'GET', url })).body,
    cli: (line: string) => runCommand(build, line, { LEASEHOLD_DATA: data, LEASEHOLD_URL: address, LEASEHOLD_TOKEN: adminToken }),
    start: () => engine.start(),
    advance: async (ms: number) => {
      await idle()
      await freeze((nowMs += ms))
      monotonicMs += ms
      await idle()
    },
    /** Runs the Swarm controller until everything that is due has finished. */
    reconcile: async () => {
      for (let round = 0; round < 6; round++) {
        await prune.tick()
        await prune.settled()
      }
    },
    close: () =>
      (closing ??= (async () => {
        await api.close()
        await prune.stop()
        if (engine.ready()) await engine.stop()
        await store.close()
        await cloud.close()
      })()),
  }
}

export type Coordinator = Awaited<ReturnType<typeof openCoordinator>>
