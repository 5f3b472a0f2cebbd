/** The holds that adopting a restored database places, because its backup may predate someone's use of a machine. */
import { uuidv7Hex } from '../../lib/ids.ts'
import { isoOrNull } from '../../lib/iso-time.ts'
import { appendEvents } from '../../store/events.ts'
import { insertHold } from '../../store/holds.ts'
import type { Tx } from '../../store/store.ts'
import { event, systemActor, type Target } from '../record.ts'

/** @param until in ms; null: until the hold is removed */
export const addAdoptionHold = async (tx: Tx, target: Target, project: string, reason: string, until: number | null): Promise<void> => {
  const id = `hd_${uuidv7Hex(tx.now)}`
  const targetType = target.type === 'resource' ? 'resource' : 'instance'
  await insertHold(tx, {
    id,
    owner: null,
    target_type: targetType,
    target_id: target.id,
    project,
    reason,
    created_by: systemActor,
    until_at: until,
  })
  const targets = [{ type: 'hold', id, name: id }, target]
  await appendEvents(tx, [event(tx, 'hold.added', { reason, until: isoOrNull(until) }, { project, targets })])
}

export const holdAsPossiblyKept = (tx: Tx, target: Target, project: string, why: string): Promise<void> =>
  addAdoptionHold(tx, target, project, `it may have been kept after this database's backup: ${why}`, null)
