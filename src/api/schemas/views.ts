/** Instances, events, findings and the objects that admins manage. */
import { Machine } from './leases.ts'
import { Type } from 'typebox'
import { leaseStates, roles, type ErrorAnswer as ErrorView } from '../../model/wire/index.ts'
import { errorCodes } from '../../model/errors.ts'
import { dispositions } from '../../model/reports/disposition.ts'
import { money, price } from './cost.ts'
import { backstopNote, Forecast } from './forecast.ts'
import {
  anything,
  component,
  described,
  flag,
  may,
  objectOrNull,
  oneOf,
  orNull,
  ownerName,
  ref,
  text,
  textOrNull,
  texts,
  time,
  timeOrNull,
  unknowns,
  whole,
  shownStatus,
} from './kinds.ts'

export const instanceStates = ['pending', 'provisioning', 'idle', 'busy', 'terminating', 'terminated'] as const
const levels = ['info', 'warning', 'error'] as const
export const targetTypes = ['resource', 'instance', 'lease', 'project', 'scope'] as const

export const ErrorAnswer = Type.Unsafe<ErrorView>({
  $id: 'Error',
  description: 'An error: a stable code and a message with the cause and the next step.',
  type: 'object',
  required: ['error', 'message'],
  properties: {
    error: {
      type: 'string',
      description: Object.entries(errorCodes)
        .map(([code, { status, text: meaning }]) => `\`${code}\` (${status}): ${meaning}`)
        .join('\n'),
    },
    message: { type: 'string' },
  },
  additionalProperties: true,
})

export const Attempt = component(
  'Attempt',
  {
    id: text(),
    number: whole(),
    outcome: oneOf(['open', 'bound', 'absent', 'abandoned']),
    openedAt: time(),
    endedAt: timeOrNull(),
    deadlineAt: time(),
    error: textOrNull(),
    rejection: may(text({ description: 'The code of a refusal after which another type, zone or region may succeed.' })),
  },
  'One attempt to create a resource for an instance.',
)

export const Instance = component(
  'Instance',
  {
    id: text(),
    ref: text({ description: 'Permanently assigned to this instance and set on every resource created for it.' }),
    name: text(),
    state: oneOf(instanceStates),
    project: text(),
    backend: text(),
    provider: text(),
    scope: textOrNull(),
    location: textOrNull(),
    leaseID: textOrNull(),
    fleet: textOrNull({ description: 'The fleet that the instance belongs to.' }),
    cloudID: textOrNull(),
    cloudImmutableID: textOrNull(),
    createdAt: time(),
    changedAt: time(),
    terminatedAt: timeOrNull(),
    gaveUpAt: timeOrNull({ description: 'When its removal exhausted its retries. It stays `terminating` until its absence is verified.' }),
    removalError: textOrNull({ description: 'Why its latest removal has not succeeded; null if there is none or nothing failed.' }),
    attempts: Type.Array(ref(Attempt)),
    unknown: unknowns(),
  },
  'The provisioning record of a box.',
)

export const Target = component('Target', { type: text(), id: text(), name: text() }, 'The subject of an event or finding.')

export const Event = component(
  'Event',
  {
    id: text(),
    seq: whole({ description: 'Position in the feed: `GET /v1/events?after=<seq>` continues from here.' }),
    at: time(),
    code: text(),
    level: oneOf(levels),
    project: textOrNull(),
    actor: text(),
    message: text(),
    targets: Type.Array(ref(Target)),
    payload: anything(),
  },
  'An entry in the event feed.',
)

const Quarantine = objectOrNull(
  {
    since: time({ description: 'Since when its fingerprint has been unchanged.' }),
    timesSeen: whole({ description: 'Complete inventories that showed it unchanged. The last began at `lastSeenAt`.' }),
    lastSeenAt: time(),
    eligibleAt: time({ description: 'From this time, a complete inventory can end the quarantine.' }),
  },
  'An orphan’s progress toward being eligible for deletion; null for other findings.',
)

const Review = objectOrNull(
  { action: oneOf(['resolve', 'dismiss']), by: text(), reason: text() },
  'Set if an operator resolved or dismissed the finding.',
)

export const Finding = component(
  'Finding',
  {
    id: text(),
    code: text(),
    state: oneOf(['open', 'resolved']),
    project: textOrNull(),
    backend: textOrNull(),
    ref: textOrNull(),
    reason: textOrNull({ description: 'The reason code of the sweep verdict that raised this finding.' }),
    quarantine: Quarantine,
    price: described(price(), 'The price of an orphaned machine; null for other findings or if unknown.'),
    target: ref(Target),
    message: text(),
    evidence: anything(),
    firstSeenAt: time(),
    lastSeenAt: time(),
    timesSeen: whole(),
    resolvedAt: timeOrNull(),
    review: Review,
    disposition: may(described(oneOf([...dispositions]), 'Of an open finding: what accounts for its resources. `review`: nothing does.')),
    backstop: may(backstopNote),
    forecast: may(described(ref(Forecast), 'Only in a list with `forecast=true`, for open `orphan` and `protected` findings.')),
    unknown: unknowns(),
  },
  'An observed condition that is waiting or needs manual review.',
)

export const Token = component(
  'Token',
  {
    id: text(),
    name: text(),
    role: oneOf(roles),
    project: textOrNull({ description: 'null: all projects.' }),
    createdAt: time(),
    expiresAt: timeOrNull(),
    revokedAt: timeOrNull(),
  },
  'A bearer token, without its secret.',
)

