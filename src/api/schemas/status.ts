/** The coordinator's status and its diagnostic checks. */
import { Type } from 'typebox'
import { money, running } from './cost.ts'
import { Stop } from './installation.ts'
import { component, flag, numbers, oneOf, ref, text, textOrNull, time, timeOrNull, whole } from './kinds.ts'
import { Freeze } from './views.ts'

const Replica = component(
  'Replica',
  {
    id: text(),
    host: text(),
    pid: whole(),
    version: text(),
    startedAt: time(),
    aliveAt: time(),
    clockSkewMs: whole({ description: "The replica's wall clock minus the database clock, at its last heartbeat." }),
    self: flag(),
    locks: whole(),
    locksOf: Type.Array(
      Type.Object({ pipeline: oneOf(['provision', 'expire', 'remove', 'sweep', 'fleet']), count: whole(), oldestRenewedAt: time() }),
    ),
  },
  'A coordinator process that uses this database.',
)
const Circuit = component(
  'Circuit',
  { provider: text(), scope: text(), failures: whole(), failedAt: time(), openUntil: timeOrNull(), error: text() },
  'An account whose listings are failing. From the third consecutive failure, sweeps back off for 5, 15, 45, then 60 minutes.',
)
const Budget = component(
  'Budget',
  {
    provider: text(),
    scope: text(),
    operation: oneOf(['all', 'create', 'read', 'delete'], { description: '`all`: the configured limit for the whole account.' }),
    callsPerSecond: Type.Union([Type.Number(), Type.Null()]),
    left: Type.Number({ description: 'Available calls in the token bucket; negative when overdrawn.' }),
    blockedUntil: timeOrNull(),
    throttledAt: timeOrNull(),
    throttles: whole({ description: 'Throttled responses since the rate was last unrestricted.' }),
  },
  'The current rate limit of an account.',
)
const SweepMode = component(
  'SweepMode',
  {
    provider: text(),
    mode: oneOf(['report', 'delete', 'off']),
    origin: text({ description: '`default`, or the variable that sets the value.' }),
    intervalSeconds: Type.Number(),
    graceSeconds: Type.Number(),
    canList: flag({ description: 'false: the provider does not support sweeps.' }),
    backends: whole(),
  },
  'The effective sweep settings of a provider.',
)
const Trouble = component(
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
    retryAt: timeOrNull(),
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
    oldestAgeSeconds: whole(),
    items: Type.Array(ReviewItem, { description: 'Oldest first, at most 20.' }),
  },
  { description: 'What waits for an operator.' },
)
export const Status = component(
  'Status',
  {
    version: text(),
    installation: text(),
    database: oneOf(['sqlite', 'postgresql']),
    now: time(),
    clockSkewMs: whole(),
    expiryPaused: textOrNull(),
    freezes: Type.Array(ref(Freeze)),
    stops: Type.Array(ref(Stop)),
    circuits: Type.Array(ref(Circuit)),
    budgets: Type.Array(ref(Budget), { description: 'Only accounts limited by a setting or by their provider.' }),
    waiting: Type.Object({ creates: whole(), removals: whole(), sweeps: whole() }),
    sweeps: Type.Array(ref(SweepMode)),
    troubles: Type.Array(ref(Trouble), { description: 'Latest failure first, at most 20.' }),
    findingsByCode: numbers(),
    forPerson: Type.Array(text(), { description: 'The codes among these that need manual review.' }),
    review: ReviewQueue,
    running,
    caps: Type.Array(Type.Object({ project: text(), ...money, spent: Type.Number() })),
    applicationTroubles: Type.Array(Type.Object({ application: text(), message: text() })),
    notificationTroubles: Type.Array(Type.Object({ target: text(), state: oneOf(['stuck', 'refused']), message: text() })),
    replicas: Type.Array(ref(Replica)),
    counts: Type.Object({ leases: numbers(), instances: numbers(), removals: numbers(), findings: whole() }),
  },
  'The coordinator status.',
)
export const Check = component(
  'Check',
  { name: text(), level: oneOf(['ok', 'warning', 'error']), message: text(), remedy: textOrNull() },
  'The result of one doctor check.',
)

export const statusSchemas = [Replica, Circuit, Budget, SweepMode, Trouble, Status, Check]
