/** The one entrance to deletion. */
import { uuidv7Hex } from '../../lib/ids.ts'
import type { RemovalId } from '../../model/ids.ts'
import { whyUnreadable } from '../../model/removal/record.ts'
import { isOpenRemoval, isOrphanCause } from '../../model/removal/state.ts'
import { updateEach } from '../../store/bulk.ts'
import { wakeRow } from '../../store/due.ts'
import { appendEvents } from '../../store/events.ts'
import { insertRemovals } from '../../store/removal-writes.ts'
import { unfinishedRemovalsOf } from '../../store/removals.ts'
import type { Tx } from '../../store/store.ts'
import { evidenceOf, requestEvent, type RemovalRequest } from './request.ts'
import { resumeRemoval } from './resume.ts'

/**
 * Opens a removal for each attempt that has no open one, or resumes its exhausted one. Except for an orphan or a leftover, the instance becomes
 * `terminating`, so sweeps skip it; a terminated one stays terminated (I9). The caller has the locks of the leases and instances.
 */
export const openRemovals = async (tx: Tx, requests: readonly RemovalRequest[]): Promise<void> => {
  if (requests.length === 0) return
  const existing = await unfinishedRemovalsOf(
    tx,
    requests.map((one) => one.attempt.id),
  )
  // An unreadable record stays as it is. Waking it makes its next pass ask for a review.
  const unreadable = existing.filter((row) => whyUnreadable(row) !== null)
  for (const row of unreadable) await wakeRow(tx, 'removals', row.id)
  const open = new Set([...existing.filter((row) => isOpenRemoval(row.state)), ...unreadable].map((row) => row.attempt_id))
  const exhausted = new Map(existing.map((row) => [row.attempt_id, row]))
  const wanted = requests.filter((one) => !open.has(one.attempt.id))
  for (const one of wanted) {
    const row = exhausted.get(one.attempt.id)
    if (row) await resumeRemoval(tx, row, one)
  }
  const fresh = wanted.filter((one) => !exhausted.has(one.attempt.id))
  await insertRemovals(
    tx,
    fresh.map(({ instance, lease, attempt, cause, members, ...evidence }) => ({
      id: `rm_${uuidv7Hex(tx.now)}` as RemovalId,
      attempt_id: attempt.id,
      instance_id: instance.id,
      lease_id: lease?.id ?? null,
      project: instance.project,
      backend: attempt.backend,
      provider: instance.provider,
      ref: instance.ref,
      name: instance.name,
      scope: attempt.scope,
      location: attempt.location,
      cause,
      planned: members ? JSON.stringify(members) : null,
      evidence: evidenceOf(evidence),
      begun_at: isOrphanCause(cause) ? tx.now : null,
    })),
  )
  // The instance of a leftover continues with a newer attempt.
  const ending = wanted.filter((one) => one.instance.state !== 'terminated' && one.cause !== 'leftover' && !isOrphanCause(one.cause))
  const columns = [
    ['id', 'text'],
    ['state', 'text'],
    ['changed_at', 'bigint'],
    ['due_at', 'bigint'],
  ] as const
  await updateEach(
    tx,
    'instances',
    columns,
    ending.map((one) => [one.instance.id, 'terminating', tx.now, null]),
  )
  await appendEvents(
    tx,
    fresh.map((one) => requestEvent(tx, 'removal.opened', one)),
  )
}
