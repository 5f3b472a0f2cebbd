/** Decides how many runners a set starts, and which ones it asks GitHub to remove. Nothing here releases a lease. Times are in ms. */

/** How long a box may take from its lease's creation until its runner starts. */
export const bootSeconds = 600
/** How long a runner may wait for a job. */
export const waitSeconds = 300
/** What a lease's TTL adds to the job timeout. */
export const overheadSeconds = bootSeconds + waitSeconds
/** What `min` adds to the TTL, so that idle runners are replaced about once an hour. */
export const standbySeconds = 2700
/** A job is stopped this long before its TTL ends, so that it can run its cleanup steps and report. */
export const reportSeconds = 120
/** How long a surplus runner is kept. GitHub withdraws a job that waits too long, and then assigns it again. */
export const lingerSeconds = 120
/** A cloud's refusal takes a moment, so starts go out in batches and a quota costs one batch of refusals. */
const batch = { size: 25, ms: 5000 }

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
  /** From this time its TTL no longer covers a whole job. */
  retireAt: number
  /** Since when the plans have listed it as surplus. */
  surplusSince: number | null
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
  /** Since when jobs have been waiting without a break. */
  waitingSince: number | null
  /** Idle runners to keep. */
  min: number
  max: number
  /** How many more boxes the cloud is expected to accept. */
  room: number
}

export type RemovalReason = 'done' | 'ended' | 'idle' | 'surplus' | 'expiring'

/** A job that GitHub has named and whose runner still runs is left alone. */
const reasonOf = (runner: RunnerFacts, { waitingSince }: Demand, now: number): RemovalReason | null => {
  const hasWaited = (since: number): boolean => now - since >= waitSeconds * 1000
  if (runner.phase === 'starting') return null
  if (runner.phase === 'done') return 'done'
  if (hasStopped(runner)) return 'ended'
  if (runner.phase === 'busy') return !(runner.hasJob && runner.process === 'running') && hasWaited(runner.since) ? 'idle' : null
  if (waitingSince !== null && hasWaited(Math.max(runner.since, waitingSince))) return 'idle'
  return now >= runner.retireAt ? 'expiring' : null
}

export interface ScalePlan<Runner> {
  start: number
  /** Runners that no job needs now. They are cancelled or removed once they have lingered. */
  surplus: Runner[]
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
    const reason = reasonOf(runner, demand, now)
    return reason === null ? [] : [{ runner, reason }]
  })
  const isStaying = (runner: Runner): boolean => !runner.working && !remove.some((one) => one.runner === runner)
  const inPhase = (phase: RunnerFacts['phase']): Runner[] => runners.filter((runner) => runner.phase === phase)
  // An idle runner's replacement starts one boot ahead, so that `min` has no gap.
  const aging = inPhase('listening').filter((runner) => demand.min > 0 && now >= runner.retireAt - bootSeconds * 1000)
  const listening = inPhase('listening').filter((runner) => !aging.includes(runner))
  const starting = inPhase('starting')
  // GitHub may call a lost runner busy for a long time. It covers a job only while GitHub counts that job as running.
  const confirmed = Math.min(inPhase('busy').length, demand.running)
  const busy = Math.max(confirmed, inPhase('busy').filter((runner) => !hasStopped(runner)).length)
  const leases = runners.filter((runner) => runner.process !== 'gone').length
  // GitHub's count is sometimes 0 although it has just assigned a job.
  const jobs = demand.assigned === 0 && demand.announced ? busy + 1 : demand.assigned
  const wanted = Math.min(demand.max, jobs + demand.min)
  const free = starting.length + listening.length
  const allowed = backoff.pauseMs === 0 ? Infinity : now < backoff.pausedAt + backoff.pauseMs ? 0 : 1 - free
  const inBatch = starting.filter((runner) => now - runner.since < batch.ms).length
  const start = Math.max(0, Math.min(wanted - free - busy, demand.max - leases, allowed, demand.room, batch.size - inBatch))

  // Messages lag behind the counts, so a runner whose job has ended must not displace one that is needed.
  const needed = wanted - (jobs > demand.assigned ? busy : confirmed)
  // The newest starts are furthest from taking a job, and the oldest listeners have the least TTL left.
  const ready = listening.filter(isStaying).toSorted((a, b) => a.since - b.since)
  const excess = (candidates: Runner[], count: number): Runner[] => candidates.slice(0, Math.max(0, count - needed))
  const replaced = aging.filter(isStaying)
  const surplus = [
    ...excess([...starting.toSorted((a, b) => b.since - a.since), ...ready], starting.length + ready.length),
    ...excess(replaced, replaced.length + ready.length),
  ]
  const lingered = surplus.filter((runner) => now - Math.max(runner.surplusSince ?? now, runner.since) >= lingerSeconds * 1000)
  return {
    start,
    surplus,
    cancel: lingered.filter((runner) => runner.phase === 'starting'),
    remove: [
      ...remove,
      ...lingered
        .filter((runner) => runner.phase === 'listening' && mayAsk(runner))
        .map((runner) => ({ runner, reason: 'surplus' as const })),
    ],
  }
}
