/**
 * A controller that prunes on a real Swarm. Its id, and the prefix of all its releases, is its name, so that several share one Swarm. Its clocks are moved by
 * the test; what the Swarm does takes the time it takes.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { approvePlan } from '../../src/engine/admin/sweeps/plans.ts'
import { silentLog } from '../../src/engine/context.ts'
import { createEngine } from '../../src/engine/engine.ts'
import { createEngineClient } from '../../src/lib/docker/client.ts'
import type { EngineCalls, EngineRequest } from '../../src/swarm/docker/index.ts'
import { noPruning } from '../../src/swarm/sweep/context.ts'
import { sqliteDatabase } from './databases.ts'
import { root } from './engine.ts'
import { pruneController, pruneScratch, releaseFile, type AppSpec, type ControllerOptions } from './prune-world.ts'
import type { Swarm } from './services/swarm.ts'
import { setClock } from './stores.ts'
import { until } from './until.ts'

/** As long as the interval of applications, so that each `pass` has one of theirs and one sweep. */
const graceMs = 180_000

/** Names of its services, configs, secrets and networks that begin so. */
export const namesOn = async (swarm: Swarm, prefix: string): Promise<string[]> => {
  const lists = await Promise.all(['/services', '/configs', '/secrets', '/networks'].map((path) => swarm.get(path)))
  const all = lists.flat() as { Name?: string; Spec?: { Name: string } }[]
  return all
    .map((one) => one.Spec?.Name ?? one.Name ?? '')
    .filter((name) => name.startsWith(prefix))
    .toSorted()
}

