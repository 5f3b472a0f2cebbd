/** The responses about applications: status, plans and history. */
import { holdReasons } from '../../swarm/model/holds.ts'
import { Type, type TSchema } from 'typebox'
import { answer, component, described, flag, oneOf, orNull, ref, text, textOrNull, time, timeOrNull, whole, wholeOrNull } from './kinds.ts'
import { chartSource, policy, Rollout } from './swarm-application.ts'
import { pruneSweep } from './swarm-sweeps.ts'

export const syncs = ['synced', 'out-of-sync', 'unknown'] as const
export const healths = ['healthy', 'progressing', 'degraded', 'missing', 'unknown'] as const
export const drifts = ['none', 'detected', 'unknown'] as const
const kinds = ['service', 'network', 'config', 'secret', 'volume'] as const
const planActions = [
  'create',
  'update',
  'adopt',
  'unchanged',
  'delete',
  'blocked',
  'taken',
  'rolled-back',
  'unmanaged',
  'kept',
  'unknown',
] as const
const listOrNull = <T extends TSchema>(schema: T) => orNull(Type.Array(schema))

export const Fault = component(
  'ApplicationFault',
  {
    file: text(),
    line: whole(),
    column: whole(),
    message: text(),
    fix: textOrNull({ description: 'The suggested fix; null: see the message.' }),
  },
  'An error in a file.',
)
const faults = () => Type.Array(ref(Fault))

export const AppSet = component(
  'AppSet',
  {
    mode: oneOf(['file', 'folder', 'git']),
    source: text({ description: 'For display: a path, or repository, revision and path, without credentials.' }),
    commit: textOrNull({ description: 'null: it was not read from a repository, or never loaded.' }),
    loadedAt: Type.Unsafe<string | null>({
      ...timeOrNull(),
      description: 'null: unknown, because no app set has loaded since the active controller started.',
    }),
    triedAt: timeOrNull({ description: 'The last load attempt; null: none.' }),
    faults: Type.Array(ref(Fault), { description: 'Errors from the latest load; empty: the load succeeded.' }),
    stale: flag({ description: 'The previous app set is still in use because the current one failed to load.' }),
    empty: flag({ description: 'The app set loaded and contains no applications.' }),
    applications: whole(),
  },
  'The app set and its source.',
)

const Rival = Type.Object({ controllerId: text(), instance: text(), appSet: text(), lastBeatAt: text() })
const Standing = Type.Union([
  Type.Object({ mode: Type.Literal('act'), epoch: whole(), appSetChanged: flag() }),
  Type.Object({
    mode: Type.Literal('report'),
    code: oneOf(['another-controller', 'given-away', 'unreadable-registration', 'standing-by', 'no-answer', 'refused']),
    why: text(),
    rival: orNull(Rival),
  }),
])
export const SwarmPlace = component(
  'Swarm',
  {
    name: text({ description: 'The configured name; empty: the default Swarm.' }),
    clusterId: textOrNull({ description: 'As reported by the Swarm; null: the Swarm has never responded.' }),
    nodes: wholeOrNull(),
    error: textOrNull({ description: 'null: the Swarm is reachable and usable.' }),
    standing: described(orNull(Standing), 'Whether this installation may write there, and who else owns the id; null: not contacted yet.'),
    lookedAt: timeOrNull(),
  },
  'A destination Swarm, and whether this installation may write to it.',
)

export const Leftovers = component(
  'Leftovers',
  {
    swarm: text(),
    clusterId: text(),
    lookedAt: time(),
    unknown: textOrNull({
      description: 'Why the listing is incomplete, in which case the other fields prove nothing; null: it is complete.',
    }),
    left: Type.Array(Type.Object({ reason: oneOf(['departed', 'moved', 'orphaned']), release: text(), uid: text(), application: text() }), {
      description: 'Releases of this controller that no application declares on this Swarm. They are reported but not modified.',
    }),
    unclaimed: Type.Array(
      Type.Object({
        release: text(),
        application: text(),
        controller: textOrNull({ description: 'The owner according to the release’s head record; null: no owner.' }),
        unstamped: Type.Array(whole(), { description: 'The numbers of the revisions without ownership labels.' }),
        fingerprint: textOrNull({ description: 'Identifies exactly these revisions for a claim; null: there are none.' }),
      }),
      { description: 'Declared releases whose ownership labels do not match the application. They are never claimed automatically.' },
    ),
    unmanaged: Type.Array(Type.Object({ release: text(), controller: textOrNull() }), {
      description: 'Stacks that have no record from this controller.',
    }),
    poison: Type.Array(Type.Object({ name: text(), code: text(), why: text() }), { description: 'Unreadable records.' }),
  },
  'Resources on a Swarm that the app set does not account for.',
)

