/** Explains the resources that remain after their machine is gone. */
import type { Blocker } from '../../model/explain/forecast.ts'
import { enableDeletion, step } from '../../model/explain/next-step.ts'
import { afterQuarantine, undecided } from '../../model/explain/sweep-outlook.ts'
import type { FindingRow } from '../../store/findings.ts'
import { goneOf, identitiesOf } from '../../model/removal/record.ts'
import { readEvidenceOf, membersOf, type MemberSnapshot } from '../../model/findings/evidence.ts'
import { keyOfAttempt, type Owner } from './owner.ts'
import { providerNameOf, type Scene } from './scene.ts'
import { node, type Conclusion, type Explained } from './types.ts'
import { deletesOrphans } from '../../model/settings/sweep.ts'

const nameOf = ({ kind, nativeId }: Partial<Pick<MemberSnapshot, 'kind' | 'nativeId'>>): string => `${kind} ${nativeId}`

/** Whether the finding includes the resource that an attempt recorded, and not only its companions. */
export const showsRecorded = (finding: FindingRow, owner: Owner): boolean => {
  const members = membersOf(finding)
  return owner.attempts.some(
    (attempt) =>
      keyOfAttempt(providerNameOf(owner), attempt) === finding.target_id ||
      members.some((one) => one.nativeId === attempt.native_id && one.location === attempt.location),
  )
}

interface ProofBody {
  absent?: { kind?: string; nativeId?: string }
  proof?: string
}

/** Quotes the newest verification record. */
const proofText = (owner: Owner): string => {
  const record = owner.audit.findLast((one) => one.kind === 'proof')
  const { absent, proof } = record ? (JSON.parse(record.body) as ProofBody) : {}
  return proof === undefined ? '' : ` ${absent?.kind ?? 'resource'} ${absent?.nativeId ?? ''}: ${proof}.`
}

/** @param left the explanation of `finding`, one of the leftovers that a sweep found */
export const withLeftovers = (gone: Conclusion, owner: Owner, finding: FindingRow, leftover: Explained): Conclusion => {
  const names = owner.findings
    .filter((row) => row.code === 'orphan' || row.code === 'protected')
    .flatMap(membersOf)
    .map(nameOf)
  return {
    ...gone,
    text: `The machine is gone.${proofText(owner)} A resource created with it remains: ${finding.target_id} (${leftover.verdict}).`,
    heldBack: leftover.heldBack.map((one) => ({ ...one, what: `leftover resource: ${one.what}` })),
    outlook: {
      ...leftover.outlook,
      remaining: names.length > 0 ? names : [finding.target_id],
      next: [...(leftover.outlook?.next ?? []), step(`explain ${finding.target_id}`, 'check the leftover resource')],
    },
  }
}

/** Adds the leftovers that an open `missing` finding names, except those whose deletion has been verified since. */
export const withUnswept = (gone: Conclusion, scene: Scene, stops: readonly Blocker[]): Conclusion => {
  const { owner, mode } = scene
  const finding = owner.findings.find((row) => row.code === 'missing')
  if (!finding) return gone
  const evidence = readEvidenceOf('missing', finding)
  const deleted = new Set(owner.removals.flatMap((row) => (row.state === 'gone' ? identitiesOf(row) : goneOf(row))).map(nameOf))
  const remaining = (names: readonly string[] = []): string[] => names.filter((name) => !deleted.has(name))
  const [tagged, untagged] = [remaining(evidence.left), remaining(evidence.untagged)]
  const resolve = step(`findings resolve ${finding.id} --reason TEXT`, 'after deleting the resources manually at the provider')
  const base = { ...gone, text: `${finding.message}.` }
  if (evidence.left === undefined && owner.removals.length === 0)
    return {
      ...base,
      outlook: { ...undecided(scene), remaining: ['any resource that was created with it'], next: [step('sweep', 'look for them')] },
    }
  if (tagged.length + untagged.length === 0) return gone
  const bySweep = deletesOrphans(mode) ? step('sweep', 'sweep now') : enableDeletion
  return {
    ...base,
    heldBack: stops,
    outlook: {
      ...(tagged.length === 0 ? { standing: 'needs-review' } : { causes: [afterQuarantine(scene, 'quarantine-ends')] }),
      blocks: stops,
      remaining: [...tagged, ...untagged],
      stays: untagged,
      notes: untagged.length === 0 ? [] : ['Sweeps never delete untagged resources.'],
      next: tagged.length === 0 ? [resolve] : [bySweep, resolve],
    },
  }
}

/** Names the other machines that the lease's creates left. No forecast of its own box covers them. */
export const withDuplicates = (own: Conclusion, scene: Scene, targets: readonly string[]): Conclusion => {
  if (targets.length === 0 || !own.outlook) return own
  const checks = targets.map((target) => step(`explain ${target}`, 'check that machine'))
  const isOver = own.outlook.standing === 'deleted' || own.outlook.standing === 'never-created'
  const outlook = isOver
    ? { ...undecided(scene), remaining: targets, next: checks }
    : { ...own.outlook, next: [...own.outlook.next, ...checks] }
  return { ...own, outlook: { ...outlook, duplicates: targets } }
}

export const leftoverNode = (finding: FindingRow, leftover: Explained) =>
  node('finding', finding.last_seen_at, `Leftover resource: ${finding.target_id} (${finding.target_name})`, [leftover.tree])
