/** Applications that are declared in files: where they stand, what would be done, and what was done. */
import { holdReasons } from '../../model/prune/holds.ts'
import { Type, type TSchema } from 'typebox'
import {
  answer,
  closed,
  component,
  expected,
  flag,
  may,
  oneOf,
  orNull,
  ref,
  text,
  textOrNull,
  time,
  timeOrNull,
  whole,
  wholeOrNull,
} from './kinds.ts'
import { pruneSweep } from './prune-sweeps.ts'

const syncs = ['synced', 'out-of-sync', 'unknown'] as const
const healths = ['healthy', 'progressing', 'degraded', 'missing', 'unknown'] as const
const drifts = ['none', 'detected', 'unknown'] as const
const kinds = ['service', 'network', 'config', 'secret', 'volume'] as const
const planActions = ['create', 'update', 'unchanged', 'delete', 'blocked', 'taken', 'rolled-back', 'unmanaged', 'kept', 'unknown'] as const
const listOrNull = <T extends TSchema>(schema: T) => orNull(Type.Array(schema))

// --- what is asked ------------------------------------------------------------------------------------------------

const applicationName = () =>
  text({ pattern: '^[a-z0-9][a-z0-9._-]{0,62}$', [expected]: 'the name of an application: lower-case letters, digits, ".", "_" and "-"' })
export const byApplication = closed({ name: applicationName() })
export const applicationQuery = closed({
  swarm: may(text({ maxLength: 63, description: 'Only those that go to this Swarm: its name in the settings, or the id of the cluster.' })),
  sync: may(oneOf(syncs)),
  health: may(oneOf(healths)),
  drift: may(oneOf(drifts)),
})
const hash = { pattern: '^[0-9a-f]{64}$', [expected]: 'the hash of a plan: 64 hex digits' }
export const applyBody = closed({
  approve: may(
    Type.Unsafe<string | null>({
      type: ['string', 'null'],
      ...hash,
      description: 'Exactly the plan of this hash, or nothing. Missing or null: whatever the plan is when it is carried out.',
    }),
  ),
})
export const planBody = closed({
  application: may(textOrNull({ minLength: 1, maxLength: 63, description: 'Missing or null: all of them.' })),
})
const swarm = () =>
  may(textOrNull({ maxLength: 63, description: 'As the settings call it. Missing or null: the one that is meant where none is named.' }))
export const reason = () => text({ minLength: 1, maxLength: 500, description: 'Why; kept in the audit.' })
export const reclaimBody = closed({
  instance: text({ minLength: 1, maxLength: 100, description: 'The instance that holds the id now, as the status shows it.' }),
  swarm: swarm(),
  reason: reason(),
})
export const adoptControllerBody = closed({
  from: text({ minLength: 1, maxLength: 40, description: 'The controller id whose releases move to this one.' }),
  original: oneOf(['stopped'], { description: 'That the other controller runs nowhere any more: two would deploy one release in turn.' }),
  swarm: swarm(),
  reason: reason(),
})

export const claimBody = closed({
  release: text({ minLength: 1, maxLength: 200, description: 'That the application declares.' }),
  fingerprint: text({ minLength: 64, maxLength: 64, description: 'Of what is claimed, as the status shows it.' }),
  reason: reason(),
})

// --- what is answered ---------------------------------------------------------------------------------------------

const Fault = component(
  'ApplicationFault',
  {
    file: text(),
    line: whole(),
    column: whole(),
    message: text(),
    fix: textOrNull({ description: 'What to do; null: the message says it.' }),
  },
  'Something wrong in a file.',
)
const faults = () => Type.Array(ref(Fault))

export const AppSet = component(
  'AppSet',
  {
    mode: oneOf(['file', 'folder', 'git']),
    source: text(),
    commit: textOrNull(),
    loadedAt: Type.Unsafe<string | null>({
      ...timeOrNull(),
      description: 'null: none loaded since the process that works began: nothing is known.',
    }),
    triedAt: timeOrNull(),
    faults: Type.Array(ref(Fault), { description: 'Of the newest try; empty: it loaded.' }),
    stale: flag({ description: 'An older set runs, because what is in its place does not load.' }),
    empty: flag({ description: 'It loaded, and has no application in it.' }),
    applications: whole(),
  },
  'Which applications there are, and from where that is known.',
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
    name: text({ description: 'As the settings call it; empty: the one that is meant where none is named.' }),
    clusterId: textOrNull({ description: 'As the Swarm itself says; null: it never answered.' }),
    nodes: wholeOrNull(),
    error: textOrNull({ description: 'null: it answers, and may be worked with.' }),
    standing: orNull(Standing),
    lookedAt: timeOrNull(),
  },
  'A Swarm that applications may go to, and whether this installation may write there.',
)

