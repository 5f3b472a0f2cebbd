/** Keeps the session of one scale set, and feeds its messages to the pool. */
import { hostname } from 'node:os'
import { errorText } from '../lib/redact.ts'
import { isLeaseId } from '../model/ids.ts'
import { jobLabels } from '../model/runners/jobs.ts'
import { createAcquirer } from './acquire.ts'
import { createAdmission } from './admission.ts'
import { GitHubError, isRefusal } from './github/http.ts'
import type { Session } from './github/session.ts'
import { pause } from './pause.ts'
import { createPool, type PoolParts, type Tenure } from './pool.ts'

const retryMs = (failures: number): number => Math.min(30_000, 500 * 2 ** failures)

/** Runs until `stop`. Started runners and the scale set outlive it. */
export const listen = async (parts: PoolParts, stop: AbortSignal): Promise<void> => {
  const { github, machines, log, meter } = parts
  const admission = createAdmission(parts)
  const pool = createPool(parts, admission.takesJobs)
  let failures = 0

  const warn = (text: string): void => log.warn(text)

  /** A message is acknowledged last, so that GitHub repeats it after a crash. */
  const receive = async (session: Session, tenure: Tenure, acquire: ReturnType<typeof createAcquirer>): Promise<void> => {
    const message = await session.next(pool.capacity(), tenure.end.signal)
    await acquire(message)
    if (message !== null) {
      const started = message.jobs.filter(({ messageType, runnerName = '' }) => messageType === 'JobStarted' && isLeaseId(runnerName))
      await Promise.all(started.map((job) => machines.label(job.runnerName ?? '', jobLabels(job))))
      pool.update(message.statistics, message.jobs)
    }
    tenure.healthy = true
    pool.reconcile()
    if (message !== null) await session.acknowledge(message)
  }

  const serve = async (session: Session): Promise<void> => {
    const tenure: Tenure = { setId: session.setId, end: new AbortController(), healthy: false }
    const end = (): void => tenure.end.abort(stop.reason)
    stop.addEventListener('abort', end)
    try {
      stop.throwIfAborted()
      await pool.adopt(tenure)
      pool.update(session.statistics, [])
      tenure.healthy = true
      pool.reconcile()
      log.info({ scaleSet: session.setId }, 'listening for jobs')
      const acquire = createAcquirer(session, admission.takesJobs, warn)
      await acquire({ statistics: session.statistics, jobs: [] }).catch((error: unknown) => warn(`${errorText(error)}; retrying`))
      for (;;) {
        meter.connected(tenure.healthy)
        try {
          await receive(session, tenure, acquire)
          failures = 0
        } catch (error) {
          tenure.end.signal.throwIfAborted()
          if (isRefusal(error)) throw error
          tenure.healthy = false
          meter.connected(false)
          log.warn(`${errorText(error)}; retrying`)
          await pause(retryMs(++failures), tenure.end.signal)
        }
      }
    } finally {
      stop.removeEventListener('abort', end)
      end()
      meter.connected(false)
      // The next holder of the session must not find a start in progress.
      await pool.settle()
      await session.close().catch((error: unknown) => log.debug(errorText(error)))
    }
  }

  await admission.refresh()
  // Later checks run beside the queue, because one that waits for a rate limit would let the session expire.
  const timer = setInterval(() => {
    void admission.refresh()
    pool.reconcile()
  }, 1000)
  while (!stop.aborted) {
    try {
      // Every new session ensures the scale set, so one that was deleted at GitHub is recreated.
      await serve(await github.connect(await github.ensureSet(warn), hostname()))
    } catch (error) {
      if (stop.aborted) break
      const isTaken = error instanceof GitHubError && error.status === 409
      log.warn(`${errorText(error)}; ${isTaken ? 'waiting until the other controller stops or its session expires' : 'retrying'}`)
      await pause(retryMs(failures++), stop).catch(() => {})
    }
  }
  clearInterval(timer)
}
