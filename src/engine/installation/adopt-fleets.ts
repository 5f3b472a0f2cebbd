/**
 * Protects fleet boxes when a database is adopted. The other copy may have leased them meanwhile, and a fleet box never shows its lease.
 *
 * - An idle box is wiped before it is leased, or deleted if its provider cannot wipe.
 * - A leased box without a heartbeat since the stop may have a new holder. It gets a hold until any lease of the other copy must have
 * expired. A heartbeat shows that the holder had not returned the box.
 */
import { uuidv7Hex } from '../../lib/ids.ts'
import { capSeconds } from '../../model/lease/clocks.ts'
import { appendEvents } from '../../store/events.ts'
import { silentMembers, wipeIdle } from '../../store/fleet-adoption.ts'
import { insertHold } from '../../store/holds.ts'
import type { StopRow } from '../../store/stops.ts'
import type { Tx } from '../../store/store.ts'
import { event, instanceTarget, systemActor } from '../record.ts'

const reason = 'this database was adopted, and the other copy may have leased the box since. The hold ends when any such lease has expired'

/** The caller has ended the stops in this transaction. @returns the numbers of boxes to be wiped and put on hold */
export const adoptFleets = async (tx: Tx, stops: readonly StopRow[]): Promise<{ wiped: number; held: number }> => {
  const silent = await silentMembers(tx, stops)
  const until = tx.now + capSeconds * 1000
  for (const instance of silent) {
    const id = `hd_${uuidv7Hex(tx.now)}`
    await insertHold(tx, {
      id,
      target_type: 'instance',
      target_id: instance.id,
      project: instance.project,
      reason,
      created_by: systemActor,
      until_at: until,
    })
    const targets = [{ type: 'hold', id, name: id }, instanceTarget(instance)]
    const payload = { reason, until: new Date(until).toISOString() }
    await appendEvents(tx, [event(tx, 'hold.added', payload, { project: instance.project, targets })])
  }
  return { wiped: await wipeIdle(tx, stops), held: silent.length }
}
