/** A resource as a listing showed it, as a finding keeps it for whoever asks why. */
import { redact } from '../lib/redact.ts'
import type { SeenResource } from '../model/sweep/seen.ts'
import { completeCell, type Inventory } from '../model/sweep/inventory.ts'
import { maskedValue } from '../model/report-filter.ts'
import type { FindingRow } from '../store/findings.ts'

/** What an older version did not keep is missing. */
export interface MemberSnapshot {
  kind: string
  nativeId: string
  location: string
  immutableId?: string
  facts?: Record<string, string>
  name?: string
  state?: string
  createdAt?: number | null
  fixedAttemptToken?: string | null
  tags?: { installation: string | null; attempt: string | null }
  attachedTo?: readonly string[]
  /** Null: unreadable. */
  labels?: Readonly<Record<string, string>> | null
}

/** What a finding told of. */
export const membersOf = (row: Pick<FindingRow, 'evidence'>): Partial<MemberSnapshot>[] =>
  (JSON.parse(row.evidence) as { members?: Partial<MemberSnapshot>[] }).members ?? []

/** What was told of, and this inventory could not have shown: a page that failed makes no group smaller (I5). */
export const uncoveredMembers = (
  inventory: Inventory,
  row: Pick<FindingRow, 'evidence'>,
  listed: readonly MemberSnapshot[],
): Partial<MemberSnapshot>[] =>
  membersOf(row).filter(
    ({ location = '', kind = '', nativeId }) =>
      completeCell(inventory, location, kind) === null && !listed.some((one) => one.kind === kind && one.nativeId === nativeId),
  )

const redactedLabels = (labels: Readonly<Record<string, string>>): Record<string, string> =>
  Object.fromEntries(
    Object.entries(labels).map(([key, value]) => [key, redact(`${key}=${value}`) === `${key}=${value}` ? value : maskedValue]),
  )

export const memberSnapshot = (seen: SeenResource): MemberSnapshot & SeenResource['resource'] => ({
  ...seen.resource,
  name: seen.name,
  state: seen.providerState,
  createdAt: seen.createdAt,
  fixedAttemptToken: seen.fixedAttemptToken,
  tags: { installation: seen.tags.installation, attempt: seen.tags.attempt },
  attachedTo: [...seen.attachedTo],
  labels: seen.labels === null ? null : redactedLabels(seen.labels),
})

/** What stays told: why, and whether this listing should have shown it as ours. */
export interface Recheck {
  why: string
  hidden: boolean
  /** Those of it that stay told by that. */
  members: readonly Partial<MemberSnapshot>[]
}

/** By finding: null is over; of what is listed by its leader, that all of it is accounted for. What is not among them was not looked at. */
export type Rechecks = ReadonlyMap<string, Recheck | null>
