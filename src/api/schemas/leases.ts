/** Leases, and the requests about them. */
import { Type, type Static } from 'typebox'
import { type Services, servicesSchema } from '../../model/provision/services.ts'
import { leaseStates, type Access as AccessView } from '../../model/wire/index.ts'
import { price } from './cost.ts'
import { Forecast } from './forecast.ts'
import {
  answer,
  closed,
  component,
  described,
  expected,
  flag,
  flagOrNull,
  limit,
  may,
  nonFiniteIsNull,
  numberOrNull,
  oneOf,
  ownerName,
  ref,
  reportFilters,
  text,
  textOrNull,
  texts,
  textsOrNull,
  time,
  timeOrNull,
  unknowns,
  whole,
  shownStatus,
} from './kinds.ts'

/** The progress of a lease's cleanup. */
export const Cleanup = closed({
  state: oneOf(['none', 'preparing', 'removing', 'verifying', 'gone', 'gave-up', 'closed', 'failed', 'held', 'wiping', 'returned'], {
    description:
      'gone: deletion verified; failed: the last attempt failed, see retryAt; held: blocked by a hold or a freeze; gave-up: retries exhausted; closed: closed manually; wiping: the box is being wiped for reuse by its fleet; returned: the box is back in its fleet, with nothing left from the lease holder.',
  }),
  removalID: textOrNull(),
  reason: textOrNull(),
  attempts: whole(),
  error: textOrNull(),
  failedAt: timeOrNull(),
  retryAt: timeOrNull(),
  startedAt: timeOrNull(),
  claimExpiresAt: timeOrNull(),
  goneAt: timeOrNull(),
  stuck: flag({ description: 'True from the third consecutive failure.' }),
  hidden: may(text({ description: 'Only with `gone`: why the provider hid the box instead of deleting it. No call can do more.' })),
  leftBehind: may(
    Type.Array(text(), {
      description: 'Disks that the provider created with the machine, and that are not deleted because no record has their ids.',
    }),
  ),
  heldBy: textOrNull(),
  closedBy: textOrNull({
    description: 'Who closed it without verification: an operator, or `system` if another removal took over. Null if it was not closed.',
  }),
  mayBeLeft: Type.Union([Type.Array(text()), Type.Null()], {
    description:
      'For a closed removal, the names of resources whose deletion is unverified; empty: unknown; null: nothing remains, or the removal is not closed.',
  }),
  foundAgain: Type.Array(text(), {
    description: 'For an ended lease, the open findings on resources that a sweep has since found under its ref.',
  }),
  leftTo: textOrNull({
    description:
      'The installation that owns it after a fork of this database, so that this one must not delete it. Null if this installation owns it.',
  }),
  accountUnreachable: may(
    Type.Literal(true, { description: 'At the last try, the account could not be read, or the backend reached another one.' }),
  ),
  refusal: may(
    oneOf(['protected', 'blocked', 'denied'], {
      description:
        'With needsPerson. protected: a read showed a protection; blocked: the provider refused, or a conflict; denied: a permission is missing.',
    }),
  ),
  needsPerson: may(
    Type.Literal(true, {
      description:
        'The last try failed, and retries will too until a person lifts a protection, resolves a conflict or grants a permission.',
    }),
  ),
  remaining: may(
    Type.Array(text(), { description: 'The resources of any create attempt whose deletion was requested and is not verified.' }),
  ),
})

const choice = (description: string) =>
  may(text({ description, pattern: '^[A-Za-z0-9/][A-Za-z0-9._:/@+=-]{0,254}$', [expected]: 'a name of letters, digits and ._:/@+=-' }))

/** A missing field selects the backend's default. */
export const Machine = closed({
  type: choice('The instance type. Users other than admins can choose only those that the backend lists.'),
  image: choice('The image. Users other than admins can choose only those that the backend lists.'),
  region: choice("One of the backend's regions. Without it, the others are tried when capacity is lacking."),
  diskGB: may(whole({ description: 'The size of the boot disk.', minimum: 1, maximum: 65_536 })),
  spot: may(flag({ description: 'Use spot capacity, which the provider can terminate at any time.' })),
  onDemand: may(flag({ description: "Use on-demand capacity, even if the backend's default is spot. `spot: false` does not do that." })),
  user: may(text({ description: 'Who runs the commands in a Docker box: NAME, UID or UID:GID. Not for fleets.', maxLength: 65 })),
  workdir: may(
    text({
      description: "The working folder of a Docker box, which starts with the image's files there. Not for fleets.",
      maxLength: 1024,
    }),
  ),
})

