/** Removal plans and their approval. */
import { Type } from 'typebox'
import { mostApprovable } from '../../model/sweep/limits.ts'
import { planStates } from '../../model/sweep/plans.ts'
import { backstopNote } from './forecast.ts'
import {
  closed,
  component,
  described,
  flag,
  limit,
  may,
  oneOf,
  ref,
  shownStatus,
  text,
  textOrNull,
  time,
  timeOrNull,
  whole,
} from './kinds.ts'

export const planBody = closed({
  backend: may(textOrNull({ minLength: 1, maxLength: 100, description: 'Missing or null: all backends of the project.' })),
  project: may(textOrNull({ minLength: 1, maxLength: 100, description: "Missing or null: the token's project, otherwise `default`." })),
})
export const planQuery = closed({
  project: may(text({ minLength: 1, description: 'Filter by project.' })),
  backend: may(text({ minLength: 1, description: 'Filter by backend.' })),
  state: may(oneOf(planStates, { description: 'Filter by state.' })),
  open: may(flag({ description: 'Only plans that wait, are approved, or have an unfinished deletion.' })),
  limit: limit(),
})
export const planId = closed({ id: text({ minLength: 1, description: 'The plan id, or at least the first 12 characters of its hash.' }) })
const reason = text({ minLength: 1, maxLength: 500, description: 'The reason, recorded in the audit log.' })
export const cancelBody = closed({ reason })
export const approveBody = closed({
  reason,
  only: may(
    Type.Array(text({ minLength: 1 }), {
      minItems: 1,
      maxItems: mostApprovable,
      description: 'Approve only these targets, as a new plan. The others then need approval in every mode. Not for the plan of a Swarm.',
    }),
  ),
})

export const PlannedRemoval = component(
  'PlannedRemoval',
  {
    target: text({ description: '`provider/location/native-id` of the group’s primary resource.' }),
    provider: text(),
    kind: text(),
    rule: text({ description: 'The reason code of the verdict.' }),
    fingerprint: text(),
    members: may(
      Type.Array(Type.Object({ kind: text(), nativeID: text(), state: text() }), { description: '`states` as values, the leader first.' }),
    ),
    restarted: may(Type.Literal(true, { description: 'Its machine was started after it was seen stopped.' })),
    states: may(
      text({
        description:
          'The provider state of each member at planning time. A member that stops or starts before the removal begins drops the target from the plan.',
      }),
    ),
    name: text(),
    ref: text(),
    findingID: textOrNull(),
    firstSeenAt: time(),
    lastSeenAt: time(),
    timesSeen: whole(),
    why: may(text({ description: 'Why it may be deleted; missing in plans of older versions.' })),
    proof: Type.Array(text(), { description: 'The evidence for the verdict.' }),
    status: may(described(shownStatus, 'What blocks its deletion, or the outcome. Older versions omit it.')),
    backstop: may(backstopNote),
    lastCancelled: may(text({ description: 'Who last cancelled a plan with this orphan, when and why. For display only.' })),
  },
  'One resource group that the plan deletes. The group is dropped from the plan if it changes before its removal starts.',
)

export const Plan = component(
  'Plan',
  {
    id: text({ description: '`pl_` followed by the SHA-256 of the plan’s targets.' }),
    project: text(),
    backend: text(),
    provider: text(),
    scope: text(),
    state: oneOf(planStates),
    status: may(described(shownStatus, 'The summary of its removals. Older versions omit it.')),
    why: textOrNull({ description: 'The limit that the plan exceeds; null: the plan was requested manually.' }),
    removals: Type.Array(ref(PlannedRemoval)),
    pending: Type.Array(text(), { description: 'Targets that have not been started or dropped yet.' }),
    dropped: Type.Array(text(), {
      description: 'Targets that changed, were blocked by a hold or were cancelled before their removal started.',
    }),
    heldNow: may(
      Type.Array(text(), {
        description: 'Only when one waiting plan is read: the targets that a hold covers now, which an approval does not delete.',
      }),
    ),
    held: Type.Array(Type.Object({ target: text(), by: text() }), {
      description: 'The dropped targets that a hold blocked, each with its hold.',
    }),
    warning: may(
      text({
        description:
          'For a newly approved plan, what currently blocks its removals. For an outdated one, the plan that replaces it. For one that waits, why an approval would be refused.',
      }),
    ),
    successorID: may(text({ description: 'For an outdated plan, the one that waits now.' })),
    lastCancelled: may(text({ description: 'For a plan that waits again: who cancelled it last, when and why. For display only.' })),
    oursInScope: whole({ description: 'The number of managed resource groups in the account at planning time.' }),
    madeBy: text(),
    madeByName: may(text({ description: 'Set if a person with single sign-on created it.' })),
    madeAt: time(),
    seenAt: time(),
    approvedBy: textOrNull(),
    approvedAt: timeOrNull(),
    approvalReason: textOrNull(),
    settledAt: timeOrNull(),
  },
  'An exact list of resources to delete. Deletion starts after approval.',
)

export const planComponents = [PlannedRemoval, Plan]