const Note = Type.Object({
  code: oneOf(['rolled-back', 'declared-but-unclaimed', 'claimed-twice', 'refused', 'failed', 'warning', 'doubt']),
  topic: Type.Optional(oneOf(['volume'])),
  text: text(),
})
const named = Type.Object({ kind: oneOf(kinds), name: text() })
export const Release = component(
  'Release',
  {
    release: text(),
    wave: whole(),
    uid: textOrNull({ description: 'null: it has no record yet.' }),
    revision: wholeOrNull({ description: 'The current revision; null: none was committed.' }),
    sync: oneOf(syncs),
    health: oneOf(healths),
    healthReason: textOrNull({ description: 'The services that are not healthy, each with its cause; null: none.' }),
    drift: oneOf(drifts),
    actions: Type.Unsafe<Partial<Record<(typeof planActions)[number], number>>>({
      type: 'object',
      additionalProperties: { type: 'integer' },
      description: 'The number of objects per action.',
    }),
    orphaned: Type.Array(named, {
      description: 'Managed objects that are no longer declared. These are prune candidates; a sync does not modify them.',
    }),
    notes: Type.Array(Note),
  },
  'A release of an application, as of the latest reconciliation.',
)

const request = {
  id: text(),
  by: text(),
  at: time(),
  approve: textOrNull({ description: 'The hash of the approved plan; null: any plan.' }),
  pull: Type.Optional(flag({ description: 'Tags are resolved again.' })),
}
export const SyncRequest = component('SyncRequest', request, 'A requested sync that has not finished.')
export const EndedSyncRequest = component(
  'EndedSyncRequest',
  { ...request, endedAt: time(), outcome: oneOf(['applied', 'unchanged', 'changed', 'refused', 'failed']), text: text() },
  'A requested sync and its outcome.',
)

export const Application = component(
  'Application',
  {
    name: text(),
    state: oneOf(['waiting', 'active', 'draining'], {
      description: '`draining`: it left the app set, and its work is being stopped. `waiting`: no reconciliation has finished yet.',
    }),
    swarm: text({ description: 'The name of the destination in the app set.' }),
    clusterId: textOrNull({ description: 'null: the Swarm was never reached.' }),
    source: Type.Object({
      repoURL: text(),
      revision: text(),
      releaseFile: text({ description: 'Empty if `chart` is set.' }),
      chart: Type.Optional(chartSource),
    }),
    policy,
    commit: textOrNull({ description: 'The commit read by the latest reconciliation.' }),
    sync: oneOf(syncs, { description: 'Git compared with the release records on the Swarm.' }),
    health: oneOf(healths),
    drift: oneOf(drifts, { description: 'The live Swarm state compared with the last deployment.' }),
    rollout: ref(Rollout),
    waitsForPerson: flag({ description: 'Changes are pending, and the policy requires a manual sync.' }),
    error: textOrNull({ description: 'The error from the latest reconciliation; null: it completed.' }),
    faults: faults(),
    failures: whole({ description: 'Consecutive failed reconciliations.' }),
    releases: Type.Array(ref(Release)),
    declared: described(listOrNull(text()), 'The releases in the last successful plan; null: there was none.'),
    planHash: textOrNull(),
    plannedAt: timeOrNull(),
    syncedAt: timeOrNull({ description: 'When the last successful sync finished.' }),
    dueAt: timeOrNull({ description: 'When the next reconciliation is due; null: one is running, or no controller is active.' }),
    request: described(orNull(ref(SyncRequest)), 'The pending request.'),
    ended: described(orNull(ref(EndedSyncRequest)), 'The last finished request.'),
    updatedAt: time(),
  },
  'An application in the app set and its status.',
)

const pruneHold = Type.Object({
  application: text(),
  reason: oneOf(holdReasons),
  clusterId: textOrNull({
    description: 'The Swarm on which prune is blocked; null: all Swarms, because the application’s destination is unknown.',
  }),
  why: text(),
})

export const PruneStatus = component(
  'PruneStatus',
  {
    controllerId: text(),
    holder: textOrNull({ description: 'The process that runs the active controller; null: none.' }),
    holderUntil: timeOrNull({ description: 'When the lock of the active controller expires.' }),
    appSet: ref(AppSet),
    swarms: Type.Array(ref(SwarmPlace)),
    leftovers: Type.Array(ref(Leftovers)),
    pruneHeldBy: Type.Array(pruneHold, {
      description: 'Applications that block prune because they may be about to declare the leftover resources.',
    }),
    sweeps: Type.Array(pruneSweep, { description: 'Planned and running prune actions, from the latest sweep of each Swarm.' }),
    applications: Type.Array(ref(Application)),
    updatedAt: timeOrNull({ description: 'When the active controller last wrote this; null: never.' }),
  },
  'All applications of this installation and their destination Swarms.',
)

