/** The progress of removals, and operator actions on them. */
import { Type } from 'typebox'
import { removalStates } from '../../model/removal/state.ts'
import {
  closed,
  component,
  flag,
  limit,
  may,
  oneOf,
  ownerName,
  ref,
  shownStatus,
  text,
  textOrNull,
  time,
  timeOrNull,
  whole,
} from './kinds.ts'

export const removalQuery = closed({
  project: may(text({ minLength: 1, description: 'Filter by project.' })),
  stuck: may(flag({ description: 'Return only removals that appear to need manual review.' })),
  limit: limit(),
})
export const removalId = closed({
  id: text({ minLength: 1, description: "The removal's id or, while it is unfinished, its lease's id or slug." }),
})
export const reason = () => text({ minLength: 1, maxLength: 500, description: 'The reason, recorded in the audit log.' })
export const acknowledgeBody = closed({
  fingerprint: text({
    minLength: 1,
    maxLength: 64,
    description: 'The fingerprint of the removal as reviewed, or at least its first 12 digits.',
  }),
  reason: reason(),
})
export const closeBody = closed({
  fingerprint: may(
    text({ minLength: 1, maxLength: 64, description: 'The fingerprint of the removal as reviewed; missing: its current state.' }),
  ),
  reason: reason(),
})

export const RemovalMember = component(
  'RemovalMember',
  {
    location: text(),
    kind: text(),
    nativeID: text(),
    immutableID: text(),
    state: oneOf(['left', 'gone', 'missing'], {
      description:
        'gone: deletion verified; missing: a lookup by id does not find it, and no action of this installation explains that; left: anything else.',
    }),
  },
  'One resource in a group being deleted.',
)

export const Removal = component(
  'Removal',
  {
    id: text(),
    state: oneOf(removalStates),
    status: may(shownStatus),
    version: whole(),
    project: text(),
    backend: text(),
    provider: text(),
    scope: text(),
    location: text(),
    name: text(),
    ref: text(),
    instanceID: text(),
    leaseID: textOrNull(),
    leaseSlug: may(text()),
    owner: textOrNull({ description: 'The owner of the lease.' }),
    ownerName: ownerName(),
    cause: text(),
    openedAt: time(),
    ageSeconds: whole(),
    failures: whole({ description: 'Consecutive failures.' }),
    reason: textOrNull({ description: 'The reason why the removal is blocked, or its last error.' }),
    retryAt: timeOrNull(),
    waitsUntil: timeOrNull({ description: "It waits for its account's rate limit until then." }),
    heldBy: textOrNull(),
    stuck: flag({
      description: 'It needs manual review, has failed three times in a row, or was accepted an hour ago and is not verified.',
    }),
    nextStep: text(),
    destroyedAt: may({ ...time(), description: 'When a backstop that nothing postpones destroys the machine and its disk.' }),
    members: Type.Array(ref(RemovalMember), { description: 'In deletion order; empty if none is bound yet.' }),
    fingerprint: text({
      description: 'Identifies exactly the state shown here. An operator passes it to acknowledge an absence or close the removal.',
    }),
    left: Type.Array(text(), { description: 'The resources whose deletion is not verified; empty if there are none or they are unknown.' }),
    leftSeenAt: timeOrNull({ description: 'When `left` was last read from the provider; null if it comes from the records.' }),
    missing: Type.Array(text(), { description: 'Resources that are missing without explanation.' }),
    closedAt: timeOrNull(),
    closedBy: textOrNull(),
    closedReason: textOrNull(),
  },
  'A durable operation that deletes the resources created by one attempt.',
)

export const removalComponents = [RemovalMember, Removal]
