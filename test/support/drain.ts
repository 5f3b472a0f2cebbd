/** Runs an engine's pipelines on demand, so that a test never races a background loop. */
import { AsyncLocalStorage } from 'node:async_hooks'
import type { Actor } from '../../src/engine/actor.ts'
import { requestSweep, type SweepInput } from '../../src/engine/admin/index.ts'
import { createBackstopLoop } from '../../src/engine/backstop/watch.ts'
import type { Engine } from '../../src/engine/engine.ts'
import { enrolMissing } from '../../src/engine/sweep/enrol.ts'
import type { SweepView } from '../../src/model/wire/index.ts'
import type { Store } from '../../src/store/store.ts'
import { until } from './until.ts'

const maxRounds = 200

/** The latest drain of each manual engine. Overlapping drains run one after the other. */
const drains = new WeakMap<Engine, Promise<unknown>>()

/** The drain that the current code runs in. */
const enclosing = new AsyncLocalStorage<{ engine: Engine; nested?: Error }>()

export const isManual = (engine: Engine): boolean => drains.has(engine)

/**
 * Starts the engine without background loops, unless the test is about concurrency and asks for `live`. Even then, the test steps the
 * backstop's loop itself, with `stepBackstops`: under a frozen clock, that loop's overlapping claims look alike.
 */
export const startEngine = async (engine: Engine, { live = false } = {}): Promise<void> => {
  if (live) return engine.start('pipelines')
  await engine.start('manual')
  await enrolMissing(engine.context)
  drains.set(engine, Promise.resolve())
}

/**
 * Runs the pipelines until nothing is due. It does not move the clock, enrol new backends, seal the audit log or run retention.
 * It waits for every provider call, so a test needs a live engine if a call hangs or waits for other work.
 * @throws if processing a row throws, or if work keeps coming due
 */
export const drain = async (engine: Engine): Promise<void> => {
  const previous = drains.get(engine)
  if (!previous) throw new Error('drain() needs an engine from manualEngine() or startEngine() that is not live')
  const outer = enclosing.getStore()
  if (outer?.engine === engine) {
    // The engine treats this as a provider error, so the outer drain rethrows it.
    outer.nested = new Error('drain() was called inside a drain of the same engine: this test needs a live engine')
    throw outer.nested
  }
  const current = previous.then(async () => {
    const run: { engine: Engine; nested?: Error } = { engine }
    for (let round = 1; await enclosing.run(run, () => engine.runDue()); round++)
      if (round === maxRounds) throw new Error(`work is still due after ${maxRounds} rounds`)
    if (run.nested) throw run.nested
  })
  drains.set(engine, Promise.allSettled([current]))
  await current
}

/** Runs the backstop's loop of a live engine, one run after the other, until the probe holds. */
export const stepBackstops = <T>(engine: Engine, probe: () => T, what: string): Promise<NonNullable<T>> =>
  until(() => createBackstopLoop(engine.context).run().then(probe), what)

/** For helpers that serve both kinds of engine: drains a manual one and probes once, or polls beside a live one. */
export const eventually = async <T>(engine: Engine, what: string, probe: () => T | Promise<T>): Promise<NonNullable<T>> => {
  if (!isManual(engine)) return until(probe, what)
  await drain(engine)
  const value = await probe()
  if (value === undefined || value === null || value === false) throw new Error(`not true after drain(): ${what}`)
  return value
}

/** Requests a sweep and returns its reports. A manual engine is drained between the request and the answer. */
export const runSweep = (engine: Engine, actor: Actor, input: SweepInput = {}): Promise<SweepView[]> => {
  const { context } = engine
  const { signal } = new AbortController()
  if (!isManual(engine)) return requestSweep(context, actor, input, 20_000, signal)
  const store: Pick<Store, 'now' | 'read' | 'write'> = {
    now: () => context.store.now(),
    read: (body) => context.store.read(body),
    async write(body) {
      const result = await context.store.write(body)
      await drain(engine)
      return result
    },
  }
  return requestSweep({ ...context, store: store as Store }, actor, input, 0, signal)
}