const PlanEntry = Type.Object({
  kind: oneOf(kinds),
  name: text(),
  action: oneOf(planActions),
  changes: Type.Array(Type.Object({ field: text(), from: textOrNull(), to: textOrNull() }), {
    description: 'Values that look like secrets are masked.',
  }),
  why: textOrNull(),
  restarts: Type.Optional(
    Type.Boolean({ description: "An apply may replace the service's running tasks. Missing in plans that earlier versions stored." }),
  ),
})
export const ReleasePlan = component(
  'ReleasePlan',
  {
    release: text(),
    wave: whole(),
    uid: textOrNull(),
    action: oneOf(['unchanged', 'install', 'upgrade', 'refused', 'unknown'], { description: 'What a sync would do.' }),
    entries: Type.Array(PlanEntry),
    missing: Type.Array(named, { description: 'External resources that do not exist.' }),
    unknown: Type.Array(Type.Object({ kind: oneOf(kinds), why: text() })),
    notes: Type.Array(Note),
    text: text({ description: 'For display; ends in a line feed.' }),
  },
  'The changes that a sync would make to one release.',
)
export const ApplicationPlan = component(
  'ApplicationPlan',
  {
    application: text(),
    swarm: text(),
    clusterId: text(),
    commit: text(),
    hash: text({ description: 'A SHA-256 hash of this exact plan and the current Swarm state.' }),
    madeAt: time(),
    releases: Type.Array(ref(ReleasePlan), { description: 'In apply order.' }),
    orphaned: Type.Array(text(), {
      description: 'Releases that the application’s release file no longer lists. A sync does not modify them.',
    }),
    changes: flag({ description: 'Whether a sync would change anything.' }),
    refused: Type.Array(text(), { description: 'The reasons why a sync would be refused; empty: none.' }),
    text: text(),
  },
  'The changes that a sync would make now.',
)
export const PlanAnswer = Type.Union(
  [
    Type.Object({ kind: Type.Literal('prune'), sweep: pruneSweep }),
    Type.Object({ kind: Type.Literal('plan'), plan: ref(ApplicationPlan) }),
    Type.Object({ kind: Type.Literal('failed'), application: text(), error: text(), faults: faults() }),
  ],
  { description: '`failed`: no plan could be made. `prune`: what the latest sweep of a Swarm would delete.' },
)
export const Diff = component(
  'ApplicationDiff',
  {
    application: text(),
    planned: flag({ description: 'false: no plan has been computed yet, and `releases` is null.' }),
    plannedAt: timeOrNull(),
    commit: textOrNull(),
    hash: textOrNull(),
    releases: listOrNull(ref(ReleasePlan)),
    text: textOrNull(),
  },
  'The plan from the latest reconciliation.',
)
const Revision = Type.Object({
  release: text(),
  uid: text(),
  number: whole(),
  state: oneOf(['intent', 'committed']),
  current: flag(),
  owner: text({ description: 'The owner id that it was written under.' }),
  createdAt: time({ description: "When its deploy started, by the database's clock." }),
  commit: textOrNull({ description: 'The commit that it was read from; null: its record does not say.' }),
})
export const History = component(
  'ApplicationHistory',
  {
    application: text(),
    clusterId: text(),
    revisions: Type.Array(Revision, { description: 'By release, newest first.' }),
    doubts: Type.Array(text(), { description: 'The reasons why the history may be incomplete.' }),
  },
  'The revisions of an application, from the records on its Swarm.',
)

export const applied = answer('The sync was requested; poll the application until `ended` has the request id.', {
  request: ref(SyncRequest),
  coalesced: flag({ description: 'An identical request is already queued.' }),
})
export const reclaimed = answer('This installation can write to the Swarm from its next check, within seconds.', {
  swarm: text(),
  clusterId: text(),
  epoch: whole(),
})
export const adopted = answer('The releases that were adopted, and those that were not, with reasons.', {
  swarm: text(),
  clusterId: text(),
  moved: Type.Array(text()),
  left: Type.Array(Type.Object({ release: text(), why: text() })),
})

export const claimed = answer('The revisions whose ownership labels were restored. The next reconciliation picks them up.', {
  swarm: text(),
  clusterId: text(),
  uid: text(),
  revisions: Type.Array(whole()),
})

export const pruneComponents = [
  Fault,
  AppSet,
  SwarmPlace,
  Leftovers,
  Rollout,
  Release,
  SyncRequest,
  EndedSyncRequest,
  Application,
  PruneStatus,
  ReleasePlan,
  ApplicationPlan,
  Diff,
  History,
]
