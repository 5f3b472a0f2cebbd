/** Reads what a rehearsal's coordinator already knows about deletions that cannot succeed. */
import type { Client } from '../../../client/index.ts'
import { classOfRefusal, classOfVerdict, obstaclesOf, type Obstacle } from '../../../model/backend-test/failures.ts'
import { refusalOf } from '../../../model/removal/record.ts'
import { isOpenRemoval } from '../../../model/removal/state.ts'
import type { FindingView } from '../../../model/wire/index.ts'
import type { SweepView } from '../../../model/wire/sweeps.ts'
import { readEvidence } from '../../../model/findings/evidence.ts'
import { wakeRow } from '../../../store/due.ts'
import { unfinishedRemovals, type RemovalRow } from '../../../store/removals.ts'
import { poll } from '../wait.ts'
import type { Rehearsal } from './folder.ts'

/** An obstacle to the deletion of one lease's resources. */
export interface GroupObstacle extends Obstacle {
  ref: string
}

const retryMs = 30_000

/**
 * Has each refused removal retried, and returns those that were refused again. The coordinator itself would wait five minutes, during which
 * the record shows a refusal that may have ended.
 */
export const retryRefused = async ({ store }: Rehearsal, signal: AbortSignal): Promise<GroupObstacle[]> => {
  const readRefused = async (): Promise<RemovalRow[]> => {
    const rows = await store.read((session) => unfinishedRemovals(session, null))
    return rows.filter((row) => isOpenRemoval(row.state) && refusalOf(row) !== null)
  }
  for (const { id } of await readRefused()) await store.write((tx) => wakeRow(tx, 'removals', id))
  const wokenAt = await store.now()
  const wasRetried = (row: RemovalRow): boolean => row.lock_owner === null && (row.due_at ?? Infinity) > wokenAt
  const rows = await poll(readRefused, (all) => all.every(wasRetried), { limitMs: retryMs, pollMs: 200, signal })
  return rows.filter(wasRetried).map((row) => ({
    ref: row.ref,
    failure: classOfRefusal(refusalOf(row) ?? 'blocked'),
    cause: row.held_by ?? row.error ?? 'the removal was refused',
  }))
}

/** The groups that this sweep spared for a tag or a protection. */
export const sparedBy = async (client: Client, { verdicts }: SweepView, signal: AbortSignal): Promise<GroupObstacle[]> => {
  const { findings } = await client.get<{ findings: FindingView[] }>('/v1/findings', { query: { state: 'open' }, signal })
  return findings.flatMap(({ ref, reason, evidence, message }) => {
    // A finding outlives its cause until a sweep has classified the group again.
    if (ref === null || reason === null || !verdicts[reason]) return []
    const { verdict } = readEvidence({ evidence })
    const cause = `${verdict?.facts.at(-1)?.fact ?? message} [${reason}]`
    return obstaclesOf(classOfVerdict(reason), cause).map((obstacle) => ({ ...obstacle, ref }))
  })
}
