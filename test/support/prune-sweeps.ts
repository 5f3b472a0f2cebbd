/** A pruning controller on a fake Swarm whose responses a test can change. Everything ends with the test. */
import { onTestFinished } from 'vitest'
import { approvePlan } from '../../src/engine/admin/sweeps/plans.ts'
import { silentLog } from '../../src/engine/context.ts'
import { createEngine } from '../../src/engine/engine.ts'
import type { EngineCalls, EngineRequest } from '../../src/swarm/docker/index.ts'
import { noPruning } from '../../src/swarm/sweep/context.ts'
import type { Pruning } from '../../src/swarm/loop/context.ts'
import type { PruneSweepView } from '../../src/swarm/sweep/view-types.ts'
import type { Store } from '../../src/store/store.ts'
import { sqliteDatabase } from './databases.ts'
import { root } from './engine.ts'
import { openTestRepository } from './git.ts'
import { filesOf, pruneController, pruneScratch, releaseFile, stopClock, type AppSpec, type ControllerOptions } from './prune-world.ts'
import { FakeSwarm } from './swarm-engine.ts'

/** As long as the interval of applications, so that each `pass` has one of theirs and one sweep. */
export const graceMs = 180_000

/** An application `shop` with one release of every kind that a manager lists. */
export const shop = {
  'shop.releases.yaml': releaseFile({ shop: {} }),
  'shop.yml': JSON.stringify({
    services: { app: { image: 'app:1', deploy: { replicas: 2 }, configs: ['conf'], secrets: ['key'], stop_grace_period: '60s' } },
    configs: { conf: { file: 'conf.txt' } },
    secrets: { key: { file: 'key.txt' } },
  }),
  'conf.txt': 'a',
  'key.txt': 'hunter2',
}
export const wholeShop = ['shop_app', 'shop_conf', 'shop_default', 'shop_key']

export interface WorldOptions {
  files?: Record<string, string>
  /** Beside `keep`, which is always there. Missing: `shop`. */
  apps?: AppSpec[]
  /** Without a `graceMs`, volumes do not wait. */
  pruning?: Partial<Pruning>
  store?: Store
  controller?: Partial<ControllerOptions>
}

const ownStore = async (): Promise<Store> => {
  const database = sqliteDatabase()
  const store = await database.open()
  onTestFinished(async () => {
    await store.close()
    await database.drop()
  })
  return store
}

export const pruneWorld = async (options: WorldOptions = {}) => {
  const scratch = pruneScratch()
  onTestFinished(() => scratch.remove())
  const store = options.store ?? (await ownStore())
  await stopClock(store)
  const { context } = await createEngine({ store, providers: [], log: silentLog, version: 'test', watchClocks: false })
  const fake = new FakeSwarm()
  /** `before` and `after` may throw in the Swarm's stead; `tasks` and `nodes` are listed beside its own. `deleted`: names, in order. */
  const wire = {
    before: (_call: string): unknown => null,
    after: (_call: string): void => {},
    tasks: [] as object[],
    nodes: [] as object[],
    deleted: [] as string[],
  }
  const all = () => (['service', 'config', 'secret', 'network'] as const).flatMap((kind) => fake.objects(kind))
  const engine: EngineCalls = {
    async call<T>(request: EngineRequest) {
      const { method, path } = request
      await wire.before(`${method} ${path}`)
      const target = method === 'DELETE' ? all().find(({ id }) => path.endsWith(id)) : undefined
      const answer = await fake.engine.call<T>(request).finally(() => {
        if (target !== undefined && !all().some(({ id }) => id === target.id)) wire.deleted.push(target.name)
        wire.after(`${method} ${path}`)
      })
      const more = path === '/tasks' ? wire.tasks : path === '/nodes' ? wire.nodes : null
      return more === null ? answer : { ...answer, body: [...(answer.body as object[]), ...more] as T }
    },
  }
  const repo = scratch.repository('repo')
  repo.commit({ ...filesOf('keep'), ...shop, ...options.files })
  const declare = (...apps: AppSpec[]): void => scratch.appSet({ name: 'keep' }, ...apps)
  declare(...(options.apps ?? [{ name: 'shop' }]))
  const start = (pruning: Partial<Pruning> = {}, more: Partial<ControllerOptions> = {}) =>
    pruneController(scratch, store, {
      cache: `${scratch.folder}/cache`,
      openRepository: openTestRepository,
      ...options.controller,
      ...more,
      swarms: { '': engine, ...options.controller?.swarms },
      pruning: {
        ...noPruning,
        prune: true,
        ...(!options.pruning?.graceMs && { graceMs, volumeGraceMs: 0 }),
        ...options.pruning,
        ...pruning,
      },
    })
  let controller = await start()
  const settle = async (): Promise<void> => {
    await controller.round()
    await controller.prune.settled()
  }
  await settle()
  const sweep = async () =>
    (await controller.prune.service.status()).sweeps.find((one) => one.clusterId === fake.clusterId) as PruneSweepView
  const service = (name: string) => fake.objects('service').find((one) => one.name === name)
  return {
    scratch,
    store,
    context,
    fake,
    wire,
    repo,
    declare,
    settle,
    sweep,
    service,
    prune: () => controller.prune,
    /** Advances by a grace period, `times` times. */
    async pass(times = 1, ms = graceMs) {
      for (let time = 0; time < times; time++) {
        await controller.later(ms)
        await settle()
      }
    },
    async restart(pruning?: Partial<Pruning>, more?: Partial<ControllerOptions>) {
      await controller.prune.stop(0)
      controller = await start(pruning, more)
      await settle()
    },
    stages: async () => (await sweep()).items.map((one) => `${one.release} ${one.stage}`),
    approve: async () => approvePlan(context, root, (await sweep()).plan?.id ?? 'none', 'it is meant'),
    names: (prefix = 'shop_') =>
      all()
        .map((one) => one.name)
        .filter((name) => name.startsWith(prefix))
        .toSorted(),
    replicas(name: string) {
      const mode = service(name)?.spec['Mode'] as { Replicated?: { Replicas?: number } } | undefined
      return mode && (mode.Replicated?.Replicas ?? 1)
    },
    /** Made by somebody else. */
    byHand: (kind: string, body: object) =>
      fake.engine.call({ method: 'POST', path: `/${kind}s/create`, body, signal: new AbortController().signal }),
    /** A task of that service which stays listed until `wire.tasks` is emptied. */
    linger(name: string, more: object = {}) {
      wire.tasks.push({
        ID: 'slow',
        ServiceID: service(name)?.id,
        NodeID: 'far',
        Status: { State: 'running' },
        DesiredState: 'remove',
        ...more,
      })
    },
  }
}

export type PruneWorld = Awaited<ReturnType<typeof pruneWorld>>

export const downNode = {
  ID: 'far',
  Version: { Index: 1 },
  Spec: { Availability: 'active' },
  Status: { State: 'down' },
  Description: { Hostname: 'far-away' },
}
