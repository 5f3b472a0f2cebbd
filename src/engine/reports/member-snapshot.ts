/** The snapshot of a listed resource that a finding keeps as evidence. */
import { redact } from '../../lib/redact.ts'
import type { ObservedResource } from '../../model/sweep/observed-resource.ts'
import { completeCell, type Inventory } from '../../model/sweep/inventory.ts'
import { maskedValue } from '../../model/reports/filter.ts'
import { membersOf, type FindingMember, type MemberSnapshot } from '../../model/findings/evidence.ts'
import type { FindingRow } from '../../store/findings.ts'

/** The finding's members that this inventory could not have shown. A failed page must not shrink a group (I5). */
export const uncoveredMembers = (
  inventory: Inventory,
  row: Pick<FindingRow, 'evidence'>,
  listed: readonly MemberSnapshot[],
): FindingMember[] =>
  membersOf(row).filter(
    ({ location, kind = '', nativeId }) =>
      completeCell(inventory, location, kind) === null && !listed.some((one) => one.kind === kind && one.nativeId === nativeId),
  )

const redactedLabels = (labels: Readonly<Record<string, string>>): Record<string, string> =>
  Object.fromEntries(
    Object.entries(labels).map(([key, value]) => [key, redact(`${key}=${value}`) === `${key}=${value}` ? value : maskedValue]),
  )

export const memberSnapshot = (seen: ObservedResource): MemberSnapshot & ObservedResource['resource'] => ({
  ...seen.resource,
  name: seen.name,
  state: seen.providerState,
  createdAt: seen.createdAt,
  fixedAttemptToken: seen.fixedAttemptToken,
  tags: { installation: seen.tags.installation, attempt: seen.tags.attempt },
  attachedTo: [...seen.attachedTo],
  labels: seen.labels === null ? null : redactedLabels(seen.labels),
})

/** Why a finding stays open. `hidden`: the listing should have shown the resource as managed. */
export interface Recheck {
  why: string
  hidden: boolean
  /** The members that remain in the finding for this reason. */
  members: readonly FindingMember[]
}

/** By finding id. Null: every member is listed or gone. A missing entry was not checked. */
export type Rechecks = ReadonlyMap<string, Recheck | null>