export const Leftovers = component(
  'Leftovers',
  {
    swarm: text(),
    clusterId: text(),
    lookedAt: time(),
    unknown: textOrNull({ description: 'Not null: nothing follows from the rest.' }),
    left: Type.Array(Type.Object({ reason: oneOf(['departed', 'moved', 'orphaned']), release: text(), uid: text(), application: text() }), {
      description: 'Releases of this controller that nobody declares there. They are shown, and not touched.',
    }),
    unclaimed: Type.Array(
      Type.Object({
        release: text(),
        application: text(),
        controller: textOrNull({ description: 'Whose it is by its head; null: nobody’s.' }),
        unstamped: Type.Array(whole(), { description: 'The numbers of its revisions that carry no stamp.' }),
        fingerprint: textOrNull({ description: 'Stands for exactly these, for a claim; null: there are none.' }),
      }),
      { description: "Declared, and not the application's by their stamp. Nothing claims them by itself." },
    ),
    unmanaged: Type.Array(Type.Object({ release: text(), controller: textOrNull() }), {
      description: 'Stacks that no record of this controller speaks of.',
    }),
    poison: Type.Array(Type.Object({ name: text(), code: text(), why: text() }), { description: "Records that can't be read." }),
  },
  'What stands on a Swarm beside what is declared.',
)

const Note = Type.Object({
  code: oneOf(['rolled-back', 'declared-but-unclaimed', 'claimed-twice', 'refused', 'failed', 'warning', 'doubt']),
  text: text(),
})
const named = Type.Object({ kind: oneOf(kinds), name: text() })
export const Release = component(
  'Release',
  {
    release: text(),
    wave: whole(),
    uid: textOrNull(),
    revision: wholeOrNull({ description: 'The current one; null: none was committed.' }),
    sync: oneOf(syncs),
    health: oneOf(healths),
    drift: oneOf(drifts),
    actions: Type.Unsafe<Partial<Record<(typeof planActions)[number], number>>>({
      type: 'object',
      additionalProperties: { type: 'integer' },
      description: 'How many objects of each action.',
    }),
    orphaned: Type.Array(named, { description: 'Ours, and not declared any more: candidates, which are not touched.' }),
    notes: Type.Array(Note),
  },
  'A release of an application, as the newest pass saw it.',
)

const request = {
  id: text(),
  by: text(),
  at: time(),
  approve: textOrNull({ description: 'The hash of the plan that was approved; null: whatever the plan is.' }),
}
export const SyncRequest = component('SyncRequest', request, 'A sync that somebody asked for, and that has not ended.')
export const EndedSyncRequest = component(
  'EndedSyncRequest',
  { ...request, endedAt: time(), outcome: oneOf(['applied', 'unchanged', 'changed', 'refused', 'failed']), text: text() },
  'A sync that somebody asked for, and what became of it.',
)

const policy = Type.Object({
  automated: flag(),
  intervalSeconds: Type.Number(),
  wait: flag(),
  timeoutSeconds: Type.Number(),
  historyMax: whole(),
  prune: flag(),
  pruneVolumes: flag(),
  pruneResources: flag(),
  pruneFirst: flag(),
})
export const Application = component(
  'Application',
  {
    name: text(),
    state: oneOf(['waiting', 'active', 'draining']),
    swarm: text(),
    clusterId: textOrNull(),
    source: Type.Object({ repoURL: text(), revision: text(), releaseFile: text() }),
    policy,
    commit: textOrNull({ description: 'That the newest pass read.' }),
    sync: oneOf(syncs, { description: 'What git says beside what is on record on the Swarm.' }),
    health: oneOf(healths),
    drift: oneOf(drifts, { description: 'What is on the Swarm beside what was deployed there last.' }),
    waitsForPerson: flag({ description: 'There is something to write, and the policy leaves it to a person.' }),
    error: textOrNull({ description: 'Of the newest pass; null: it came to its end.' }),
    faults: faults(),
    failures: whole({ description: 'Passes that failed one after the other.' }),
    releases: Type.Array(ref(Release)),
    declared: listOrNull(text()),
    planHash: textOrNull(),
    plannedAt: timeOrNull(),
    syncedAt: timeOrNull(),
    dueAt: timeOrNull(),
    request: orNull(ref(SyncRequest)),
    ended: orNull(ref(EndedSyncRequest)),
    updatedAt: time(),
  },
  'An application of the app set, and where it stands.',
)

