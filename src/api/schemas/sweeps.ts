/** Sweeps and explanations: what is asked for, and what is answered. */
import { Type, type Static } from 'typebox'
import { findingCodes, type FindingCode } from '../../model/codes.ts'
import { blockKinds } from '../../model/explain/forecast.ts'
import type { ExplanationNodeView } from '../../model/wire/index.ts'
import { backstopNote, Forecast, steps } from './forecast.ts'
import {
  closed,
  flag,
  component,
  described,
  flagOrNull,
  limit,
  may,
  numbers,
  objectOrNull,
  oneOf,
  ref,
  shownStatus,
  text,
  textOrNull,
  time,
  timeOrNull,
  whole,
} from './kinds.ts'
import { sweepModes } from '../../model/settings/sweep.ts'

const project = (description: string) => may(text({ minLength: 1, description }))
const backend = may(text({ minLength: 1, description: 'Filter by backend.' }))

export const sweepBody = closed({
  backend: may(textOrNull({ minLength: 1, maxLength: 100, description: 'Missing or null: all backends of the project.' })),
  project: may(textOrNull({ minLength: 1, maxLength: 100, description: "Missing or null: the token's project, otherwise `default`." })),
  letPass: may(
    textOrNull({
      minLength: 1,
      maxLength: 500,
      description:
        'The reason for overriding this backend’s open `counts-implausible` finding. Applies only to this sweep and to exactly the counts in that finding.',
    }),
  ),
  dryRun: may(flagOrNull({ description: 'List, classify and plan without writing anything.' })),
})
export const sweepQuery = closed({ backend, project: project('Filter by project.'), limit: limit() })
export const sweepId = closed({ id: text({ minLength: 1, description: 'The id of a sweep.' }) })
export const explainQuery = closed({
  recordsOnly: may(flag({ description: 'Call no provider, which may miss a keep label.' })),
  afterLift: may(text({ minLength: 1, description: 'The id of a hold. Answer as if it had just been lifted; nothing changes.' })),
  afterStop: may(
    oneOf(['delete', 'as-leased'], {
      description: 'Answer as if this lease had just been released, with or without `delete`; nothing changes.',
    }),
  ),
})
export const explainKey = closed({
  key: text({
    minLength: 1,
    description: 'Any id, a slug, a ref, `provider/location/native-id` (URL-encoded), or a unique native id.',
  }),
})
export const findingFilters = {
  code: may(
    Type.Array(oneOf(Object.keys(findingCodes) as FindingCode[]), { description: 'Filter by these values, repeated or comma-separated.' }),
  ),
  backend,
}

export const SweepCell = component(
  'SweepCell',
  {
    location: text(),
    kind: text(),
    state: oneOf(['complete', 'partial', 'denied']),
    why: textOrNull({ description: 'The reason for a partial listing, or the missing permission.' }),
    pages: whole(),
    resources: whole(),
    cleanAt: timeOrNull({
      description: 'The time up to which the cell is verifiably covered; null if it never was. A denied cell keeps its earlier value.',
    }),
    pageChain: textOrNull({
      description: 'The hash of the last page: SHA-256 of the previous hash (initially empty) and each immutable id preceded by a newline.',
    }),
    probe: Type.Unsafe<'allowed' | 'denied' | null>({
      type: ['string', 'null'],
      enum: ['allowed', 'denied', null],
      description: 'The result of the permission probe run immediately before the listing.',
    }),
  },
  'One location and resource kind in a listing. Only complete cells count as evidence of absence.',
)

export const HeldBack = component(
  'HeldBack',
  {
    kind: Type.Optional(oneOf(blockKinds)),
    holdID: may(text()),
    what: text(),
    until: timeOrNull({ description: 'Null if the block does not expire.' }),
  },
  'A condition that blocks an action; `until` null: it does not expire.',
)

export const SweepOrphan = component(
  'SweepOrphan',
  {
    target: text({ description: "`provider/location/native-id` of the group's leader." }),
    name: text(),
    reason: text(),
    findingID: textOrNull(),
    removalID: textOrNull({ description: 'The removal, once one has started.' }),
    eligibleAt: timeOrNull(),
    heldBack: Type.Array(ref(HeldBack)),
    backstop: may(backstopNote),
  },
  'A resource whose ownership is verified by two independent facts and that is no longer needed.',
)

const plan = objectOrNull(
  {
    kind: oneOf(['begin', 'wait'], { description: 'begin: within the limits; wait: beyond them, so nothing starts.' }),
    id: textOrNull(),
    removals: Type.Array(text(), { description: 'The targets to delete, as `provider/location/native-id`.' }),
    waiting: whole({ description: 'How many more wait.' }),
    why: textOrNull(),
    whatToDo: textOrNull(),
    freesItself: may(flag({ description: 'It waits only for room in the daily limit.' })),
  },
  'The deletions planned within the limits; null: none. For a dry run in report mode: what delete mode would do.',
)

