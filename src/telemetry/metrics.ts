/**
 * The metrics of a coordinator, as Prometheus reads them. What this process did is counted as it happens; the state that all replicas share is read from the
 * database when somebody asks, and is the same on each of them. Passed in where it is needed; the core never imports it.
 */
import { collectDefaultMetrics, Counter, Gauge, Histogram, Registry } from 'prom-client'
import type { CleanupHealth, Costs, NotificationTargetView, StatusView } from '../model/wire/index.ts'
import { applicationMetrics, type ApplicationFacts } from './application-metrics.ts'

/** What is read from the database for each scrape. */
export interface SharedState {
  status: StatusView
  cleanup: CleanupHealth
  costs: Costs
  notifications: readonly NotificationTargetView[]
}

export interface Metrics {
  /** One call to a provider has ended. @param outcome its answer's kind, or `error` */
  called(provider: string, operation: string, outcome: string, seconds: number): void
  /** Records a verified deletion. @param seconds since the resource was released */
  reclaimed(provider: string, cause: string, seconds: number): void
  /** @param whole includes this process's counters, which cover all projects */
  render(shared: SharedState, whole: boolean, applications?: ApplicationFacts): Promise<string>
  contentType: string
}

const callBuckets = [0.01, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30, 60, 300]
const reclaimBuckets = [0.1, 0.5, 1, 5, 15, 60, 300, 900, 3600, 21_600, 86_400]

const seconds = (ms: number): number => ms / 1000

