/** Finds the refs that no longer need approval, because each resource in their findings is verified as deleted, or in use again. */
import { eachBounded } from '../../lib/bounded.ts'
import { membersOf } from '../../model/findings/evidence.ts'
import { identitiesOf } from '../../model/removal/record.ts'
import { rowsIn } from '../../store/bulk.ts'
import type { FindingRow } from '../../store/findings.ts'
import type { Session } from '../../store/store.ts'
import type { EngineContext } from '../context.ts'
import type { Rechecks } from '../reports/member-snapshot.ts'
import { loadWait, planPlace } from './approval-wait.ts'
import type { Classified } from './classify.ts'
import type { SweepWork } from './load.ts'
import { atOnce, isInUse, keyOf, type Member, mostReads, readOne, recordsOf } from './recheck-findings.ts'

interface Swept {
  scope: string
  classified: readonly Classified[]
  rechecks: Rechecks
}

const identifiedMembers = (row: FindingRow): Member[] => membersOf(row).filter((one): one is Member => one.immutableId !== undefined)

/** The keys of the members whose end neither this sweep's rechecks, nor a finished removal, nor a new use shows. */
const unprovedMembers = async (session: Session, work: SweepWork, swept: Swept, findings: FindingRow[]): Promise<Set<string>> => {
  const members = findings.filter(({ id }) => swept.rechecks.get(id) !== null).flatMap(identifiedMembers)
  const attemptIds = findings.flatMap((row) => row.attempt_id ?? [])
  const removals = await rowsIn(session, 'removals', 'attempt_id', attemptIds)
  const deleted = new Set(removals.flatMap((row) => (row.state === 'gone' ? identitiesOf(row).map(keyOf) : [])))
  const records = await recordsOf(session, work.backend.project, swept.scope, members)
  return new Set(members.filter((one) => !deleted.has(keyOf(one)) && !isInUse(one, records, work.provider.ownerKind)).map(keyOf))
}

/** A listing that lacks a member proves nothing, and nor does a finding that a person resolved. Writes nothing. */
export const findEndedWaits = async (context: EngineContext, work: SweepWork, swept: Swept, signal: AbortSignal): Promise<string[]> => {
  const { scope, classified, rechecks } = swept
  const { candidates, unproved } = await context.store.read(async (session) => {
    const wait = await loadWait(session, planPlace(work.backend, scope), work.limits)
    const listed = new Set(classified.flatMap(({ group, verdict }) => (verdict.kind === 'tracked' ? [] : [group.ref])))
    const unlisted = [...new Set([...wait.keys, ...(wait.bound ?? [])])].filter((ref) => !listed.has(ref))
    const findings = (await rowsIn(session, 'findings', 'ref', unlisted)).filter(
      (row) => row.scope === scope && (row.code === 'orphan' || row.code === 'protected'),
    )
    const staysOpen = new Set<string | null>(
      findings.flatMap((row) => (row.state === 'open' && rechecks.get(row.id) !== null ? [row.ref] : [])),
    )
    const closed = findings.filter((row) => !staysOpen.has(row.ref))
    const byRef = Map.groupBy(closed, (row): string | null => row.ref)
    return {
      // Without a stored finding, a ref's resources are unknown, so it keeps waiting.
      candidates: unlisted.filter((ref) => byRef.has(ref)).map((ref) => ({ ref, findings: byRef.get(ref) ?? [] })),
      unproved: await unprovedMembers(session, work, swept, closed),
    }
  })
  let reads = 0
  const ended = await eachBounded(candidates, atOnce, async ({ ref, findings }) => {
    const members = new Map(findings.flatMap(identifiedMembers).map((one) => [keyOf(one), one]))
    const own = { ref, installation: context.installation.installation_id }
    for (const [key, member] of members) {
      if (!unproved.has(key)) continue
      reads += 1
      if (reads > mostReads || (await readOne(work, scope, own, member, signal)) !== null) return []
    }
    return [ref]
  })
  return ended.flat()
}