export const Lease = component(
  'Lease',
  {
    id: text(),
    slug: text(),
    state: oneOf(leaseStates, { description: 'provisioning is live; released, expired and failed never become live again.' }),
    project: text(),
    owner: text(),
    ownerName: ownerName(),
    reuse: may(text({ description: 'The name under which it was created for reuse.' })),
    provider: text(),
    backend: text(),
    scope: textOrNull(),
    location: textOrNull(),
    instanceID: text(),
    ref: text(),
    cloudID: textOrNull({ description: "The provider's own id of the resource; null until an attempt is bound." }),
    cloudImmutableID: textOrNull(),
    createdAt: time(),
    updatedAt: time(),
    lastTouchedAt: time(),
    expiresAt: time(),
    ttlSeconds: whole(),
    idleTimeoutSeconds: whole(),
    keep: flag(),
    labels: texts(),
    createAttemptID: textOrNull(),
    releasedAt: timeOrNull(),
    endedAt: timeOrNull(),
    retainedAt: timeOrNull(),
    retainUntil: timeOrNull(),
    releaseDeletesServer: flagOrNull(),
    failureCode: textOrNull(),
    failureError: textOrNull(),
    provisioningResourceMayExist: flag(),
    accessWarning: textOrNull(),
    warning: may(text({ description: 'Of an active lease whose provider reported no deadline for its machine.' })),
    price: described(price(), 'Null: unknown.'),
    fleet: textOrNull({ description: 'The fleet that the lease was requested from.' }),
    machine: may(described(Machine, 'Present if the lease or its fleet chose a machine.')),
    services: may(described(Type.Array(text()), 'The names of the services beside the box. Present if it has any.')),
    cleanup: Cleanup,
    status: may(described(shownStatus, 'Its state, its deletion and what blocks that.')),
    machineEndsAt: may(
      timeOrNull({
        description:
          'Only in direct mode: a hold or freeze has moved the end of this cloud machine or pod past `expiresAt`. Null: it has no end.',
      }),
    ),
    expired: may(
      described(
        closed({
          box: oneOf(['stopped', 'running', 'unknown']),
          cleanupAt: timeOrNull({
            description: 'From when automatic cleanup may delete it. Null if it is blocked indefinitely, or left to the user.',
          }),
          wakes: flag({ description: 'A run in its work tree, with unchanged options, starts it again.' }),
        }),
        'Only in direct mode: the lease of this Docker or process box is past its expiry, and stays active until a cleanup.',
      ),
    ),
    destroyedAt: may({
      ...time(),
      description: 'When the backstop destroys the box and its disk. Present only if it should have been postponed, and could not be.',
    }),
    held: may(flag({ description: 'For a live lease that a hold or freeze protects from deletion beyond its TTL.' })),
    duplicates: may(
      Type.Array(text(), {
        description:
          'Machines that its failed creates left, and that a sweep has listed, as `provider/location/native-id`. A release does not delete them.',
      }),
    ),
    machineType: may(text({ description: 'The type that the machine has, on a provider with types.' })),
    fallbackFrom: may(text({ description: "On Hetzner, the backend's first type if it was not available, and the machine has another." })),
    forecast: may(described(ref(Forecast), 'Only in a list with `forecast=true`, for a lease whose machine runs.')),
    spotFallback: may(
      flag({ description: 'Present only if spot was requested, and the machine is on demand because spot capacity or quota ran out.' }),
    ),
    progress: may(text({ description: 'What a provisioning lease is waiting for, such as an image pull.' })),
    waitsUntil: may(time({ description: "Present only while its create or removal waits for the account's rate limit, until this time." })),
    unknown: unknowns(),
    cleanupAttempts: may(whole()),
    cleanupError: may(text()),
    cleanupFailedAt: may(time()),
    cleanupRetryAt: may(time()),
    cleanupStartedAt: may(time()),
    cleanupClaimExpiresAt: may(time()),
  },
  'A time-limited right to use an instance.',
)

