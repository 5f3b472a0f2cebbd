/**
 * Installations that sync app sets to fake Swarms, with repositories in a folder, a monotonic clock that tests move, and rounds instead of
 * a timer.
 */
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { silentLog } from '../../src/engine/context.ts'
import { installationOf } from '../../src/engine/installation/index.ts'
import { createPrune, type LoopOptions, type Prune } from '../../src/swarm/loop/index.ts'
import type { ApplicationView } from '../../src/swarm/loop/service.ts'
import type { EngineCalls } from '../../src/swarm/docker/index.ts'
import { withEventLog } from '../../src/engine/background/event-log.ts'
import { readEvents } from '../../src/store/events.ts'
import type { Store } from '../../src/store/store.ts'
import { advance, setClock } from './stores.ts'
import { makeRepository, scratchFolder, type TestRepository } from './git.ts'
import type { FakeSwarm } from './swarm-engine.ts'

export const begin = 1_780_000_000_000

/** Compose of one service. */
export const compose = (image = 'app:1', more: Record<string, unknown> = {}): string =>
  JSON.stringify({ services: { app: { image } }, ...more })

export const releaseFile = (releases: Readonly<Record<string, { wave?: number; compose?: string }>>): string =>
  JSON.stringify({
    releases: Object.entries(releases).map(([name, one]) => ({ name, compose: [one.compose ?? `${name}.yml`], wave: one.wave ?? 0 })),
  })

export interface AppSpec {
  name: string
  repo?: string
  automated?: boolean
  more?: Record<string, unknown>
  policy?: Record<string, unknown>
  swarm?: string
}

export interface Scratch {
  folder: string
  repository(name: string): TestRepository
  /** Writes the app set to its file. */
  appSet(...applications: readonly AppSpec[]): void
  appSetText(text: string): void
  appSetPath: string
  remove(): void
}

export const pruneScratch = (): Scratch => {
  const { folder, remove } = scratchFolder()
  const repositories = new Map<string, TestRepository>()
  const appSetPath = join(folder, 'set', 'applications.yaml')
  mkdirSync(dirname(appSetPath))
  const write = (text: string): void => writeFileSync(appSetPath, text)
  return {
    folder,
    appSetPath,
    remove,
    repository(name) {
      const known = repositories.get(name) ?? makeRepository(join(folder, name))
      repositories.set(name, known)
      return known
    },
    appSetText: write,
    appSet: (...applications) =>
      write(
        JSON.stringify({
          applications: applications.map(({ name, repo = 'repo', automated = true, more = {}, policy = {}, swarm }) => ({
            name,
            source: { repoURL: join(folder, repo), revision: 'main', releaseFile: `${name}.releases.yaml` },
            syncPolicy: { automated, interval: '3m', ...policy },
            ...(swarm !== undefined && { destination: { swarm } }),
            ...more,
          })),
        }),
      ),
  }
}

export interface Controller {
  prune: Prune
  clock: { ms: number }
  /** Begins what is due and lets it end, until nothing more is due. */
  round(): Promise<void>
  /** Lets time go by on both clocks, and a round. */
  later(ms: number): Promise<void>
  shown(name: string): Promise<ApplicationView>
}

export interface ControllerOptions extends Partial<Omit<LoopOptions, 'store' | 'swarms'>> {
  swarms: Readonly<Record<string, EngineCalls>>
  clock?: { ms: number }
  /** Another version's controller. */
  create?: typeof createPrune
}

let replicas = 0

export const pruneController = async (scratch: Scratch, plain: Store, options: ControllerOptions): Promise<Controller> => {
  const pausedAt = (now: number) => plain.pausedAt?.(now) ?? null
  const store = Object.assign(withEventLog(plain, 30 * 86_400_000, silentLog), { pausedAt })
  await installationOf(store)
  const { swarms, clock = { ms: 1_000_000 }, create = createPrune, ...rest } = options
  replicas++
  const prune = await create({
    store,
    log: silentLog,
    replicaId: `re_${replicas}`,
    controllerId: 'default',
    appSet: { mode: 'file', path: scratch.appSetPath },
    intervalMs: 10_000,
    swarms: new Map(Object.entries(swarms)),
    cache: join(scratch.folder, `cache${replicas}`),
    credentials: null,
    environment: process.env,
    time: {
      monotonic: () => clock.ms,
      pause: (ms, signal) =>
        new Promise((resolve) => {
          clock.ms += ms
          if (signal.aborted) resolve()
          else setImmediate(resolve)
        }),
    },
    ...rest,
  })
  const round = async (): Promise<void> => {
    for (let step = 0; step < 3; step++) {
      await prune.tick()
      await prune.settled()
    }
    await prune.tick()
  }
  return {
    prune,
    clock,
    round,
    async later(ms) {
      clock.ms += ms
      await advance(store, ms)
      await round()
    },
    shown: (name) => prune.service.application(name),
  }
}

export const stopClock = (store: Store): Promise<void> => setClock(store, begin)

/** What was written on the Swarm, but for changes of records and of the controller's own lease. */
export const writesOn = (fake: FakeSwarm, from = 0): string[] =>
  fake.calls.slice(from).filter((call) => !call.startsWith('GET') && !/^POST \/configs\/[^/]+\/update$/.test(call))

export const serviceNames = (fake: FakeSwarm): string[] =>
  fake
    .objects('service')
    .map((one) => one.name)
    .toSorted()

/** `web_app app:1`, of every service. */
export const imagesOn = (fake: FakeSwarm): string[] =>
  fake
    .objects('service')
    .map(({ name, spec }) => {
      const { TaskTemplate: task } = spec as { TaskTemplate?: { ContainerSpec?: { Image?: string } } }
      return `${name} ${task?.ContainerSpec?.Image ?? ''}`
    })
    .toSorted()

/** Codes of the events about one target, in order. */
export const toldOf = async (store: Store, target: string): Promise<string[]> =>
  (await readEvents(store, { project: null, after: 0, limit: 500, target })).map(({ event }) => event.code)

/** An application `name` with one release of one service, of the same name. */
export const filesOf = (name: string, image = 'app:1'): Record<string, string> => ({
  [`${name}.releases.yaml`]: releaseFile({ [name]: {} }),
  [`${name}.yml`]: compose(image),
})
