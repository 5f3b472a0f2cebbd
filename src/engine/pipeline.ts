/**
 * Fetch, lock, process, guarded apply. The database is the queue: due rows are locked in one short transaction, worked on outside of any, and each
 * result is applied only under the fence of its lock. One slow row delays no other: every row is worked on by itself.
 */
import { fairShares, shareAlone } from '../model/fair.ts'
import { longestTickMs, pollInMs } from '../model/poll.ts'
import { dueProjects, extendLocks, lockDue, nextDueAt, deferForRateLimit, takeDue, type Locked, type QueueTable } from '../store/due.ts'
import type { Tx } from '../store/store.ts'
import { errorText } from '../lib/redact.ts'
import { WaitsForBudget } from './budget/deferral.ts'
import type { EngineContext } from './context.ts'
import type { PipelineName } from './signals.ts'

/** decisions, Defaults: a lock stands 30 s and is renewed while its row is worked on. */
export const lockMs = 30_000
export const renewMs = 10_000
/** Rows that share a transaction: half of what one project may have in work, so that one batch is written while the other is worked on. */
export const batch = 200

/** A row being worked on. `signal` ends when the lock is lost: the next call to a provider then does not happen (I3). */
export interface RowLock extends Locked {
  signal: AbortSignal
  /** The user has interrupted a direct command. It aborts only work that leaves nothing behind. */
  interrupt?: AbortSignal | undefined
  /** Up to when the lock stands for certain, by the monotonic clock; moved by each renewal. */
  validUntil?: number
}

/**
 * Asked right before a call that makes or removes something: a process that stood still may have lost its lock without having been told yet (I3). In doubt
 * it has.
 */
export const isLockValid = (lock: RowLock): boolean =>
  !lock.signal.aborted && performance.now() < (lock.validUntil ?? Number.POSITIVE_INFINITY)

/** What was done to rows in the transaction that took them. */
export interface Taken {
  /** Called once that has committed. */
  committed: () => void
  /** What more there is to do of some. Their locks do not stand: what it writes, it guards by itself. */
  remaining: readonly { row: Locked; process: (lock: RowLock) => Promise<void> }[]
}

export interface PipelineSpec {
  name: PipelineName
  table: QueueTable
  /** Rows in work at once. High, because most of that time is waiting for providers. */
  capacity: number
  /**
   * Rows that are due and need no work are moved on, without a lock.
   * @returns `lock`: others are due too; `again`: there may be more of the same; `done`: nothing is due any more
   */
  settle?(now: number): Promise<'lock' | 'again' | 'done'>
  /**
   * What needs nothing but the database is done in the transaction that takes the rows, and writes their fences: a crowd costs one commit rather than two. When
   * it throws, the rows are locked and processed, each by itself.
   */
  take?(tx: Tx, rows: readonly Locked[]): Promise<Taken>
  /** Its rows are in no hurry: all that come due within a tick are taken together. */
  patient?: boolean
  /** May throw: what waits for a rate is put off, any other row comes back when its lock ends, and the log has the reason. */
  process(lock: RowLock): Promise<void>
}

export interface Pipeline {
  start(): void
  /**
   * Runs one iteration of the loop and waits for the rows it fetched. For tests that do not call `start`.
   * @returns false if there was nothing to do
   * @throws if processing a row threw
   */
  runDue(): Promise<boolean>
  /** Takes no new rows, and waits until those in work are done, `ms` at most. */
  stop(ms: number): Promise<void>
}