export const Access = Type.Unsafe<AccessView>({
  $id: 'Access',
  description: 'How the lease holder connects directly to the box.',
  type: 'object',
  required: ['kind'],
  additionalProperties: false,
  properties: {
    kind: {
      type: 'string',
      enum: ['namespace', 'session', 'docker', 'ssh', 'exec', 'none'],
      description:
        '`none`: the box cannot run commands, and only `why` is set. `docker`: host, container and folder are set. `ssh`: host, port, user, hostKey and folder are set. `exec`: provider, target and folder are set. Otherwise folder, machineID and bootID are set.',
    },
    why: { type: 'string' },
    folder: { type: 'string' },
    machineID: { type: 'string' },
    bootID: { type: 'string' },
    pid: { type: 'integer', description: 'For `namespace`. Use with pidNamespaceInode, because a pid alone does not identify a process.' },
    pidNamespaceInode: { type: 'string' },
    userNamespace: { type: 'boolean' },
    host: { type: 'string', description: 'The Docker Engine address, or the SSH host.' },
    port: { type: 'integer' },
    hostKey: { type: 'string', description: 'The only SSH host key to accept, in OpenSSH format.' },
    tls: {
      type: 'object',
      description: 'Paths of the PEM files for a `tcp://` address.',
      required: ['ca', 'cert', 'key'],
      additionalProperties: false,
      properties: { ca: { type: 'string' }, cert: { type: 'string' }, key: { type: 'string' } },
    },
    provider: { type: 'string', description: 'The provider whose API runs the commands.' },
    target: { type: 'object', additionalProperties: { type: 'string' }, description: "Names the box, in the provider's own terms." },
    token: { type: 'string', description: 'A credential for this box alone. Heartbeats renew it.' },
    expiresAt: { type: 'string', description: 'When `token` expires.' },
    services: {
      type: 'object',
      additionalProperties: { type: 'string' },
      description: "The container ids of the box's services, by name.",
    },
    container: { type: 'string', description: 'The container id.' },
    user: { type: 'string', description: 'The user that commands run as; default: root.' },
  },
})

/** Nothing of a lease is set in a box that was made before it. */
const Holder = closed({
  leaseID: text({ description: 'The value for `LEASEHOLD_LEASE_ID`.' }),
  leaseToken: text({ description: 'The value for `LEASEHOLD_LEASE_TOKEN`, which is valid for this lease only.' }),
})

export const accessAnswer = answer('The connection details.', {
  access: ref(Access),
  holder: may(described(Holder, "For a fleet's box, which was created before its lease: extra values for a command's environment.")),
  refresh: may(
    Type.Enum(['answered', 'unanswered'], {
      description:
        "After a refresh. `unanswered`: the provider could not be asked, so the lease's `accessWarning` says nothing new about the box.",
    }),
  ),
  stopped: may(
    Type.Object(
      { outcome: Type.Enum(['restarted', 'resumed', 'repaired', 'readable', 'dead']), why: may(text()), holdID: may(text()) },
      { description: 'With `ifStopped`, if the box had stopped.' },
    ),
  ),
  setupFolder: may(
    text({
      description: 'If the box has a setup script: the folder with its `log`. Wait until the file `status` in it contains 0.',
    }),
  ),
})

export const capped = Type.Object({
  field: Type.Enum(['ttlSeconds', 'idleTimeoutSeconds']),
  requestedSeconds: Type.Number(),
  capSeconds: Type.Number(),
  warning: text(),
})

const seconds = (description: string) =>
  may(numberOrNull({ description, [expected]: 'a number of seconds, or null for the default', [nonFiniteIsNull]: true }))
const name = (description: string) => may(textOrNull({ description, minLength: 1, maxLength: 100 }))