export const Project = component(
  'Project',
  {
    name: text(),
    createdAt: time(),
    deletedAt: timeOrNull(),
    defaultBackend: textOrNull(),
    monthlyCap: may(
      described(Type.Object({ ...money, spent: Type.Number() }), "Present if one is set. `spent` is this month's total in its currency."),
    ),
    maxTtlSeconds: described(orNull(Type.Integer()), 'Null: only the general maximum of 24 hours applies.'),
    allowRetain: flag(),
  },
  'A project, which owns backends and leases.',
)

export const Backend = component(
  'Backend',
  {
    name: text(),
    project: text(),
    provider: text(),
    scope: textOrNull({ description: 'The account, as reported by the provider.' }),
    isDefault: flag(),
    config: anything({ description: 'Secrets are never shown: their values are `"***"`.' }),
    createdAt: time(),
    deletedAt: timeOrNull({ description: 'Set when the backend was deleted and is being drained.' }),
    status: may(described(shownStatus, 'Its failing calls, and what blocks its deletions. Only in a list.')),
  },
  "A project's configuration of a provider.",
)

export const Fleet = component(
  'Fleet',
  {
    name: text(),
    project: text(),
    backend: text(),
    state: oneOf(['running', 'paused', 'held', 'draining'], {
      description:
        'held: the churn breaker tripped because consecutive boxes ended unused. Only trial boxes are created until one works, or the fleet is scaled or resumed.',
    }),
    size: whole({ description: 'The desired number of ready boxes.' }),
    ready: whole(),
    coming: whole({ description: 'Boxes that are provisioning, being wiped or not recently checked.' }),
    taken: whole({ description: 'Boxes that are leased, or were retained on release.' }),
    ending: whole(),
    outdated: whole({ description: 'Idle boxes that wait for their replacement, and are not leased meanwhile.' }),
    setAside: whole({
      description:
        'Boxes excluded from leasing and from the count by a database safety stop, a hold, an ownership conflict or a blocked deletion.',
    }),
    setAsideWhy: textOrNull(),
    ttlSeconds: whole({ description: 'The lease TTL that each ready box must still support. A box with less lifetime left is replaced.' }),
    labels: texts(),
    machine: Machine,
    setup: textOrNull({ description: "The fleet's own setup script." }),
    createdBy: text(),
    createdAt: time(),
    changedAt: time(),
    pausedAt: timeOrNull(),
    heldAt: timeOrNull(),
    heldWhy: textOrNull(),
    createError: textOrNull({ description: 'Why a new box failed within the last 30 minutes; null once a later one is ready.' }),
    retryAt: timeOrNull({ description: 'The earliest time at which a held fleet tries one box again; null if it is paused or not held.' }),
    deletedAt: timeOrNull(),
  },
  'A warm pool of boxes on one backend.',
)

export const FleetBox = component(
  'FleetBox',
  {
    instanceID: text(),
    name: text(),
    cloudID: textOrNull(),
    state: oneOf(['pending', 'ready', 'outdated', 'replacing', 'set-aside', 'leased', 'deleting'], {
      description:
        'outdated: its image or type is no longer configured; replacing: an operator asked for its replacement. Neither is leased.',
    }),
    setAsideWhy: textOrNull(),
    createdAt: time(),
  },
  'A box of a fleet.',
)

export const Hold = component(
  'Hold',
  {
    id: text(),
    targetType: oneOf(targetTypes),
    targetID: text(),
    targetName: may(text({ description: "The lease's slug or the machine's name, if the records have one." })),
    project: textOrNull(),
    reason: text(),
    createdBy: text(),
    owner: may(text({ description: 'The owner name of its creator, who may lift it as an approver.' })),
    createdAt: time(),
    until: timeOrNull({ description: 'null: until removed.' }),
    removedAt: timeOrNull(),
    warning: may(text({ description: 'What a new hold does not protect, or which deadline a removed one could not restore.' })),
    destroyedAt: may({ ...time(), description: 'Set on a new hold that cannot keep a machine until its end: when that can be deleted.' }),
  },
  'Protects its target from deletion.',
)

export const Freeze = component(
  'Freeze',
  {
    scope: text({ description: '`*` freezes all scopes.' }),
    reason: text(),
    createdBy: text(),
    createdAt: time(),
    warning: may(text({ description: 'Set on a new freeze if a backstop will destroy a machine anyway.' })),
    destroyedAt: may({ ...time(), description: 'In direct mode, set if a deadline could not be moved: when that machine can be deleted.' }),
  },
  'An emergency stop for removals.',
)

export const Audit = component(
  'LeaseAudit',
  {
    leaseID: text(),
    slug: text(),
    state: oneOf(leaseStates),
    project: text(),
    owner: text(),
    ownerName: ownerName(),
    provider: text(),
    cloudID: textOrNull(),
    expiresAt: time(),
    retainUntil: timeOrNull(),
    debt: Type.Array(text(), {
      description: 'cleanup-error, cleanup-open, gave-up, may-exist, retained-overdue, removal-closed; state: matched the state filter.',
    }),
    cleanupAttempts: whole(),
    cleanupError: textOrNull(),
    cleanupRetryAt: timeOrNull(),
    cloudStatus: oneOf(['found', 'missing', 'error'], {
      description: 'The current provider status. A failed read is reported as error, never as missing.',
    }),
    cloudState: textOrNull(),
    message: textOrNull(),
  },
  'A lease and its provider status.',
)

export const shared = [
  ErrorAnswer,
  Attempt,
  Instance,
  Target,
  Event,
  Finding,
  Token,
  Project,
  Backend,
  Hold,
  Fleet,
  FleetBox,
  Freeze,
  Audit,
]
