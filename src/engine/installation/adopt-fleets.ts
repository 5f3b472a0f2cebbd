/**
 * Protects fleet boxes when a database is adopted. The other copy may have leased them meanwhile, and a fleet box never shows its lease.
 * So these get a hold until any lease of the other copy must have expired:
 *
 * - A box without a live lease. After the hold it is wiped before it is leased, or deleted if it cannot be wiped.
 * - A leased box without a heartbeat since the stop. A heartbeat shows that the holder had not returned the box.
 */
import { capSeconds } from '../../model/lease/clocks.ts'
import { replaceUnready, silentMembers, unleasedMembers, wipeIdle } from '../../store/fleet-adoption.ts'
import type { InstanceRow } from '../../store/instances.ts'
import type { StopRow } from '../../store/stops.ts'
import type { Tx } from '../../store/store.ts'
import { addAdoptionHold } from '../keeping/adoption-hold.ts'
import { instanceTarget } from '../record.ts'

const reason = 'this database was adopted, and the other copy may have leased the box since. The hold ends when any such lease has expired'

/** The caller has ended the stops in this transaction. @returns the number of boxes to be wiped after their hold, and all held boxes */
export const adoptFleets = async (tx: Tx, stops: readonly StopRow[]): Promise<{ wiped: number; held: InstanceRow[] }> => {
  const held = [...(await silentMembers(tx, stops)), ...(await unleasedMembers(tx, stops))]
  for (const box of held) await addAdoptionHold(tx, instanceTarget(box), box.project, reason, tx.now + capSeconds * 1000)
  await replaceUnready(tx, stops)
  return { wiped: await wipeIdle(tx, stops), held }
}