export const realWorld = async (swarm: Swarm, image: string, name: string, options: Partial<ControllerOptions> = {}) => {
  const scratch = pruneScratch()
  const database = sqliteDatabase()
  const store = await database.open()
  // Never behind the nodes, by whose clocks a job expires.
  await setClock(store, Date.now() + 3_600_000)
  const { context } = await createEngine({ store, providers: [], log: silentLog, version: 'test', watchClocks: false })
  const client = createEngineClient({ kind: 'unix', path: swarm.socket })
  /** `before` may throw instead of the Swarm. A `dead` controller makes no calls and no writes. */
  const wire = { dead: false, before: (_call: EngineRequest): unknown => null, after: (_call: EngineRequest): unknown => null }
  const alive = async <T>(work: () => T | Promise<T>): Promise<T> => (wire.dead ? Promise.reject(new Error('dead')) : work())
  const write = store.write.bind(store)
  store.write = (...given) => alive(() => write(...given))
  const engine: EngineCalls = {
    async call<T>(request: EngineRequest) {
      await alive(() => wire.before(request))
      const answer = await client.call<T>(request).finally(() => wire.after(request))
      return alive(() => answer)
    },
  }
  const clock = { ms: 0 }
  const start = (more: Partial<ControllerOptions> = {}) =>
    pruneController(scratch, store, {
      controllerId: name,
      clock,
      cache: `${scratch.folder}/cache`,
      time: { monotonic: () => clock.ms, pause: (ms, signal) => alive(() => sleep(ms, undefined, { signal }).catch(() => undefined)) },
      pruning: { ...noPruning, prune: true, pruneVolumes: true, graceMs, volumeGraceMs: 0 },
      reach: { image, engines: new Map() },
      ...options,
      ...more,
      swarms: { '': engine, ...options.swarms },
    })
  const repo = scratch.repository('repo')
  const service = (more: object = {}) => ({ image, command: ['sleep', '3600'], stop_signal: 'SIGKILL', ...more })
  const idle = { services: { app: service({ deploy: { replicas: 0 } }) } }
  /** An application with one release of the same name. */
  const filesOf = (app: string, compose: object) => ({
    [`${app}.releases.yaml`]: releaseFile({ [app]: {} }),
    [`${app}.yml`]: JSON.stringify(compose),
  })
  repo.commit({ ...filesOf(`keep-${name}`, idle), 'file.txt': 'of git' })
  /** Beside one that is always there, and never deployed. */
  const declare = (...apps: AppSpec[]): void => scratch.appSet({ name: `keep-${name}`, automated: false }, ...apps)
  declare()
  let controller = await start()
  const pass = async (times = 1, ms = graceMs): Promise<void> => {
    for (let time = 0; time < times; time++) {
      await controller.later(ms)
      await controller.round()
      await controller.prune.settled()
    }
  }
  const sweep = async (which = '') => (await controller.prune.service.status()).sweeps.find((one) => one.swarm === which)
  const stages = async () => (await sweep())?.items.map((one) => `${one.release} ${one.stage}`)
  const tasks = async (release = name) => {
    const filters = encodeURIComponent(JSON.stringify({ label: [`com.docker.stack.namespace=${release}`] }))
    return ((await swarm.get(`/tasks?filters=${filters}`)) as { Status: { State: string } }[]).map((one) => one.Status.State)
  }
  const polled = (holds: () => Promise<boolean>, what: string) => until(async () => (await holds()) || sleep(500, false), what, 120_000)
  const running = (count: number) =>
    polled(async () => (await tasks()).filter((state) => state === 'running').length === count, `${count} tasks of ${name} run`)
  const passUntil = (holds: () => Promise<boolean>, what: string) =>
    polled(() => pass().then(holds), what).catch(async (error: unknown) => {
      throw new Error(`${String(error)}; the sweep: ${JSON.stringify(await sweep())}`)
    })
  let uid = 'none'
  const records = async () => (await namesOn(swarm, 'leasehold.')).filter((one) => one.includes(uid))
  return {
    scratch,
    context,
    wire,
    repo,
    service,
    idle,
    filesOf,
    declare,
    pass,
    passUntil,
    polled,
    sweep,
    stages,
    tasks,
    running,
    /** Of the release that `deploy` made. */
    records,
    prune: () => controller.prune,
    names: () => namesOn(swarm, `${name}_`),
    /** On nodes by their numbers. */
    volumes: (nodes = [1, 2, 3]) =>
      Promise.all(nodes.map(async (node) => (await swarm.node(node).docker(['volume', 'ls', '-qf', `name=^${name}_`])).trim())),
    /** In the order of the nodes' numbers. */
    rows: async () =>
      (await controller.prune.volumes.list(name))[0]?.nodes
        .toSorted((a, b) => String(a.hostname).localeCompare(String(b.hostname)))
        .map((one) => one.coverage),
    approve: async () => approvePlan(context, root, (await sweep())?.plan?.id ?? 'none', 'it is meant'),
    /** The application and release of the world's name, with a service `app`; waits until so many tasks run. */
    async deploy(compose: object, count: number, app: Partial<AppSpec> = {}) {
      repo.commit(filesOf(name, compose))
      declare({ name, ...app })
      await pass()
      const { error } = await controller.shown(name)
      if (error !== null) throw new Error(error)
      uid = ((await swarm.get(`/services/${name}_app`)) as { Spec: { Labels: Record<string, string> } }).Spec.Labels['leasehold.uid'] ?? ''
      await running(count)
    },
    reaches: (stage: string) => passUntil(async () => (await stages())?.includes(`${name} ${stage}`) === true, `${name} is ${stage}`),
    ends: () => passUntil(async () => (await records()).length === 0 && (await stages())?.length === 0, `the removal of ${name} ends`),
    async restart(more?: Partial<ControllerOptions>) {
      // A dead controller releases no lock.
      await controller.prune.stop(0).catch(() => undefined)
      wire.dead = false
      controller = await start(more)
    },
    async close() {
      wire.dead = false
      await controller.prune.stop(0)
      client.close()
      await store.close()
      await database.drop()
      scratch.remove()
    },
  }
}

export type RealWorld = Awaited<ReturnType<typeof realWorld>>
