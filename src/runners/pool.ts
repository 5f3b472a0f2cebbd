/** The runners of one set. It carries out `planScale`, and releases a lease only after GitHub has removed its runner or knows none. */
import { withDeadline } from '../lib/deadline.ts'
import { formatDuration } from '../lib/duration.ts'
import { hex } from '../lib/ids.ts'
import { errorText } from '../lib/redact.ts'
import { afterRefusal, mostBoxes, type Ceiling } from '../model/runners/ceiling.ts'
import { finishedAt, jobKey, jobLabels, type JobMessage, type Statistics } from '../model/runners/jobs.ts'
import { ttlSecondsOf } from '../model/runners/placement.ts'
import {
  afterFailure,
  bootSeconds,
  noBackoff,
  planScale,
  reportSeconds,
  waitSeconds,
  type RemovalReason,
  type RunnerFacts,
} from '../model/runners/scale.ts'
import type { RunnerSet } from '../model/settings/runners.ts'
import type { Logger } from '../telemetry/log.ts'
import type { SetMeter } from '../telemetry/runner-metrics.ts'
import { NoCapacity } from './errors.ts'
import { GitHubError, isException } from './github/http.ts'
import type { GitHub } from './github/index.ts'
import type { Machines } from './machines.ts'
import { pause } from './pause.ts'

export interface PoolParts {
  set: RunnerSet
  github: GitHub
  machines: Machines
  log: Pick<Logger, 'debug' | 'info' | 'warn'>
  meter: SetMeter
}

/** Present while this process has the set's session. */
export interface Tenure {
  setId: number
  /** Aborting it ends the session and abandons the starts. */
  end: AbortController
  /** The last read of the queue succeeded, so the count is current. */
  healthy: boolean
}

export interface Pool {
  /** Rebuilds the state from the leases, for a new session. */
  adopt(tenure: Tenure): Promise<void>
  update(statistics: Statistics, jobs: readonly JobMessage[]): void
  reconcile(): void
  /** How many jobs GitHub may assign at a time. */
  capacity(): number
  /** Waits for the work in progress. */
  settle(): Promise<void>
}

interface Runner extends RunnerFacts {
  id: string
  beganAt: number
  /** An earlier session started it, and may have received its job's messages. */
  adopted?: true
  abandon: AbortController
  checkAt: number
  /** When its box stops its job. */
  stopAt: number
  /** The labels of its job. */
  job: Record<string, string> | null
  timedOut?: true
  /** How its process or lease ended. */
  end: string
}

const retryMs = 15_000
const checkMs = { listening: 15_000, busy: 60_000 }
const registerAttempts = 4
/** How long a released box counts against a quota if its deletion is not verified. */
const deletionMs = 120_000
/** A job that ends without a runner after this long was probably withdrawn by GitHub. */
const longWaitMs = 240_000

