/**
 * Keeps a group protected if the member that protected it in an earlier sweep cannot be listed now. A denied kind does not normally block
 * other kinds, but a known protection must not be forgotten. The same applies to a member that had labels before and shows none now.
 */
import type { ObservedResource } from '../../model/sweep/observed-resource.ts'
import type { Inventory } from '../../model/sweep/inventory.ts'
import { isBare } from '../../model/sweep/tag-shape.ts'
import { conclude, fact, type Verdict } from '../../model/sweep/verdict-case.ts'
import type { FindingRow } from '../../store/findings.ts'
import type { ScopeId } from '../../model/ids.ts'
import { readEvidence, membersOf, type MemberSnapshot } from '../../model/findings/evidence.ts'
import type { Session } from '../../store/store.ts'
import type { EngineContext } from '../context.ts'
import { openFindingsOf } from './findings.ts'
import type { Classified } from './classify.ts'
import type { SweepWork } from './load.ts'
import { memberSnapshot, uncoveredMembers } from '../reports/member-snapshot.ts'

const storedReason = (row: FindingRow): string | undefined => readEvidence(row).verdict?.reason

/** The protection lasts until a label is read again, because the finding itself now records the member without labels. */
const labelsLost = (row: FindingRow, { group }: Classified, { facts }: Verdict): Verdict | null => {
  const previous = membersOf(row)
  const hadLabels = ({ kind, nativeId }: ObservedResource['resource']): boolean =>
    storedReason(row) === 'protected.labels-unreadable' ||
    previous.some((one) => one.kind === kind && one.nativeId === nativeId && one.labels !== undefined && !isBare(one.labels))
  const lost = group.members.find(({ labels, resource }) => isBare(labels) && hadLabels(resource))
  if (lost === undefined) return null
  const { kind, nativeId } = lost.resource
  return conclude('protected.labels-unreadable', [
    ...facts.slice(0, 1),
    fact('listing', row.last_seen_at, `${row.message} (finding ${row.id})`),
    fact('listing', row.last_seen_at, `${kind} ${nativeId} had labels before and has none now`),
  ])
}

const unlistedProtection = (
  inventory: Inventory,
  row: FindingRow,
  listed: readonly MemberSnapshot[],
  { facts }: Verdict,
): Verdict | null => {
  const hidden = uncoveredMembers(inventory, row, listed)
  if (hidden.length === 0) return null
  const names = hidden.map(({ kind = '', nativeId, location }) => `${kind} ${nativeId} in ${location}`)
  return conclude('protected.member-not-listed', [
    ...facts.slice(0, 1),
    fact('listing', row.last_seen_at, `${row.message} (finding ${row.id})`),
    fact('coverage', inventory.startedAt, `can't be listed now: ${names.join(', ')}`),
  ])
}

/** Resolving a finding does not lift its protection, so it counts until a sweep opens another one for that resource. */
const protectedFindings = async (session: Session, work: SweepWork, scope: string): Promise<FindingRow[]> => {
  const open = await openFindingsOf(session, work, scope)
  const resolved = await session.db
    .selectFrom('findings')
    .selectAll()
    .where('project', '=', work.backend.project)
    .where('scope', '=', scope as ScopeId)
    .where('state', '=', 'resolved')
    .where('code', '=', 'protected')
    .where('reviewed_by', 'is not', null)
    .execute()
  const reopened = new Set(open.map((row) => row.target_id))
  return [...open.filter((row) => row.code === 'protected'), ...resolved.filter((row) => !reopened.has(row.target_id))]
}

export const rememberProtection = async (
  context: EngineContext,
  work: SweepWork,
  scope: string,
  inventory: Inventory,
  classified: Classified[],
): Promise<Classified[]> => {
  if (classified.every(({ verdict }) => verdict.kind !== 'orphan')) return classified
  const previous = await context.store.read((session) => protectedFindings(session, work, scope))
  if (previous.length === 0) return classified
  return classified.map((one) => {
    const { verdict, target, group } = one
    if (verdict.kind !== 'orphan') return one
    const listed = group.members.map(memberSnapshot)
    const attempt = verdict.proofs[0]?.attemptId
    for (const row of previous) {
      if (row.target_id !== target && row.attempt_id !== attempt) continue
      const still = labelsLost(row, one, verdict) ?? unlistedProtection(inventory, row, listed, verdict)
      if (still !== null) return { ...one, verdict: still, unlisted: uncoveredMembers(inventory, row, listed) }
    }
    return one
  })
}
