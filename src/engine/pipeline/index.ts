/**
 * The worker loop over a queue table. It locks due rows in one short transaction, processes them outside any transaction, and writes each
 * result only if its fence still matches. Rows run independently, so a slow one delays no other.
 */
import { steadyNow } from '../../lib/clock.ts'
import { fairShares, shareAlone } from '../../model/pipeline/fair.ts'
import { longestTickMs, pollInMs } from '../../model/pipeline/poll.ts'
import { dueProjects, extendLocks, lockDue, nextDueAt, deferForRateLimit, takeDue, type Locked, type QueueTable } from '../../store/due.ts'
import type { Tx } from '../../store/store.ts'
import { errorText } from '../../lib/redact.ts'
import { WaitsForBudget } from '../budget/deferral.ts'
import type { EngineContext } from '../context.ts'
import type { PipelineName } from './signals.ts'

/** A lock lasts 30 s, and is renewed while its row is being processed. */
export const lockMs = 30_000
export const renewMs = 10_000
/** Rows per transaction: half of one project's share of the capacity, so that one batch is written while the other is processed. */
export const batch = 200

/** The lock on a row in progress. `signal` aborts when the lock is lost, which prevents further provider calls (I3). */
export interface RowLock extends Locked {
  signal: AbortSignal
  /** The user has interrupted a direct command, or the pipeline has stopped. It aborts only work that leaves nothing behind. */
  interrupt?: AbortSignal | undefined
  /** Until when the lock is certainly valid, by the monotonic clock. Each renewal extends it. */
  validUntil?: number
}

/** Check this right before a call that creates or deletes: a stalled process may have lost its lock without knowing (I3). */
export const isLockValid = (lock: RowLock): boolean => !lock.signal.aborted && steadyNow() < (lock.validUntil ?? Number.POSITIVE_INFINITY)

/** The result of `take`. */
export interface Taken {
  /** Called after the transaction has committed. */
  committed: () => void
  /** Rows that need more work. They are not locked, so `process` must guard its own writes. */
  remaining: readonly { row: Locked; process: (lock: RowLock) => Promise<void> }[]
}

export interface PipelineSpec {
  name: PipelineName
  table: QueueTable
  /** The most rows in progress at once. High, because they mostly wait for providers. */
  capacity: number
  /**
   * Reschedules due rows that need no work, without locking them.
   * @returns `lock`: other rows are due too; `again`: there may be more to reschedule; `done`: nothing is due
   */
  settle?(now: number): Promise<'lock' | 'again' | 'done'>
  /**
   * Does database-only work in the transaction that selects the rows, which saves one commit per batch. It must write their fences. If it
   * throws, the rows are locked and processed one by one.
   */
  take?(tx: Tx, rows: readonly Locked[]): Promise<Taken>
  /** Polls only once per tick, so that rows that become due meanwhile form one batch. */
  patient?: boolean
  /** May throw. `WaitsForBudget` defers the row; any other error is logged, and the row is retried when its lock expires. */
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
  /** Takes no new rows, waits up to `ms` for those in progress, and interrupts the rest. */
  stop(ms: number): Promise<void>
}

/** @param paused called before every fetch, with the database's time */
export const createPipeline = (context: EngineContext, spec: PipelineSpec, paused: (now: number) => boolean = () => false): Pipeline => {
  const { store, log } = context
  // Expiry needs no provider, so every replica does it.
  const skipped = spec.table === 'leases' ? undefined : context.skipped
  const inProgress = new Map<string, { lock: RowLock; abort: AbortController; interrupt: AbortController; done: Promise<void> }>()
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
    const interrupt = new AbortController()
    const lock: RowLock = { ...row, signal: abort.signal, interrupt: interrupt.signal, validUntil }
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
    inProgress.set(row.id, { lock, abort, interrupt, done })
  }

  type Choose = (rowsOf: (limit: number, project?: string) => Promise<Locked[]>) => Promise<Locked[]>

  /** @returns undefined if the rows must be locked and processed one by one */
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
    // Computed before the write, so that the local deadline is never later than the lock's.
    const validUntil = steadyNow() + lockMs
    const locked = await store.write((tx) =>
      choose((limit, project) => lockDue(tx, spec.table, context.replicaId, limit, lockMs, project, skipped?.())),
    )
    for (const row of locked) work(row, validUntil)
    return locked.length
  }

  /** Takes the rows that have been due longest, regardless of project. */
  const fetchOldest = async (free: number): Promise<number> => {
    const most = Math.min(free, shareAlone(spec.capacity) - inProgress.size)
    const taken = most <= 0 ? 0 : await fetchRows((rowsOf) => rowsOf(most))
    backlogged = taken >= most
    return taken
  }

  /** Under a backlog, gives every project a share, however many rows of another are due or stuck. */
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
    const settled = (await spec.settle?.(now)) ?? 'lock'
    if (settled !== 'lock') return settled === 'again' ? 1 : 0
    const taken = backlogged ? 0 : await fetchOldest(free)
    return backlogged && taken === 0 ? fetchFairly(free, now) : taken
  }

  const nextDue = (): Promise<number | null> => store.read((session) => nextDueAt(session, spec.table, skipped?.()))

  const msToNext = async (fetchedAt: number): Promise<number> => {
    // Under a backlog, due rows wait for capacity, and each finished row wakes the loop.
    if (spec.patient === true || backlogged || inProgress.size >= spec.capacity) return longestTickMs
    const now = await store.now()
    const at = await nextDue()
    emptyFetches = at !== null && at <= fetchedAt ? emptyFetches + 1 : 0
    return pollInMs(at === null ? null : at - now, emptyFetches, Math.random())
  }

  /** Takes the due rows. @returns ms until the next poll; 0: at once */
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
    // Rows that remain from a `take` have no lock to renew.
    const locks = [...inProgress.values()].map((entry) => entry.lock).filter((one) => one.validUntil !== Number.POSITIVE_INFINITY)
    if (locks.length === 0) return
    const validUntil = steadyNow() + lockMs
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
      for (const { interrupt } of inProgress.values()) interrupt.abort()
    },
  }
}