/** @param takesJobs false: no runner starts, idle ones are removed, and running jobs finish */
export const createPool = ({ set, github, machines, log, meter }: PoolParts, takesJobs: () => boolean): Pool => {
  const runners = new Map<string, Runner>()
  /** When each waiting job was assigned. */
  const announced = new Map<string, number>()
  /** Released leases whose boxes still count against the cloud's quota. */
  const deleting = new Set<string>()
  const tasks = new Set<Promise<void>>()
  let tenure: Tenure | null = null
  let counts = { assigned: 0, running: 0 }
  let waitingSince: number | null = null
  let backoff = noBackoff
  let ceiling: Ceiling | null = null

  const max = (): number => (takesJobs() ? set.max : 0)
  const boxes = (): number => deleting.size + [...runners.values()].filter(({ process }) => process !== 'gone').length
  const add = (id: string, endsAt: number, facts: Partial<Runner> = {}): Runner => {
    const now = Date.now()
    const stopAt = endsAt - reportSeconds * 1000
    const retireAt = stopAt - set.jobTimeoutSeconds * 1000
    const times = { since: now, beganAt: now, notBefore: 0, checkAt: 0, stopAt, retireAt, surplusSince: null }
    const runner: Runner = {
      id,
      phase: 'starting',
      hasJob: false,
      job: null,
      process: 'unknown',
      working: false,
      end: '',
      abandon: new AbortController(),
      ...times,
      ...facts,
    }
    runners.set(id, runner)
    return runner
  }
  const enter = (runner: Runner, phase: Runner['phase'], more: Partial<Runner> = {}): void =>
    void Object.assign(runner, { phase, since: Date.now() }, more)
  const track = (work: Promise<void>): void => {
    const task = work.finally(() => {
      tasks.delete(task)
      reconcile()
    })
    tasks.add(task)
  }
  const fail = (runner: Runner, why: string): void => {
    const before = backoff
    backoff = afterFailure(backoff, runner.beganAt, Date.now())
    meter.failed()
    log.warn({ lease: runner.id }, `runner failed: ${why}`)
    if (backoff.pausedAt === before.pausedAt) return
    const wait = formatDuration(backoff.pauseMs)
    log.warn(
      `${backoff.failures} runners in a row failed or got no job; pausing for ${wait}, then starting one at a time. Last cause: ${why}`,
    )
  }

  const refuse = (runner: Runner, why: string): void => {
    const last = ceiling
    runner.process = 'gone'
    ceiling = afterRefusal(last, boxes(), Date.now())
    meter.refused()
    if (last !== null && runner.beganAt <= last.refusedAt) return
    log.warn({ lease: runner.id }, `the cloud refused a box, so jobs wait for the set's other boxes or a later attempt: ${why}`)
  }
  const noteTimeout = (runner: Runner, endedAt: number): void => {
    if (runner.timedOut || endedAt < runner.stopAt) return
    runner.timedOut = true
    meter.timedOut()
    const limit = formatDuration(set.jobTimeoutSeconds * 1000)
    log.warn({ lease: runner.id, ...runner.job }, `job stopped: it ran longer than jobTimeout, ${limit}. Raise jobTimeout`)
  }
  /** Adds the runner's own errors, which are lost with its box. */
  const explain = async (runner: Runner, what: string, stop: AbortSignal): Promise<string> => {
    if (runner.process === 'gone') return what
    return withDeadline('the read', 30_000, stop, (signal) => machines.report(runner.id, signal)).then(
      (report) => `${what}: ${errorText(report)}`,
      (error: unknown) => `${what}; its output could not be read: ${errorText(error)}`,
    )
  }
  const awaitDeletion = async (id: string, stop: AbortSignal): Promise<void> => {
    deleting.add(id)
    await withDeadline('the deletion', deletionMs, stop, (signal) => machines.deleted(id, signal)).catch((error: unknown) =>
      log.debug({ lease: id }, errorText(error)),
    )
    deleting.delete(id)
  }

  /** A request is never aborted, so that the removal of an abandoned start finds its registration. */
  const register = async (setId: number, id: string, signal: AbortSignal): Promise<string> => {
    for (let attempt = 1; ; attempt++) {
      signal.throwIfAborted()
      try {
        return await github.register(setId, id)
      } catch (error) {
        if (attempt === registerAttempts || !(error instanceof GitHubError && error.transient)) throw error
      }
      await pause(1000 * 2 ** attempt, signal)
    }
  }

  const start = async (runner: Runner, how: 'create' | 'resume', { setId, end }: Tenure): Promise<void> => {
    const { id, abandon } = runner
    const late = new AbortController()
    const why = new Error(`its box was not ready within ${formatDuration(bootSeconds * 1000)}`)
    const timer = setTimeout(() => late.abort(why), Math.max(0, runner.since + bootSeconds * 1000 - Date.now()))
    const signal = AbortSignal.any([abandon.signal, end.signal, late.signal])
    runner.working = true
    try {
      const launch = await machines.prepare(id, how, signal)
      await launch(await register(setId, id, signal), runner.stopAt)
      // GitHub may have reported its job already.
      if (runner.phase === 'starting') enter(runner, 'listening')
      Object.assign(runner, { process: 'running', checkAt: Date.now() + checkMs.listening })
      log.info({ lease: id }, 'runner started')
    } catch (error) {
      if (runner.phase === 'starting') enter(runner, 'done')
      if (isException(error, 'RunnerScaleSetNotFoundException')) end.abort(error)
      if (error instanceof NoCapacity) refuse(runner, errorText(error))
      else if (!abandon.signal.aborted && !end.signal.aborted) fail(runner, errorText(late.signal.aborted ? why : error))
    } finally {
      clearTimeout(timer)
      runner.working = false
    }
  }

  const remove = async (runner: Runner, reason: RemovalReason, stop: AbortSignal): Promise<void> => {
    const { id } = runner
    runner.working = true
    try {
      const outcome = await github.remove(id)
      if (outcome === 'busy') {
        if (runner.phase !== 'done') enter(runner, 'busy')
        runner.notBefore = Date.now() + (runner.phase === 'done' ? retryMs : checkMs.busy)
        if (reason !== 'ended') return log.info({ lease: id, reason }, 'GitHub reports that the runner is busy, so its box stays')
        noteTimeout(runner, Date.now())
        return log.info({ lease: id, reason }, `${runner.end}, but GitHub still reports it as busy; retrying its removal`)
      }
      const { phase } = runner
      if (phase === 'listening' && (reason === 'ended' || reason === 'idle') && !(runner.adopted && outcome === 'absent')) {
        const what = reason === 'ended' ? runner.end : `it got no job within ${formatDuration(waitSeconds * 1000)}`
        if (reason === 'idle') announced.clear()
        const why = await explain(runner, what, stop)
        // The message about its job may have arrived during the read.
        if (runner.phase === 'listening') fail(runner, why)
      } else if (phase === 'busy' && outcome === 'removed' && runner.end)
        log.warn({ lease: id, ...runner.job }, `runner lost: ${await explain(runner, runner.end, stop)}`)
      enter(runner, 'done')
      await machines.release(id)
      runners.delete(id)
      if (runner.process !== 'gone') track(awaitDeletion(id, stop))
      log.info({ lease: id, reason, registration: outcome }, 'lease released')
    } catch (error) {
      runner.notBefore = Date.now() + retryMs
      log.warn({ lease: id }, `lease not released, retrying: ${errorText(error)}`)
    } finally {
      runner.working = false
    }
  }

  const check = async (runner: Runner, stop: AbortSignal): Promise<void> => {
    runner.checkAt = Infinity
    try {
      Object.assign(runner, await withDeadline('the check', 60_000, stop, (signal) => machines.check(runner.id, signal)))
    } catch (error) {
      runner.process = 'unknown'
      log.debug({ lease: runner.id }, `failed to check the box: ${errorText(error)}`)
    }
    if (runner.process !== 'gone') runner.checkAt = Date.now() + (runner.phase === 'listening' ? checkMs.listening : checkMs.busy)
  }

  const reconcile = (): void => {
    const now = Date.now()
    meter.runners([...runners.values()].map(({ phase }) => phase))
    if (!tenure?.healthy || tenure.end.signal.aborted) return
    waitingSince = counts.assigned > counts.running || announced.size > 0 ? (waitingSince ?? now) : null
    const limits = { min: set.min, max: max(), room: mostBoxes(ceiling, now) - boxes() }
    const plan = planScale([...runners.values()], { ...counts, ...limits, announced: announced.size > 0, waitingSince }, backoff, now)
    for (const runner of runners.values()) runner.surplusSince = plan.surplus.includes(runner) ? (runner.surplusSince ?? now) : null
    for (const runner of plan.cancel) {
      enter(runner, 'done')
      runner.abandon.abort()
    }
    for (const { runner, reason } of plan.remove) track(remove(runner, reason, tenure.end.signal))
    for (let count = 0; count < plan.start; count++) track(start(add(`lh_${hex(6)}`, now + ttlSecondsOf(set) * 1000), 'create', tenure))
    for (const runner of runners.values()) if (!runner.working && runner.checkAt <= now) track(check(runner, tenure.end.signal))
  }
  const settle = async (): Promise<void> => {
    while (tasks.size > 0) await Promise.all(tasks)
  }

  const complete = (job: JobMessage, runner: Runner | undefined): void => {
    const now = Date.now()
    const waitedMs = now - (announced.get(jobKey(job)) ?? now)
    announced.delete(jobKey(job))
    log.info({ lease: job.runnerName || undefined, ...jobLabels(job), result: job.result }, 'job completed')
    if (!job.runnerName && waitedMs >= longWaitMs) {
      const waited = formatDuration(Math.round(waitedMs / 60_000) * 60_000)
      log.warn(jobLabels(job), `job withdrawn or cancelled after waiting ${waited} for a runner. If boxes start slowly, set min`)
    }
    if (!runner) return
    if (job.result !== 'succeeded') noteTimeout(runner, finishedAt(job, now))
    enter(runner, 'done', { notBefore: 0 })
  }

  return {
    reconcile,
    // GitHub withdraws assigned jobs that wait too long, so jobs beyond the cloud's quota stay in its queue.
    capacity: () => Math.min(max(), Math.max(1, mostBoxes(ceiling, Date.now()))),
    settle,
    async adopt(next) {
      // Another controller may have changed the leases since the last session.
      await settle()
      const known = await machines.list()
      runners.clear()
      announced.clear()
      waitingSince = null
      tenure = next
      for (const { id, stage, since, endsAt, job } of known) {
        if (stage === 'unstarted') track(start(add(id, endsAt, { since }), 'resume', next))
        else if (stage === 'ended') add(id, endsAt, { phase: 'done', process: 'gone', checkAt: Infinity })
        else if (job === null) add(id, endsAt, { since, adopted: true, phase: 'listening' })
        else add(id, endsAt, { since, adopted: true, phase: 'busy', process: 'running', hasJob: true, job })
      }
    },
    update(statistics, jobs) {
      counts = { assigned: statistics.totalAssignedJobs, running: statistics.totalRunningJobs ?? 0 }
      meter.statistics(statistics)
      for (const job of jobs) {
        const runner = runners.get(job.runnerName ?? '')
        if (job.messageType === 'JobAssigned') announced.set(jobKey(job), Date.now())
        else if (job.messageType === 'JobStarted') {
          announced.delete(jobKey(job))
          backoff = noBackoff
          waitingSince = null
          meter.started(job)
          log.info({ lease: job.runnerName, ...jobLabels(job) }, 'job started')
          if (runner && runner.phase !== 'done') enter(runner, 'busy', { hasJob: true, job: jobLabels(job) })
        } else if (job.messageType === 'JobCompleted') complete(job, runner)
      }
    },
  }
}
