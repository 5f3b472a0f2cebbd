/**
 * The backstop's loop. It considers every machine that an attempt is known to have created, whatever the state of its records. It reads a
 * machine when a sign is first seen, hourly while one keeps it, and shortly before its backstop is due. Others cost no provider call.
 */
import { eachBounded } from '../../lib/bounded.ts'
import { errorText } from '../../lib/redact.ts'
import { keptLookMs, lastLookMs, lookAheadMs, nextLookAt, retryLookMs } from '../../model/keeping/backstop.ts'
import { isUnderReview } from '../../model/removal/backstop.ts'
import { blockedBy, isHeldOrFrozen } from '../../model/removal/blocks.ts'
import { leftByFork, readInstallation } from '../../store/installation.ts'
import { readObstacles, type Obstacles } from '../../store/obstacles.ts'
import { claimWatches, dueWatches, rescheduleWatches, watchOlderAttempts } from '../../store/watch.ts'
import { admit } from '../budget/admit.ts'
import { WaitsForBudget } from '../budget/deferral.ts'
import type { EngineContext } from '../context.ts'
import { periodic, type Periodic } from '../pipeline/periodic.ts'
import { recordedDeadline } from '../keeping/deadline.ts'
import { resolveAbout } from '../record.ts'
import { lookAtMachine, byDeadline } from './look.ts'
import { isInUse, loadWatched, type Watched } from '../groups/watched.ts'

const pageSize = 500
export const concurrentLooks = 50
/** If this replica dies, another takes over its machines after this long. */
const claimMs = 60_000
const recheckMs = 120_000

/** Whether the records alone show that something keeps the machine, or may. */
const mayBeKept = (one: Watched, { holds, frozenScopes }: Obstacles): boolean => {
  const { removal, lease, attempt, target, provider } = one
  if (removal) return removal.row.held_by !== null || removal.facts.block !== null || isUnderReview(removal.facts.removal)
  if (attempt.orphan !== null || attempt.listed_signs !== null || attempt.kept_since !== null) return true
  return isHeldOrFrozen(target, holds, provider.backstop === 'none' ? [] : frozenScopes) || (isInUse(one) && lease?.release_deletes === 0)
}

export const isNear = (one: Watched, now: number): boolean => (recordedDeadline(one.provider, one) ?? Infinity) < now + 2 * lookAheadMs

/** @returns when to consider the machine again without reading it now; `read` if it must be read */
const skipUntil = (one: Watched, obstacles: Obstacles, now: number): number | null | 'read' => {
  const { attempt, provider, machine, removal } = one
  if (machine === null) return attempt.outcome === 'open' || (removal && attempt.native_id === null) ? now + recheckMs : null
  if (mayBeKept(one, obstacles)) return 'read'
  // Its sign may have been lifted. That matters only if the deletion fails.
  if (removal && attempt.kept_since !== null) return removal.row.failures === 0 && !isNear(one, now) ? now + recheckMs : 'read'
  if (removal?.row.failures && attempt.listed_signs !== null) return 'read'
  const deadline = recordedDeadline(provider, one)
  if (deadline === null) return now + keptLookMs * 24
  if (removal?.row.failures === 0 && now < deadline - lastLookMs) return deadline - lastLookMs
  // The provider has accepted the machine's deletion, or nobody can have set a sign at the provider.
  const needsNoRead =
    removal?.row.state === 'verifying' || (provider.hasFixedLabels && blockedBy(one.target, [], obstacles.frozenScopes) === null)
  return now < deadline - lookAheadMs || needsNoRead ? nextLookAt(deadline, now) : 'read'
}

export interface BackstopLoop extends Periodic {
  /** Considers the machines that are due. @returns whether there were any */
  run(): Promise<boolean>
}

export const createBackstopLoop = (context: EngineContext): BackstopLoop => {
  const { store, log } = context
  const report = (error: unknown): void => {
    if (!task.signal.aborted) log.warn({ error: errorText(error) }, 'could not check the backstops of machines')
  }
  // Runs overlap, so that a provider that hangs delays no other. Claims keep them apart.
  const task: Periodic = periodic({ everyMs: 5_000, work: () => run(), onError: report })
  let olderDueAt = -Infinity

  const consider = async (one: Watched, obstacles: Obstacles, now: number): Promise<number | null> => {
    const until = skipUntil(one, obstacles, now)
    // The records show that the machine is gone, so no later read would end the warning about its backstop.
    if (until === null && one.attempt.backstop === 'fixed')
      await store.write((tx) => resolveAbout(tx, 'instance', [one.attempt.instance_id], 'backstop-due'))
    if (until !== 'read') return until
    try {
      await admit(context, one.provider, one.attempt, 'removalRead')
      return (await lookAtMachine(context, one, task.signal)).nextAt
    } catch (error) {
      if (error instanceof WaitsForBudget) return error.until
      report(error)
      return now + retryLookMs
    }
  }

  /** @returns how many were due */
  const runPage = async (): Promise<number> => {
    const now = await store.now()
    const skipped = context.skipped?.() ?? []
    const due = await store.read((session) => dueWatches(session, now, pageSize, skipped))
    if (due.length === 0) return 0
    const dueIds = due.map(({ id }) => id)
    const claimed = await store.write((tx) => claimWatches(tx, dueIds, now + claimMs))
    const attempts = due.filter(({ id }) => claimed.has(id))
    const watched = await loadWatched(context, attempts, now)
    const obstacles = await store.read((session) => readObstacles(session, now))
    // An attempt without a backend or provider is considered again in case that returns.
    const next = new Map<string, number | null>(attempts.map(({ id }) => [id, now + keptLookMs]))
    // What was created before a fork belongs to the other installation.
    const installation = await store.read(readInstallation)
    for (const { id, opened_at: at } of attempts) if (leftByFork(installation, at) !== null) next.set(id, null)
    const own = watched.filter(({ attempt }) => next.get(attempt.id) !== null)
    await eachBounded(byDeadline(own), concurrentLooks, async (one) => next.set(one.attempt.id, await consider(one, obstacles, now)))
    await store.write((tx) => rescheduleWatches(tx, next, now + claimMs))
    return due.length
  }

  const run = async (): Promise<boolean> => {
    const now = await store.now()
    if (now >= olderDueAt) {
      await store.write(watchOlderAttempts)
      olderDueAt = now + keptLookMs
    }
    let count = await runPage()
    const worked = count > 0
    while (count === pageSize && !task.signal.aborted) count = await runPage()
    return worked
  }
  const start = (): void => {
    task.start()
    const stopListening = context.signals.onWake('backstop', () => void task.tick())
    task.signal.addEventListener('abort', stopListening)
  }
  return { ...task, start, run }
}