const createFields = {
  leaseID: may(
    textOrNull({
      pattern: '^lh_[0-9a-f]{12}$',
      [expected]: 'lh_ and 12 lower-case hex digits',
      description: 'A client-chosen id that has never been used.',
    }),
  ),
  slug: name('A human-readable name, generated if omitted. A suffix is added if the name is in use.'),
  provider: name("If both this and `backend` are omitted, the project's default backend is used."),
  backend: name("One of the project's backends."),
  project: name("Default: the token's project, otherwise `default`."),
  fleet: name('Lease a ready box from this fleet immediately, or create one if none is ready.'),
  ttlSeconds: seconds('The maximum lifetime (TTL); default 5400, capped at 86400 with a warning; 0 or less selects the default.'),
  idleTimeoutSeconds: seconds(
    'The idle timeout: the lease expires after this long without a heartbeat; default 1800, capped at 86400 with a warning; 0 or less selects the default.',
  ),
  keep: may(flagOrNull({ description: 'Retain the box on a release without `delete`. The TTL and the idle timeout still apply.' })),
  labels: may(textsOrNull({ description: 'User labels. Keys that start with `leasehold` are reserved.' })),
  withholdToken: may(
    flagOrNull({
      description:
        'For untrusted code: commands get no `LEASEHOLD_LEASE_TOKEN`, and the box never returns to its fleet. Recorded as the label `lease_token=withheld`.',
    }),
  ),
  machine: may(Machine),
  services: may(
    Type.Unsafe<Services>({
      ...servicesSchema,
      description: 'Containers beside a Docker box, by name. No response shows their variables.',
    }),
  ),
  sshPublicKey: may(
    textOrNull({
      maxLength: 1000,
      description: "The holder's Ed25519 public key in OpenSSH format. Required for boxes that are entered over SSH.",
    }),
  ),
}
const requestKey = { pattern: '^cat_[0-9a-f]{32}$', [expected]: 'cat_ and 32 lower-case hex digits' }

export const createBody = closed({
  ...createFields,
  reuse: may(
    textOrNull({
      description:
        "Returns and renews the caller's lease with this name, or creates it. Fails with reuse_conflict if that box differs from the request.",
    }),
  ),
  createAttemptID: may(textOrNull({ ...requestKey, description: 'An idempotency key: the same key returns the same lease.' })),
})
export const putBody = closed(createFields)
export const cancelBody = closed({ createAttemptID: text(requestKey) })

const provider = { pattern: '^[a-z][a-z0-9-]{0,62}$', [expected]: 'the name of a provider: a-z, 0-9 and -' }
export const heartbeatBody = closed({
  idleTimeoutSeconds: may(
    numberOrNull({
      description: 'A value above 0 replaces the idle timeout; other numbers and null leave it unchanged.',
      [expected]: 'a number of seconds',
      [nonFiniteIsNull]: true,
    }),
  ),
  expectedProvider: may(
    textOrNull({ ...provider, description: 'The expected provider. Fails with provider_mismatch if the lease uses another.' }),
  ),
})
export const releaseBody = closed({
  delete: may(
    flagOrNull({
      description:
        'true: delete the box; false: retain it; missing: delete it unless the lease has `keep`, or return it to its fleet if it can be wiped.',
    }),
  ),
  expectedProvider: may(textOrNull(provider)),
  reason: may(textOrNull({ minLength: 1, maxLength: 500, description: 'Shown in the event and the receipt.' })),
})
export const adminReleaseBody = closed({ delete: may(flagOrNull({ description: 'The same as in a release by the lease holder.' })) })

const states = may(Type.Array(oneOf(leaseStates), { description: 'Filter by these values, repeated or comma-separated.' }))
const common = { state: states, provider: may(text({ minLength: 1 })), project: may(text({ minLength: 1 })), limit: limit() }
export const leaseQuery = closed({
  ...common,
  ...reportFilters,
  reuse: may(text({ minLength: 1, description: 'Only the lease that has this reuse name for the caller.' })),
  withBox: may(flag({ description: 'Only live leases, and ended ones whose box is retained, held or still being deleted.' })),
  forecast: may(flag({ description: 'Add forecasts, from the records alone.' })),
  mine: may(flag({ description: 'Only the leases that the caller owns.' })),
  search: may(text({ minLength: 1, maxLength: 100, description: 'Text that the id, slug or owner contains, in any case.' })),
  fields: may(
    Type.Array(oneOf(Object.keys(Lease.properties) as (keyof Static<typeof Lease>)[]), {
      description:
        'Return only `id` and these fields of each lease, repeated or comma-separated. Fields that are otherwise required are then omitted.',
    }),
  ),
  before: may(text({ minLength: 1, description: 'For the next page: the id of the last lease on this one.' })),
})
export const debtQuery = closed({ ...common, owner: may(text({ minLength: 1 })) })

export const leaseKey = closed({ id: text({ description: 'The id of a lease, or the slug of a live one.', minLength: 1 }) })
export const leaseId = closed({ id: text({ description: 'The id of a lease.', minLength: 1 }) })
