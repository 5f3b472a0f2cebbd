/** Makes a fleet due after a change. */
import { forUpdate } from '../../store/bulk.ts'
import { wakeRow } from '../../store/due.ts'
import { fleetId } from '../../store/fleets.ts'
import type { EngineContext } from '../context.ts'

/** Uses its own transaction after the change, so that assigning a box never waits for the fleet's row. */
export const wakeFleet = async (context: EngineContext, project: string, fleet: string): Promise<void> => {
  const id = fleetId(project, fleet)
  await context.store.write(async (tx) => {
    // Waits for a count in progress, which may have read the state before the change.
    await forUpdate(tx, tx.db.selectFrom('fleets').select('id').where('id', '=', id).where('lock_owner', 'is not', null)).execute()
    await wakeRow(tx, 'fleets', id)
  })
  context.signals.wake('fleet')
}
