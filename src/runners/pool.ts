/** The runners of one set. It carries out `planScale`, and releases a lease only after GitHub has removed its runner or knows none. */
import { withDeadline } from '../lib/deadline.ts'
import { formatDuration } from '../lib/duration.ts'
import { hex } from '../lib/ids.ts'
import { errorText } from '../lib/redact.ts'
import { jobKey, jobLabels, type JobMessage, type Statistics } from '../model/runners/jobs.ts'
import {
  afterFailure,
  bootSeconds,
  noBackoff,
  planScale,
  waitSeconds,
  type RemovalReason,
  type RunnerFacts,
} from '../model/runners/scale.ts'
import type { Logger } from '../telemetry/log.ts'
import type { SetMeter } from '../telemetry/runner-metrics.ts'
import { GitHubError, isException } from './github/http.ts'
import type { GitHub } from './github/index.ts'
import type { Machines } from './machines.ts'
import { pause } from './pause.ts'

export interface PoolParts {
  max: number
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
  /** How its process or lease ended. */
  end: string
}

const retryMs = 15_000
const checkMs = { listening: 15_000, busy: 60_000 }
const registerAttempts = 4

export const createPool = ({ max, github, machines, log, meter }: PoolParts): Pool => {
  const runners = new Map<string, Runner>()
  const announced = new Set<string>()
  const tasks = new Set<Promise<void>>()
  let tenure: Tenure | null = null
  let counts = { assigned: 0, running: 0 }
  let backoff = noBackoff

  const add = (id: string, facts: Partial<Runner>): Runner => {
    const now = Date.now()
    const times = { since: now, beganAt: now, notBefore: 0, checkAt: 0 }
    const runner: Runner = {
      id,
      phase: 'starting',
      hasJob: false,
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
    const task = work.finally(() => (tasks.delete(task), reconcile()))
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
      await launch(await register(setId, id, signal))
      // GitHub may have reported its job already.
      if (runner.phase === 'starting') enter(runner, 'listening')
      Object.assign(runner, { process: 'running', checkAt: Date.now() + checkMs.listening })
      log.info({ lease: id }, 'runner started')
    } catch (error) {
      if (runner.phase === 'starting') enter(runner, 'done')
      if (isException(error, 'RunnerScaleSetNotFoundException')) end.abort(error)
      if (!abandon.signal.aborted && !end.signal.aborted) fail(runner, errorText(late.signal.aborted ? why : error))
    } finally {
      clearTimeout(timer)
      runner.working = false
    }
  }

  const remove = async (runner: Runner, reason: RemovalReason): Promise<void> => {
    const { id } = runner
    runner.working = true
    try {
      const outcome = await github.remove(id)
      if (outcome === 'busy') {
        if (runner.phase !== 'done') enter(runner, 'busy')
        runner.notBefore = Date.now() + (runner.phase === 'done' ? retryMs : checkMs.busy)
        return log.info({ lease: id, reason }, 'GitHub reports that the runner is busy, so its box stays')
      }
      if (runner.phase === 'listening' && reason !== 'surplus' && !(runner.adopted && outcome === 'absent')) {
        fail(runner, reason === 'ended' ? runner.end : `it got no job within ${formatDuration(waitSeconds * 1000)}`)
        if (reason === 'idle') announced.clear()
      } else if (runner.phase === 'busy' && outcome === 'removed' && runner.end) log.warn({ lease: id }, `runner lost: ${runner.end}`)
      enter(runner, 'done')
      await machines.release(id)
      runners.delete(id)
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
    const plan = planScale([...runners.values()], { ...counts, announced: announced.size > 0, max }, backoff, now)
    for (const runner of plan.cancel) {
      enter(runner, 'done')
      runner.abandon.abort()
    }
    for (const { runner, reason } of plan.remove) track(remove(runner, reason))
    for (let count = 0; count < plan.start; count++) track(start(add(`lh_${hex(6)}`, {}), 'create', tenure))
    for (const runner of runners.values()) if (!runner.working && runner.checkAt <= now) track(check(runner, tenure.end.signal))
  }
  const settle = async (): Promise<void> => {
    while (tasks.size > 0) await Promise.all(tasks)
  }

  return {
    reconcile,
    settle,
    async adopt(next) {
      // Another controller may have changed the leases since the last session.
      await settle()
      const known = await machines.list()
      runners.clear()
      announced.clear()
      tenure = next
      for (const { id, stage, since, hasJob } of known) {
        if (stage === 'unstarted') track(start(add(id, { since }), 'resume', next))
        else if (stage === 'ended') add(id, { phase: 'done', process: 'gone', checkAt: Infinity })
        else add(id, { since, hasJob, adopted: true, phase: hasJob ? 'busy' : 'listening', process: hasJob ? 'running' : 'unknown' })
      }
    },
    update(statistics, jobs) {
      counts = { assigned: statistics.totalAssignedJobs, running: statistics.totalRunningJobs ?? 0 }
      meter.statistics(statistics)
      for (const job of jobs) {
        const runner = runners.get(job.runnerName ?? '')
        if (job.messageType === 'JobAssigned') announced.add(jobKey(job))
        else if (job.messageType === 'JobStarted') {
          announced.delete(jobKey(job))
          backoff = noBackoff
          meter.started(job)
          log.info({ lease: job.runnerName, ...jobLabels(job) }, 'job started')
          if (runner && runner.phase !== 'done') enter(runner, 'busy', { hasJob: true })
        } else if (job.messageType === 'JobCompleted') {
          announced.delete(jobKey(job))
          log.info({ lease: job.runnerName || undefined, ...jobLabels(job), result: job.result }, 'job completed')
          if (runner) enter(runner, 'done', { notBefore: 0 })
        }
      }
    },
  }
}
