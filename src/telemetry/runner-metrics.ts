/** The metrics of `leasehold runners`. */
import { Counter, Gauge, Histogram, Registry } from 'prom-client'
import { pickupSeconds, waitingJobs, type JobMessage, type Statistics } from '../model/runners/jobs.ts'
import type { RunnerFacts } from '../model/runners/scale.ts'

export interface SetMeter {
  connected(is: boolean): void
  statistics(statistics: Statistics): void
  runners(phases: readonly RunnerFacts['phase'][]): void
  started(job: JobMessage): void
  failed(): void
  timedOut(): void
  refused(): void
}

export const createRunnerMetrics = (): { registry: Registry; meter(project: string, set: string): SetMeter } => {
  const registry = new Registry()
  const about = (name: string, help: string, ...more: string[]) => ({
    name: `leasehold_${name}`,
    help,
    labelNames: ['project', 'set', ...more],
    registers: [registry],
  })
  const connected = new Gauge(about('runner_set_connected', "1 while this process reads the set's job queue."))
  const waiting = new Gauge(about('runner_jobs_waiting', 'Jobs that GitHub has offered or assigned and no runner has taken.'))
  const runners = new Gauge(about('runners', 'Runners by phase.', 'phase'))
  const failures = new Counter(about('runner_failures_total', 'Runners that failed to start or got no job.'))
  const timeouts = new Counter(about('runner_job_timeouts_total', 'Jobs that were stopped because they outlasted jobTimeout.'))
  const refusals = new Counter(about('runner_capacity_refusals_total', 'Boxes that the cloud refused for lack of quota or capacity.'))
  const pickup = new Histogram({
    ...about('runner_pickup_seconds', "Time from a job's assignment to the set until a runner takes it."),
    buckets: [1, 2.5, 5, 10, 30, 60, 120, 300, 600, 1800],
  })
  return {
    registry,
    meter(project, set) {
      const labels = { project, set }
      connected.set(labels, 0)
      for (const counter of [failures, timeouts, refusals]) counter.inc(labels, 0)
      return {
        connected: (is) => connected.set(labels, Number(is)),
        statistics: (statistics) => waiting.set(labels, waitingJobs(statistics)),
        failed: () => failures.inc(labels),
        timedOut: () => timeouts.inc(labels),
        refused: () => refusals.inc(labels),
        runners(phases) {
          for (const phase of ['starting', 'listening', 'busy', 'done'])
            runners.set({ ...labels, phase }, phases.filter((one) => one === phase).length)
        },
        started(job) {
          const seconds = pickupSeconds(job)
          if (seconds !== null) pickup.observe(labels, seconds)
        },
      }
    },
  }
}
