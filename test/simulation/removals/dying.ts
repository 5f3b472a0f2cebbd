/**
 * A process that runs removals or wipes and can be killed or stalled at any step. A step is a transaction or a provider call. Killed *at* a
 * step, it never learns the result, and none of its later requests happen. A stall before a step delays the request; a stall after it
 * delays the response.
 */
import { setImmediate as nextTurn } from 'node:timers/promises'
import { upkeep, type Engine } from '../../../src/engine/engine.ts'
import { lockMs, type RowLock } from '../../../src/engine/pipeline/index.ts'
import { provisionPipeline } from '../../../src/engine/provision/index.ts'
import { removePipeline } from '../../../src/engine/remove/index.ts'
import type { Provider, RemoveOutcome } from '../../../src/providers/contract.ts'
import { lockDue } from '../../../src/store/due.ts'
import { removalsByIds, type RemovalRow } from '../../../src/store/removals.ts'
import type { Store } from '../../../src/store/store.ts'
import { createEngine } from '../../../src/engine/engine.ts'
import { silentLog } from '../../../src/engine/context.ts'
import { gate } from '../../support/scripted-provider.ts'
import type { Case } from '../cases/support.ts'

export type Fate = { kind: 'lives' } | { kind: 'killed' | 'stalled-before' | 'stalled-after'; at: number }

export interface Process {
  engine: Engine
  /** The steps taken so far. */
  steps: string[]
  /** Whether it was killed or is stalled. */
  isStruck(): boolean
  /** Resumes after a stall. */
  resume(): void
  /** The `remove` calls that reached the cloud, with their responses. */
  removes: { id: string; afterResume: boolean; answer: RemoveOutcome }[]
  /** Processes due work once. @returns false if nothing was due */
  pass(): Promise<boolean>
  /** Passes that are not awaited. */
  begun: Promise<unknown>[]
}

class Killed extends Error {}

const works = {
  removals: removePipeline,
  instances: (context) => provisionPipeline(context, upkeep),
}

/** @param table the queue that it works on */
export const startProcess = async (one: Case, real: Provider, fate: Fate, table: keyof typeof works = 'removals'): Promise<Process> => {
  const resumed = gate()
  const stopped = gate()
  const struck = { dead: false, stands: false, resumed: false }
  const steps: string[] = []
  let counting = false
  const alive = (): void => {
    if (struck.dead) throw new Killed('this process is dead')
  }
  const stall = async (): Promise<void> => {
    struck.stands = true
    stopped.open()
    await resumed.promise
    struck.resumed = true
  }
  const step = async <T>(name: string, work: () => Promise<T>): Promise<T> => {
    alive()
    const mine = counting && fate.kind !== 'lives' && steps.length === fate.at
    if (counting) steps.push(name)
    if (mine && fate.kind === 'stalled-before') await stall()
    const result = await work()
    if (mine && fate.kind === 'killed') {
      struck.dead = true
      stopped.open()
    }
    alive()
    if (mine && fate.kind === 'stalled-after') await stall()
    return result
  }
  const store: Store = {
    dialect: one.store.dialect,
    description: one.store.description,
    close: async () => {},
    now: async () => {
      alive()
      return one.store.now()
    },
    read: async (body) => {
      alive()
      return one.store.read(body)
    },
    write: (body) => step('write', () => one.store.write(body)),
  }
  const removes: Process['removes'] = []
  const { wipe, rearm } = real as Required<Pick<Provider, 'wipe' | 'rearm'>>
  const methods: Pick<Provider, 'read' | 'remove'> & Pick<Required<Provider>, 'inspect' | 'wipe' | 'rearm'> = {
    wipe: {
      clear: (resource, config, context) => step('clear', () => wipe.clear(resource, config, context)),
      leftovers: (resource, config, context) => step('leftovers', () => wipe.leftovers(resource, config, context)),
    },
    rearm: (resource, seconds, config, context) => step('rearm', () => rearm(resource, seconds, config, context)),
    read: (resource, config, context) => step(`read ${resource.kind}`, () => real.read(resource, config, context)),
    remove: (resource, config, context) =>
      step(`remove ${resource.kind}`, async () => {
        const afterResume = struck.resumed
        const answer = await real.remove(resource, config, context)
        removes.push({ id: resource.nativeId, afterResume, answer })
        return answer
      }),
    inspect: (group, config, context) =>
      step('inspect', async () => (await real.inspect?.(group, config, context)) ?? { kind: 'incomplete', why: 'it knows no groups' }),
  }
  const provider = Object.defineProperties(Object.create(real) as Provider, Object.getOwnPropertyDescriptors(methods))
  const engine = await createEngine({ store, providers: [provider], log: silentLog, version: 'test', watchClocks: false })
  const pipeline = works[table](engine.context)
  const begun: Promise<unknown>[] = []
  return {
    engine,
    steps,
    removes,
    begun,
    isStruck: () => struck.dead || (struck.stands && !struck.resumed),
    resume: () => resumed.open(),
    async pass() {
      const locked = await one.store.write((tx) => lockDue(tx, table, engine.context.replicaId, 10, lockMs))
      counting = true
      // The worst case for a stalled process: it never learns that it lost its lock. Its own clock keeps running.
      const own = table === 'removals' ? {} : { validUntil: { get: () => (struck.stands ? 0 : Number.POSITIVE_INFINITY) } }
      const held = locked.map((lock): RowLock => Object.defineProperties({ ...lock, signal: new AbortController().signal }, own))
      const work = Promise.all(held.map((lock) => pipeline.process(lock))).catch((error: unknown) => {
        if (!(error instanceof Killed)) throw error
      })
      begun.push(work)
      await (fate.kind === 'lives' || struck.resumed ? work : Promise.race([work, stopped.promise.then(() => nextTurn())]))
      return locked.length > 0
    },
  }
}

/** Runs passes until the removal ends or stops, or the process is killed or stalled, advancing the clock to each due time. */
export const runToEnd = async (one: Case, process: Process, removalId: string): Promise<RemovalRow> => {
  for (let i = 0; i < 60; i++) {
    const [row] = await one.store.read((session) => removalsByIds(session, [removalId]))
    if (!row) throw new Error(`there is no removal ${removalId}`)
    if (process.isStruck() || row.due_at === null) return row
    const now = await one.store.now()
    if (row.due_at > now) await one.advance((row.due_at - now) / 1000)
    await process.pass()
  }
  throw new Error(`removal ${removalId} does not come to an end`)
}
