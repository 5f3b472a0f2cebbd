/** The coordinator's status and its diagnostic checks. */
import { Type } from 'typebox'
import { money, running, sums } from './cost.ts'
import { Stop } from './installation.ts'
import { component, described, flag, may, numbers, oneOf, ref, text, textOrNull, time, timeOrNull, whole } from './kinds.ts'
import { Freeze } from './views.ts'
import { sweepModes } from '../../model/settings/sweep.ts'

export const Replica = component(
  'Replica',
  {
    id: text(),
    host: text(),
    pid: whole(),
    version: text(),
    startedAt: time(),
    aliveAt: time({ description: 'Its last heartbeat.' }),
    clockSkewMs: whole({ description: "The replica's wall clock minus the database clock, at its last heartbeat." }),
    self: flag(),
    locks: whole(),
    locksOf: Type.Array(
      Type.Object({ pipeline: oneOf(['provision', 'expire', 'remove', 'sweep', 'fleet']), count: whole(), oldestRenewedAt: time() }),
      { description: 'Its row locks, by pipeline.' },
    ),
  },
  'A coordinator process that uses this database.',
)
export const Circuit = component(
  'Circuit',
  {
    provider: text(),
    scope: text(),
    failures: whole({ description: 'Listings that failed in a row.' }),
    failedAt: time(),
    openUntil: timeOrNull({ description: 'null: it is closed.' }),
    error: text(),
  },
  'An account whose listings are failing. From the third consecutive failure, sweeps back off for 5, 15, 45, then 60 minutes.',
)
export const Budget = component(
  'Budget',
  {
    provider: text(),
    scope: text(),
    operation: oneOf(['all', 'create', 'read', 'delete'], { description: '`all`: the configured limit for the whole account.' }),
    callsPerSecond: described(Type.Union([Type.Number(), Type.Null()]), 'null: nothing but `blockedUntil` limits it.'),
    left: Type.Number({ description: 'Available calls in the token bucket; negative when overdrawn.' }),
    blockedUntil: timeOrNull({ description: 'No call is allowed before this time.' }),
    throttledAt: timeOrNull(),
    throttles: whole({ description: 'Throttled responses since the rate was last unrestricted.' }),
  },
  'The current rate limit of an account.',
)
export const SweepMode = component(
  'SweepMode',
  {
    provider: text(),
    mode: oneOf(sweepModes),
    origin: text({ description: '`default`, or the variable that sets the value.' }),
    intervalSeconds: Type.Number(),
    graceSeconds: Type.Number(),
    lastSweepAt: may({
      ...time(),
      description: 'When the last sweep began, for the backend that was swept least recently. Missing before the first.',
    }),
    canList: flag({ description: 'false: the provider does not support sweeps.' }),
    backends: whole({ description: 'How many backends it has; draining ones are not counted.' }),
  },
  'The effective sweep settings of a provider.',
)
export const Trouble = component(
  'Trouble',
  {
    removalID: text(),
    name: text(),
    project: text(),
    backend: text(),
    leaseID: textOrNull(),
    state: oneOf(['preparing', 'removing', 'verifying', 'gone', 'gave-up', 'closed']),
    failures: whole({ description: 'Consecutive failures.' }),
    error: textOrNull(),
    since: may(time({ description: 'Its first failure, or else when it was ordered.' })),
    retryAt: timeOrNull({ description: 'Null if it is not retried automatically.' }),
  },
  'A removal that is failing or has exhausted its retries.',
)
const ReviewItem = Type.Object({
  findingID: text(),
  code: text(),
  target: text(),
  message: text(),
  resources: whole({ description: 'A group counts as one; a plan counts each of its entries.' }),
  since: time(),
  ageSeconds: whole(),
  command: text({ description: 'The command that resolves it.' }),
})
const ReviewQueue = Type.Object(
  {
    findings: whole(),
    resources: whole(),
    oldestAgeSeconds: whole({ description: '0 if nothing waits.' }),
    items: Type.Array(ReviewItem, { description: 'Oldest first, at most 20.' }),
  },
  { description: 'What waits for an operator.' },
)
export const reviewGroup = Type.Object(
  {
    code: text(),
    message: text({ description: "The findings' message or, if theirs differ, the meaning of their reason or code." }),
    findings: whole(),
    since: time({ description: 'When the oldest was first seen.' }),
    perHour: described(sums, 'The known cost of their machines.'),
    planID: textOrNull({ description: 'The plan that needs approval.' }),
    subjects: Type.Array(Type.Object({ findingID: text(), name: text() }), {
      description: "The three most expensive. A plan's subjects are the orphans that it deletes.",
    }),
    moreSubjects: whole(),
  },
  { description: 'Open findings with the same code and reason. Each plan is a group of its own.' },
)
export const failingBackend = Type.Object({
  project: text(),
  backend: text(),
  scope: textOrNull({ description: 'Null if its account was never read.' }),
  work: described(oneOf(['creates', 'reads']), 'What is failing.'),
  error: text(),
  since: time({ description: 'The first of its consecutive failures.' }),
})
export const Status = component(
  'Status',
  {
    version: text(),
    installation: text(),
    database: oneOf(['sqlite', 'postgresql']),
    now: time(),
    clockSkewMs: whole({ description: 'Wall clock minus the clock that the coordinator works by.' }),
    expiryPaused: textOrNull(),
    freezes: Type.Array(ref(Freeze)),
    stops: Type.Array(ref(Stop), { description: 'The scopes in which removals are stopped because this database may be a copy.' }),
    notCounted: textOrNull({ description: 'Which machines `running` lacks after a restore; null if none.' }),
    untracked: whole({ description: 'How many untracked resources the last sweeps saw. `running` lacks them.' }),
    circuits: Type.Array(ref(Circuit), {
      description: 'Accounts whose listings fail. From the third consecutive failure, their sweeps pause for a while.',
    }),
    failingBackends: Type.Array(failingBackend, {
      description: 'Backends whose creates or reads keep failing, with one entry for each of the two.',
    }),
    budgets: Type.Array(ref(Budget), { description: 'Only accounts limited by a setting or by their provider.' }),
    waiting: described(
      Type.Object({ creates: whole(), removals: whole(), sweeps: whole() }),
      'How many creates, removals and sweeps wait for them.',
    ),
    sweeps: Type.Array(ref(SweepMode)),
    troubles: Type.Array(ref(Trouble), {
      description: 'Removals that are failing or have exhausted their retries, newest failure first, at most 20.',
    }),
    findingsByCode: described(numbers(), 'Counts of open findings.'),
    forPerson: Type.Array(text(), { description: 'The codes among these that always need manual review. `review` is the whole queue.' }),
    review: ReviewQueue,
    running,
    caps: Type.Array(
      Type.Object({ project: text(), ...money, spent: Type.Number() }, { description: "A project's monthly cap and this month's usage." }),
    ),
    applicationTroubles: Type.Array(Type.Object({ application: text(), message: text() }), {
      description: "Swarm applications whose rollout or last reconciliation failed. Empty for a project's token.",
    }),
    notificationTroubles: Type.Array(
      Type.Object({
        target: text(),
        state: oneOf(['stuck', 'refused'], {
          description: '`stuck`: deliveries keep failing. `refused`: an event was set aside in the last 24 hours.',
        }),
        message: text(),
      }),
      { description: "Targets that are stuck or recently refused an event. Empty for a project's token." },
    ),
    replicas: Type.Array(ref(Replica)),
    counts: Type.Object({ leases: numbers(), instances: numbers(), removals: numbers(), findings: whole() }),
  },
  'The coordinator status.',
)
export const Check = component(
  'Check',
  {
    name: text(),
    level: oneOf(['ok', 'warning', 'error']),
    message: text(),
    remedy: textOrNull({ description: 'What to do about it; null when ok.' }),
  },
  'The result of one doctor check.',
)

export const statusSchemas = [Replica, Circuit, Budget, SweepMode, Trouble, Status, Check]
