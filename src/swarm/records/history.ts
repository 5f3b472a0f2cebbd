/** Trims excess revisions, oldest first, each only after its claims are stored elsewhere. */
import { foldInto } from '../model/claims.ts'
import { currentOf, excessRevisions } from '../model/history.ts'
import { recordName } from '../../model/swarm/record-names.ts'
import type { ClaimsBody } from '../model/records.ts'
import { RecordTooLargeError, encode } from './envelope.ts'
import { foldedLabels } from './labels.ts'
import type { FoldedRecord, ReleaseRecords, RevisionRecord } from './read.ts'
import { type RecordsContext, type Write, createRecord, ownKey, refused, relabelRecord, removeRecord } from './write.ts'

/** Stores a revision's claims in `leasehold.claims.<uid>` and reads them back, before the revision is deleted. */
const foldRevision = async (
  context: RecordsContext,
  records: Pick<ReleaseRecords, 'uid' | 'release' | 'folded'>,
  revision: RevisionRecord,
): Promise<Write<FoldedRecord>> => {
  const claims = foldInto(records.folded?.claims ?? [], { ...revision.body, objects: revision.objects })
  return writeFolded(context, records, claims)
}

/** Writes the folded claims unchanged, signed by this controller. */
export const writeFolded = async (
  context: RecordsContext,
  { uid, release, folded }: Pick<ReleaseRecords, 'uid' | 'release' | 'folded'>,
  claims: FoldedRecord['claims'],
): Promise<Write<FoldedRecord>> => {
  const body: ClaimsBody = folded?.body ?? { uid, clusterId: context.clusterId, release }
  const name = recordName.claims(uid)
  try {
    const labels = foldedLabels(body, claims, context.signer)
    const written =
      folded === null
        ? await createRecord(context, { name, labels, base64: encode('claims', body, context.signer).base64 })
        : await relabelRecord(context, folded, labels)
    if (written.kind !== 'done') return written
    const { id, version, spec } = written.value
    return { kind: 'done', value: { configId: id, name, version: version ?? 0, data: spec.Data ?? '', body, claims, key: ownKey(context) } }
  } catch (error) {
    // Too many claims to fold, so the revision stays as their proof.
    if (error instanceof RecordTooLargeError) return refused(error.message)
    throw error
  }
}

/**
 * @param historyMax how many revisions to keep; 0 keeps all
 * @returns the numbers of the deleted revisions, or the first failure, even if some were deleted before it
 */
export const trimHistory = async (context: RecordsContext, records: ReleaseRecords, historyMax: number): Promise<Write<number[]>> => {
  const gone: number[] = []
  let { folded } = records
  // The head must point to the current revision before older ones are deleted.
  if (records.head === null || currentOf(records.revisions)?.number !== records.head.state.revision) return { kind: 'done', value: gone }
  // An unreadable record may concern any claim. Unstamped or foreign revisions must not be folded into the proof of ownership.
  if (records.doubts.some(({ code }) => code === 'unreadable-record' || code === 'unstamped' || code === 'foreign-key'))
    return { kind: 'done', value: gone }
  for (const revision of excessRevisions(records.revisions, historyMax)) {
    const kept = await foldRevision(context, { ...records, folded }, revision)
    if (kept.kind !== 'done') return kept
    folded = kept.value
    const removed = await removeRecord(context, revision)
    if (removed.kind !== 'done') return removed
    gone.push(revision.number)
  }
  return { kind: 'done', value: gone }
}