/** Uses a new registry each time, so that a series disappears with its subject. */
const stateOf = ({ status, cleanup, costs, notifications }: SharedState): Registry => {
  const registry = new Registry()
  const gauge = <L extends string>(
    name: string,
    help: string,
    labelNames: readonly L[],
    rows: readonly (readonly [Record<L, string>, number])[],
  ) => {
    const one = new Gauge({ name: `leasehold_${name}`, help, labelNames, registers: [registry] })
    for (const [labels, value] of rows) one.set(labels, value)
  }
  const single = (name: string, help: string, value: number) => gauge(name, help, [], [[{}, value]])
  const by = <L extends string>(label: L, counts: Record<string, number>) =>
    Object.entries(counts).map(([key, n]) => [{ [label]: key } as Record<L, string>, n] as const)

  const { version, installation, database } = status
  gauge('info', 'Build information.', ['version', 'installation', 'database'], [[{ version, installation, database }, 1]])
  gauge('leases', 'Leases by state.', ['state'], by('state', status.counts.leases))
  gauge('instances', 'Instances by state.', ['state'], by('state', status.counts.instances))
  gauge('removals', 'Removals by state.', ['state'], by('state', status.counts.removals))
  gauge('findings', 'Open findings by code.', ['code'], by('code', status.findingsByCode))
  const failing = (status.failingBackends ?? []).map(({ project, backend, work }) => [{ project, backend, work }, 1] as const)
  gauge('backend_failing', 'Present while the creates or reads of a backend keep failing.', ['project', 'backend', 'work'], failing)
  single('review_resources', 'Resources that wait for an operator.', status.review.resources)
  single('review_oldest_age_seconds', 'Age of the oldest finding that waits for an operator.', status.review.oldestAgeSeconds)
  single('orphan_oldest_age_seconds', 'Age of the oldest open orphan.', cleanup.oldestOrphanSeconds)
  single('removal_oldest_age_seconds', 'Age of the oldest deletion that is neither verified nor held.', cleanup.oldestRemovalSeconds)
  // The running total has metrics of its own, so that a sum over `of` counts no machine twice.
  const totals = Object.entries({ leases: costs.leases, orphans: costs.orphans })
  const hourly = totals.flatMap(([of, { perHour }]) => perHour.map(({ currency, amount }) => [{ of, currency }, amount] as const))
  gauge('cost_per_hour', 'Hourly price of the live leases or the orphans that have one.', ['of', 'currency'], hourly)
  gauge(
    'unpriced',
    'Live leases or orphans without a price.',
    ['of'],
    totals.map(([of, { unknown }]) => [{ of }, unknown]),
  )
  const { byKind } = costs.running
  gauge(
    'machines',
    'Running machines by kind.',
    ['kind'],
    byKind.map(({ kind, count }) => [{ kind }, count]),
  )
  single('machines_unpriced', 'Running machines without a price.', costs.running.unknown)
  const ofKinds = byKind.flatMap(({ kind, perHour }) => perHour.map(({ currency, amount }) => [{ kind, currency }, amount] as const))
  gauge('machine_cost_per_hour', 'Hourly price of the running machines of one kind.', ['kind', 'currency'], ofKinds)
  const ofCell = ['project', 'backend', 'location', 'kind'] as const
  const complete = cleanup.coverage.map(({ labels, isComplete }) => [labels, Number(isComplete)] as const)
  const listed = cleanup.coverage.map(({ labels, listedAt }) => [labels, seconds(listedAt)] as const)
  gauge('sweep_coverage_complete', 'Whether the latest sweep listed this kind completely.', ofCell, complete)
  gauge('sweep_listed_timestamp_seconds', 'When the latest sweep began to list this kind.', ofCell, listed)
  const failures = notifications.map(({ name, failures: count }) => [{ target: name }, count] as const)
  gauge('notification_failures', 'Consecutive failed deliveries to a notification target.', ['target'], failures)
  const setAside = new Counter({
    name: 'leasehold_notification_set_aside_total',
    help: 'Events that a notification target refused, and that are not sent again.',
    labelNames: ['target'],
    registers: [registry],
  })
  for (const one of notifications) setAside.inc({ target: one.name }, one.setAside?.count ?? 0)
  gauge('waiting', 'Work waiting for its account’s rate limit.', ['kind'], by('kind', status.waiting))
  single('expiry_paused', 'Whether expiry is paused because the clock is unreliable.', status.expiryPaused === null ? 0 : 1)
  single('freezes', 'Active freezes.', status.freezes.length)
  single('stops', 'Scopes in which removals are stopped because this database may be a copy.', status.stops.length)
  gauge(
    'circuit_failures',
    'Consecutive failed listings of accounts in backoff.',
    ['provider', 'scope'],
    status.circuits.map(({ provider, scope, failures }) => [{ provider, scope }, failures]),
  )

  const budgets = status.budgets.map(({ provider, scope, operation, ...rest }) => ({ labels: { provider, scope, operation }, ...rest }))
  const ofBudget = ['provider', 'scope', 'operation'] as const
  const limited = budgets.flatMap((one) => (one.callsPerSecond === null ? [] : [[one.labels, one.callsPerSecond] as const]))
  const left = budgets.map((one) => [one.labels, one.left] as const)
  const blocked = budgets.map(
    (one) =>
      [one.labels, one.blockedUntil === null ? 0 : seconds(Math.max(0, Date.parse(one.blockedUntil) - Date.parse(status.now)))] as const,
  )
  gauge('budget_calls_per_second', 'The current call rate limit of an account.', ofBudget, limited)
  gauge('budget_calls_left', 'Calls available for an immediate burst.', ofBudget, left)
  gauge('budget_blocked_seconds', 'Time for which calls are paused at the provider’s request.', ofBudget, blocked)
  const throttles = new Counter({
    name: 'leasehold_budget_throttles_total',
    help: 'Calls throttled by the provider.',
    labelNames: ofBudget,
    registers: [registry],
  })
  for (const one of budgets) throttles.inc(one.labels, one.throttles)

  const replica = (one: StatusView['replicas'][number]) => ({ replica: one.id, host: one.host })
  gauge(
    'replica_clock_skew_seconds',
    "A replica's wall clock minus the database clock, which is used for all decisions.",
    ['replica', 'host'],
    status.replicas.map((one) => [replica(one), seconds(one.clockSkewMs)]),
  )
  gauge(
    'replica_locks',
    'Rows that a replica is processing.',
    ['replica', 'host', 'pipeline'],
    status.replicas.flatMap((one) => one.locksOf.map(({ pipeline, count }) => [{ ...replica(one), pipeline }, count] as const)),
  )
  return registry
}

/** @param ofProcess its memory, CPU time and event loop too; for one that has the process to itself */
export const createMetrics = ({ ofProcess }: { ofProcess: boolean }): Metrics => {
  const own = new Registry()
  if (ofProcess) collectDefaultMetrics({ register: own })
  const calls = new Histogram({
    name: 'leasehold_provider_call_seconds',
    help: 'Provider calls by this replica, by outcome.',
    labelNames: ['provider', 'operation', 'outcome'],
    buckets: callBuckets,
    registers: [own],
  })
  const reclaims = new Histogram({
    name: 'leasehold_reclaim_seconds',
    help: 'Time from the end of a lease, or the order to delete an orphan, to verified deletion by this replica.',
    labelNames: ['provider', 'cause'],
    buckets: reclaimBuckets,
    registers: [own],
  })
  return {
    called: (provider, operation, outcome, took) => calls.observe({ provider, operation, outcome }, took),
    reclaimed: (provider, cause, took) => reclaims.observe({ provider, cause }, took),
    async render(shared, whole, applications) {
      const state = stateOf(shared)
      return (whole ? Registry.merge([own, state, ...(applications ? [applicationMetrics(applications)] : [])]) : state).metrics()
    },
    contentType: own.contentType,
  }
}
