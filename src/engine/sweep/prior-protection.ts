/**
 * What protected a group when an earlier sweep told of it, and can't be listed now, may protect it still (leases R68): other kinds are judged without it (orphans
 * R102), but what is known to protect is not unknown. The same holds of a member whose labels were read then and that shows not one now (case I2).
 */
import type { SeenResource } from '../../model/sweep/seen.ts'
import type { Inventory } from '../../model/sweep/inventory.ts'
import { isBare } from '../../model/sweep/tag-shape.ts'
import { conclude, fact, type Verdict } from '../../model/sweep/verdict-case.ts'
import type { FindingRow } from '../../store/findings.ts'
import type { EngineContext } from '../context.ts'
import { openOf } from './findings.ts'
import type { Judged } from './classify.ts'
import type { SweepWork } from './load.ts'
import { membersOf, shownMember, unshown, type ShownMember } from '../member-snapshot.ts'

const reasonTold = (row: FindingRow): string | undefined => (JSON.parse(row.evidence) as { verdict?: { reason?: string } }).verdict?.reason

/** Told once, it stays so until a label is read again: the finding keeps what was seen last, and that is no label. */
const labelsLost = (row: FindingRow, { group }: Judged, { facts }: Verdict): Verdict | null => {
  const told = membersOf(row)
  const hadLabels = ({ kind, nativeId }: SeenResource['resource']): boolean =>
    reasonTold(row) === 'protected.labels-unreadable' ||
    told.some((one) => one.kind === kind && one.nativeId === nativeId && one.labels !== undefined && !isBare(one.labels))
  const lost = group.members.find(({ labels, resource }) => isBare(labels) && hadLabels(resource))
  if (lost === undefined) return null
  const { kind, nativeId } = lost.resource
  return conclude('protected.labels-unreadable', [
    ...facts.slice(0, 1),
    fact('listing', row.last_seen_at, `${row.message} (finding ${row.id})`),
    fact('listing', row.last_seen_at, `${kind} ${nativeId} had labels before and has none now`),
  ])
}

const whyStill = (inventory: Inventory, row: FindingRow, listed: readonly ShownMember[], { facts }: Verdict): Verdict | null => {
  const hidden = unshown(inventory, row, listed)
  if (hidden.length === 0) return null
  const names = hidden.map(({ kind = '', nativeId = '', location = '' }) => `${kind} ${nativeId} in ${location}`)
  return conclude('protected.member-not-listed', [
    ...facts.slice(0, 1),
    fact('listing', row.last_seen_at, `${row.message} (finding ${row.id})`),
    fact('coverage', inventory.startedAt, `can't be listed now: ${names.join(', ')}`),
  ])
}

export const rememberProtection = async (
  context: EngineContext,
  work: SweepWork,
  scope: string,
  inventory: Inventory,
  judged: Judged[],
): Promise<Judged[]> => {
  if (judged.every(({ verdict }) => verdict.kind !== 'orphan')) return judged
  const told = (await context.store.read((session) => openOf(session, work, scope))).filter((row) => row.code === 'protected')
  if (told.length === 0) return judged
  return judged.map((one) => {
    const { verdict, target, group } = one
    if (verdict.kind !== 'orphan') return one
    const listed = group.members.map(shownMember)
    const attempt = verdict.proofs[0]?.attemptId
    for (const row of told) {
      if (row.target_id !== target && row.attempt_id !== attempt) continue
      const still = labelsLost(row, one, verdict) ?? whyStill(inventory, row, listed, verdict)
      if (still !== null) return { ...one, verdict: still }
    }
    return one
  })
}
