/** Test helper that deletes the Swarm records of a release. */
import type { ReleaseRecords } from '../../../src/swarm/records/read.ts'
import { type RecordsContext, type Write, refused, removeRecord } from '../../../src/swarm/records/write.ts'
import { moveHead } from '../../../src/swarm/records/release.ts'

/** Deletes the head last, so that an interrupted deletion can resume from it. */
export const removeRecords = async (context: RecordsContext, records: ReleaseRecords): Promise<Write<null>> => {
  if (records.head === null) return refused(`the release ${records.release} has no head`)
  if (records.doubts.length > 0) return refused(records.doubts.map((doubt) => doubt.why).join('; '))
  if (records.head.state.state !== 'removing') {
    const moved = await moveHead(context, records.head, { state: 'removing' })
    if (moved.kind !== 'done') return moved
  }
  const rest = [...records.revisions, ...(records.folded === null ? [] : [records.folded]), records.head]
  for (const record of rest) {
    const removed = await removeRecord(context, record)
    if (removed.kind !== 'done') return removed
  }
  return { kind: 'done', value: null }
}
