/** Decides how many runners a set starts, and which ones it asks GitHub to remove. Nothing here releases a lease. Times are in ms. */

/** How long a box may take from its lease's creation until its runner starts. */
export const bootSeconds = 600
/** How long a runner may wait for a job. */
export const waitSeconds = 300
/** What a lease's TTL adds to the job timeout. */
export const overheadSeconds = bootSeconds + waitSeconds

export interface RunnerFacts {
  /** `busy`: GitHub has reported a job or refused the removal. `done`: it will take no job, and only its removal is left. */
  phase: 'starting' | 'listening' | 'busy' | 'done'
  /** When it entered the phase, or GitHub last refused its removal. */
  since: number
  /** GitHub has named its job. */
  hasJob: boolean
  /** What the last check showed of the runner's process. `gone`: its lease has ended too. */
  process: 'running' | 'ended' | 'gone' | 'unknown'
  /** A start or a removal is in progress. */
  working: boolean
  /** No removal is requested before this time. */
  notBefore: number
}

const hasStopped = ({ process }: RunnerFacts): boolean => process === 'ended' || process === 'gone'

export interface Backoff {
  /** Runners in a row that failed or got no job. */
  failures: number
  pausedAt: number
  pauseMs: number
}
export const noBackoff: Backoff = { failures: 0, pausedAt: 0, pauseMs: 0 }
const failuresBeforePause = 3

/** The pause doubles from 30 s to 5 minutes. Runners that began before the last pause do not lengthen it. */
export const afterFailure = (backoff: Backoff, beganAt: number, now: number): Backoff => {
  const failures = backoff.failures + 1
  if (failures < failuresBeforePause || (backoff.pauseMs > 0 && beganAt <= backoff.pausedAt)) return { ...backoff, failures }
  return { failures, pausedAt: now, pauseMs: Math.min(300_000, backoff.pauseMs * 2 || 30_000) }
}

export interface Demand {
  /** GitHub's count of assigned jobs, which includes the running ones. */
  assigned: number
  running: number
  /** A job was announced as assigned, and has neither started nor ended. */
  announced: boolean
  max: number
}

export type RemovalReason = 'done' | 'ended' | 'idle' | 'surplus'

/** A job that GitHub has named and whose runner still runs is left alone. */
const reasonOf = (runner: RunnerFacts, now: number): RemovalReason | null => {
  if (runner.phase === 'starting') return null
  if (runner.phase === 'done') return 'done'
  if (hasStopped(runner)) return 'ended'
  if (runner.hasJob && runner.process === 'running') return null
  return now - runner.since >= waitSeconds * 1000 ? 'idle' : null
}

export interface ScalePlan<Runner> {
  start: number
  /** Starts to abandon. */
  cancel: Runner[]
  remove: { runner: Runner; reason: RemovalReason }[]
}

/** @param runners every runner whose lease has not been released */
export const planScale = <Runner extends RunnerFacts>(
  runners: readonly Runner[],
  demand: Demand,
  backoff: Backoff,
  now: number,
): ScalePlan<Runner> => {
  const mayAsk = (runner: Runner): boolean => !runner.working && runner.notBefore <= now
  const remove = runners.filter(mayAsk).flatMap((runner) => {
    const reason = reasonOf(runner, now)
    return reason === null ? [] : [{ runner, reason }]
  })
  const inPhase = (phase: RunnerFacts['phase']): Runner[] => runners.filter((runner) => runner.phase === phase)
  const [starting, listening] = [inPhase('starting'), inPhase('listening')]
  // GitHub may call a lost runner busy for a long time. It covers a job only while GitHub counts that job as running.
  const confirmed = Math.min(inPhase('busy').length, demand.running)
  const busy = Math.max(confirmed, inPhase('busy').filter((runner) => !hasStopped(runner)).length)
  const leases = runners.filter((runner) => runner.process !== 'gone').length
  // GitHub's count is sometimes 0 although it has just assigned a job.
  const wanted = Math.min(demand.max, demand.assigned === 0 && demand.announced ? busy + 1 : demand.assigned)
  const free = starting.length + listening.length
  const allowed = backoff.pauseMs === 0 ? Infinity : now < backoff.pausedAt + backoff.pauseMs ? 0 : 1 - free
  const start = Math.max(0, Math.min(wanted - free - busy, demand.max - leases, allowed))

  // Messages lag behind the counts, so a runner whose job has ended must not displace one that is needed.
  // The newest starts are furthest from taking a job, and the oldest listeners have the least TTL left.
  const staying = listening.filter((runner) => !runner.working && !remove.some((one) => one.runner === runner))
  const surplus = [...starting.toSorted((a, b) => b.since - a.since), ...staying.toSorted((a, b) => a.since - b.since)].slice(
    0,
    Math.max(0, starting.length + staying.length + (wanted > demand.assigned ? busy : confirmed) - wanted),
  )
  return {
    start,
    cancel: surplus.filter((runner) => runner.phase === 'starting'),
    remove: [
      ...remove,
      ...surplus
        .filter((runner) => runner.phase === 'listening' && mayAsk(runner))
        .map((runner) => ({ runner, reason: 'surplus' as const })),
    ],
  }
}