/** @param paused asked before every fetch, with the time by which it would fetch */
export const createPipeline = (context: EngineContext, spec: PipelineSpec, paused: (now: number) => boolean = () => false): Pipeline => {
  const { store, log } = context
  // Expiry needs no provider, so every replica does it.
  const skipped = spec.table === 'leases' ? undefined : context.skipped
  const inProgress = new Map<string, { lock: RowLock; abort: AbortController; done: Promise<void> }>()
  let stopping = false
  let renewal: NodeJS.Timeout | undefined
  let loop: Promise<void> = Promise.resolve()
  let wake: () => void = () => {}
  /** More was due at the last fetch than was taken. */
  let backlogged = false
  let lastServed = ''
  let woken = false
  let emptyFetches = 0
  /** Collects processing errors for `runDue`. The background loop only logs them. */
  let thrown: Error[] | undefined

  const work = (row: Locked, validUntil: number, process = (one: RowLock): Promise<void> => spec.process(one)): void => {
    // If this row is already in progress here, its earlier lock expired before renewal, so abort that worker.
    inProgress.get(row.id)?.abort.abort(new Error('the lock on this row was lost'))
    const abort = new AbortController()
    const lock: RowLock = { ...row, signal: abort.signal, validUntil }
    const done = process(lock)
      .catch((error: unknown) => {
        if (!(error instanceof WaitsForBudget) || spec.table === 'leases') throw error
        const { table } = spec
        return store.write((tx) => deferForRateLimit(tx, table, lock, error.until))
      })
      .catch((error: unknown) => {
        log.error({ pipeline: spec.name, id: row.id, error: errorText(error) }, 'could not process a row')
        thrown?.push(new Error(`the ${spec.name} pipeline failed on ${row.id}: ${errorText(error)}`, { cause: error }))
      })
      .finally(() => {
        if (inProgress.get(row.id)?.lock === lock) inProgress.delete(row.id)
        wake()
      })
    inProgress.set(row.id, { lock, abort, done })
  }

  type Choose = (rowsOf: (limit: number, project?: string) => Promise<Locked[]>) => Promise<Locked[]>

  /** @returns undefined: they could not be taken so */
  const take = async (choose: Choose): Promise<Locked[] | undefined> => {
    if (!spec.take) return undefined
    try {
      const { rows, taken } = await store.write(async (tx) => {
        const chosen = await choose((limit, project) => takeDue(tx, spec.table, limit, project, skipped?.()))
        return { rows: chosen, taken: chosen.length === 0 ? undefined : await spec.take?.(tx, chosen) }
      })
      taken?.committed()
      for (const { row, process } of taken?.remaining ?? []) work(row, Number.POSITIVE_INFINITY, process)
      return rows
    } catch (error) {
      log.debug({ pipeline: spec.name, error: errorText(error) }, 'could not process rows as a batch')
      return undefined
    }
  }

  /** @returns how many were taken */
  const fetchRows = async (choose: Choose): Promise<number> => {
    const taken = await take(choose)
    if (taken) return taken.length
    // Before the database is asked: what the lock's own clock counts from is later.
    const validUntil = performance.now() + lockMs
    const locked = await store.write((tx) =>
      choose((limit, project) => lockDue(tx, spec.table, context.replicaId, limit, lockMs, project, skipped?.())),
    )
    for (const row of locked) work(row, validUntil)
    return locked.length
  }

  /** The longest due first, whoever's they are. */
  const fetchOldest = async (free: number): Promise<number> => {
    const most = Math.min(free, shareAlone(spec.capacity) - inProgress.size)
    const taken = most <= 0 ? 0 : await fetchRows((rowsOf) => rowsOf(most))
    backlogged = taken >= most
    return taken
  }

  /** More is due than fits: every project has its turn, however much of another's is due or hangs. */
  const fetchFairly = async (free: number, now: number): Promise<number> => {
    const due = await store.read((session) => dueProjects(session, spec.table, now, skipped?.()))
    const counts = new Map<string, number>()
    for (const { lock } of inProgress.values()) counts.set(lock.project ?? '', (counts.get(lock.project ?? '') ?? 0) + 1)
    const shares = fairShares(due, counts, free, spec.capacity, lastServed)
    lastServed = shares.at(-1)?.project ?? ''
    const taken = await fetchRows(async (rowsOf) => {
      const rows: Locked[] = []
      for (const { project, limit } of shares) rows.push(...(await rowsOf(limit, project)))
      return rows
    })
    backlogged = due.length > 0 && (taken > 0 || shares.length === 0)
    return taken
  }

  /** @returns 0: nothing is due before the next tick */
  const fetch = async (now: number): Promise<number> => {
    const free = Math.min(batch, spec.capacity - inProgress.size)
    const rest = (await spec.settle?.(now)) ?? 'lock'
    if (rest !== 'lock') return rest === 'again' ? 1 : 0
    const taken = backlogged ? 0 : await fetchOldest(free)
    return backlogged && taken === 0 ? fetchFairly(free, now) : taken
  }

  const nextDue = (): Promise<number | null> => store.read((session) => nextDueAt(session, spec.table, skipped?.()))

  const msToNext = async (fetchedAt: number): Promise<number> => {
    // Whatever is due while it is crowded waits for a place: a row that is done rouses.
    if (spec.patient === true || backlogged || inProgress.size >= spec.capacity) return longestTickMs
    const now = await store.now()
    const at = await nextDue()
    emptyFetches = at !== null && at <= fetchedAt ? emptyFetches + 1 : 0
    return pollInMs(at === null ? null : at - now, emptyFetches, Math.random())
  }

  /** Takes what is due. @returns ms until the next look; 0: at once */
  const poll = async (): Promise<number> => {
    const now = await store.now()
    if (paused(now) || inProgress.size >= spec.capacity) return longestTickMs
    const at = await nextDue()
    const due = at !== null && at <= now
    if (due && (await fetch(now)) === 0) return msToNext(now)
    emptyFetches = 0
    if (due) return 0
    backlogged = false
    return spec.patient === true ? longestTickMs : pollInMs(at === null ? null : at - now, 0, Math.random())
  }

  const wait = (ms: number): Promise<void> =>
    new Promise((resolve) => {
      if (woken || stopping) return resolve()
      const timer = setTimeout(resolve, ms)
      wake = () => {
        clearTimeout(timer)
        woken = true
        resolve()
      }
    })

  const run = async (): Promise<void> => {
    let failures = 0
    while (!stopping) {
      woken = false
      wake = () => {
        woken = true
      }
      try {
        const ms = await poll()
        failures = 0
        if (ms > 0) await wait(ms)
      } catch (error) {
        failures++
        log.error({ pipeline: spec.name, error: errorText(error) }, 'the database did not respond; retrying')
        await wait(Math.min(5_000, 100 * 2 ** Math.min(failures, 6)))
      }
    }
  }

  const renew = async (): Promise<void> => {
    // What a `take` left to do has no lock to renew, and so none to lose.
    const locks = [...inProgress.values()].map((entry) => entry.lock).filter((one) => one.validUntil !== Number.POSITIVE_INFINITY)
    if (locks.length === 0) return
    const validUntil = performance.now() + lockMs
    const kept = await store.write((tx) => extendLocks(tx, spec.table, locks, context.replicaId, lockMs))
    for (const entry of inProgress.values()) {
      if (!locks.includes(entry.lock)) continue
      if (kept.has(entry.lock.id)) entry.lock.validUntil = validUntil
      else entry.abort.abort(new Error('the lock on this row was lost'))
    }
  }

  return {
    start() {
      context.signals.onWake(spec.name, () => wake())
      renewal = setInterval(
        () => void renew().catch((error: unknown) => log.error({ pipeline: spec.name, error: errorText(error) }, 'could not renew locks')),
        renewMs,
      )
      loop = run()
    },
    async runDue() {
      thrown = []
      const worked = !stopping && (await poll()) === 0
      await Promise.all([...inProgress.values()].map((entry) => entry.done))
      if (thrown[0]) throw thrown[0]
      return worked
    },
    async stop(ms) {
      stopping = true
      wake()
      await loop
      const finished = Promise.allSettled([...inProgress.values()].map((entry) => entry.done))
      const { promise: late, resolve } = Promise.withResolvers<void>()
      const timer = setTimeout(resolve, ms)
      await Promise.race([finished, late])
      clearTimeout(timer)
      clearInterval(renewal)
    },
  }
}