const untracked = Type.Object(
  {
    count: whole(),
    resources: Type.Array(
      Type.Object(
        {
          target: text({ description: "`provider/location/native-id` of the group's leader." }),
          kind: text(),
          name: text(),
          why: oneOf(['no-ref', 'unknown-ref', 'other-installation']),
          isDirect: Type.Optional(Type.Boolean({ description: 'Its labels say that it is a box of direct mode.' })),
          installation: textOrNull({ description: 'These two come from its labels, and are not verified.' }),
          owner: textOrNull(),
          expiredAt: timeOrNull({ description: 'The later of its expiry label and its newest backstop, if that has passed.' }),
        },
        { description: "A resource with Leasehold's labels that this database cannot claim." },
      ),
      { description: 'At most 100, the longest expired first.' },
    ),
    error: textOrNull({ description: 'Why resources without a ref may be missing.' }),
  },
  { description: 'Resources with Leasehold labels that this database cannot claim. They are never deleted.' },
)

export const Sweep = component(
  'Sweep',
  {
    id: textOrNull({ description: 'Null if no sweep has ended yet, or for a dry run, which is not stored.' }),
    project: text(),
    backend: text(),
    provider: textOrNull({ description: 'null: the backend is gone.' }),
    scope: textOrNull(),
    mode: oneOf(sweepModes),
    state: oneOf(['ended', 'pending', 'dry-run'], { description: '`pending`: requested and not finished yet.' }),
    reasons: Type.Array(text(), { description: 'What triggered the sweep.' }),
    startedAt: timeOrNull(),
    endedAt: timeOrNull(),
    outcome: Type.Unsafe<'clean' | 'unsettled' | 'failed' | null>({ enum: ['clean', 'unsettled', 'failed', null] }),
    why: Type.Array(text(), { description: 'The reasons why the sweep is not clean.' }),
    error: textOrNull(),
    guard: textOrNull({ description: '`passed`, or the reason why the inventory sanity check failed.' }),
    cells: Type.Array(ref(SweepCell), { description: 'The coverage matrix: absence is concluded from complete cells only.' }),
    counts: Type.Object({ listed: whole(), expected: whole(), seen: whole(), groups: whole(), oursInScope: whole() }),
    verdicts: described(numbers(), 'The number of groups for each reason code, without the plainly tracked ones.'),
    forReview: may(described(numbers(), 'Those among them that need review, without orphans. Reports of older versions omit it.')),
    plan,
    orphans: Type.Unsafe<Static<typeof SweepOrphan>[] | null>({
      description: 'Up to 200 open orphans; null for an earlier sweep.',
      type: ['array', 'null'],
      items: ref(SweepOrphan),
    }),
    untracked: may(untracked),
    status: may(described(shownStatus, 'The outcome, with what the sweep found. Older versions omit it.')),
    isFrozen: may(flag({ description: 'A freeze blocked its deletions.' })),
    found: may(
      Type.Array(Type.Object({ target: text(), name: text(), reason: text(), forecast: may(ref(Forecast)) }), {
        description: 'Only when one sweep is read: up to 200 groups that it reported, the first 25 with their forecast now.',
      }),
    ),
    savedPlanID: may(text({ description: 'The plan that it saved for approval, or whose approved deletions it started.' })),
  },
  'The report of one sweep of one backend.',
)

const Node = Type.Unsafe<ExplanationNodeView>({
  description: 'A fact with its source, its time and its supporting evidence as nested nodes.',
  type: 'object',
  required: ['fact', 'source', 'at', 'children'],
  properties: {
    fact: { type: 'string' },
    source: { type: 'string' },
    at: timeOrNull(),
    children: { type: 'array', items: { type: 'object', additionalProperties: true, required: ['fact', 'source', 'at', 'children'] } },
  },
})

export const Explanation = component(
  'Explanation',
  {
    key: text(),
    type: text({ description: 'The subject that the key identifies.' }),
    subject: text(),
    name: may(text({ description: 'The name under which findings list it.' })),
    project: textOrNull(),
    verdict: text(),
    reason: textOrNull({ description: "The reason code of a sweep's verdict." }),
    why: text({ description: 'The reason for the verdict, in words.' }),
    at: time({ description: "When this explanation was generated, by the database's clock." }),
    forecast: may(described(ref(Forecast), 'Missing for subjects that are never deleted, such as a sweep.')),
    next: may(described(steps, 'The next steps of a subject that has no forecast.')),
    files: may(text({ description: "What becomes of the box's files and its services' data, in words." })),
    tree: Node,
    heldBack: Type.Array(ref(HeldBack)),
    change: text({ description: 'The next steps as one text, for display only.' }),
  },
  'The explanation of a verdict or state.',
)

export const sweepComponents = [SweepCell, HeldBack, SweepOrphan, Sweep, Forecast, Explanation]