const pruneHold = Type.Object({
  application: text(),
  reason: oneOf(holdReasons),
  clusterId: textOrNull({ description: 'Where it holds; null: everywhere, because it is not known which Swarm it means.' }),
  why: text(),
})

export const PruneStatus = component(
  'PruneStatus',
  {
    controllerId: text(),
    holder: textOrNull({ description: 'The process that works; null: none does now.' }),
    holderUntil: timeOrNull(),
    appSet: ref(AppSet),
    swarms: Type.Array(ref(SwarmPlace)),
    leftovers: Type.Array(ref(Leftovers)),
    pruneHeldBy: Type.Array(pruneHold, {
      description: 'Who may be about to declare what is left over: nothing of it is judged there meanwhile.',
    }),
    sweeps: Type.Array(pruneSweep, { description: 'What prune would do and does, by the newest sweep of each Swarm.' }),
    applications: Type.Array(ref(Application)),
    updatedAt: timeOrNull(),
  },
  'All applications of this installation, and the Swarms that they go to.',
)

const PlanEntry = Type.Object({
  kind: oneOf(kinds),
  name: text(),
  action: oneOf(planActions),
  changes: Type.Array(Type.Object({ field: text(), from: textOrNull(), to: textOrNull() }), {
    description: 'Values that look like secrets are masked.',
  }),
  why: textOrNull(),
})
export const ReleasePlan = component(
  'ReleasePlan',
  {
    release: text(),
    wave: whole(),
    uid: textOrNull(),
    action: oneOf(['unchanged', 'install', 'upgrade', 'refused', 'unknown']),
    entries: Type.Array(PlanEntry),
    missing: Type.Array(named, { description: 'External ones that are not there.' }),
    unknown: Type.Array(Type.Object({ kind: oneOf(kinds), why: text() })),
    notes: Type.Array(Note),
    text: text(),
  },
  'What an apply would do to one release.',
)
export const ApplicationPlan = component(
  'ApplicationPlan',
  {
    application: text(),
    swarm: text(),
    clusterId: text(),
    commit: text(),
    hash: text({ description: 'SHA-256: names exactly this plan, on this Swarm as it is.' }),
    madeAt: time(),
    releases: Type.Array(ref(ReleasePlan), { description: 'In the order in which they would be applied.' }),
    orphaned: Type.Array(text(), { description: 'Releases of this application that the file names no more: not touched.' }),
    changes: flag({ description: 'Whether an apply would write anything.' }),
    refused: Type.Array(text(), { description: 'Not empty: an apply would be refused, and why.' }),
    text: text(),
  },
  'What an apply would do, if it was begun now.',
)
export const PlanAnswer = Type.Union([
  Type.Object({ kind: Type.Literal('prune'), sweep: pruneSweep }),
  Type.Object({ kind: Type.Literal('plan'), plan: ref(ApplicationPlan) }),
  Type.Object({ kind: Type.Literal('failed'), application: text(), error: text(), faults: faults() }),
])
export const Diff = component(
  'ApplicationDiff',
  {
    application: text(),
    planned: flag({ description: 'false: no plan was ever made, so nothing is known, and `releases` is null.' }),
    plannedAt: timeOrNull(),
    commit: textOrNull(),
    hash: textOrNull(),
    releases: listOrNull(ref(ReleasePlan)),
    text: textOrNull(),
  },
  'The plan of the newest pass.',
)
const Revision = Type.Object({
  release: text(),
  uid: text(),
  number: whole(),
  state: oneOf(['intent', 'committed']),
  current: flag(),
  owner: text(),
  createdAt: time(),
  commit: textOrNull(),
})
export const History = component(
  'ApplicationHistory',
  {
    application: text(),
    clusterId: text(),
    revisions: Type.Array(Revision, { description: 'By release, newest first.' }),
    doubts: Type.Array(text(), { description: 'Why something of it may be missing.' }),
  },
  'The revisions of an application, from the records on its Swarm.',
)

export const applied = answer('It is asked for; poll the application until `ended` has its id.', {
  request: ref(SyncRequest),
  coalesced: flag({ description: 'The same was asked for already, and waits.' }),
})
export const reclaimed = answer('From its next look on, within seconds, this installation writes there.', {
  swarm: text(),
  clusterId: text(),
  epoch: whole(),
})
export const adopted = answer('Which releases are this controller’s now, and which are not, and why.', {
  swarm: text(),
  clusterId: text(),
  moved: Type.Array(text()),
  left: Type.Array(Type.Object({ release: text(), why: text() })),
})

export const claimed = answer('The revisions that carry their stamp again. The next look finds them.', {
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
