/** Makes a fleet due after a change. A lost wake-up only delays the fleet until its next run. */
import { forUpdate } from '../../store/bulk.ts'
import { wakeRow } from '../../store/due.ts'
import { fleetId } from '../../store/fleets.ts'
import type { EngineContext } from '../context.ts'

/** Uses its own transaction after the change, so that assigning a box never waits for the fleet's row. */
export const wakeFleet = async (context: EngineContext, project: string, fleet: string): Promise<void> => {
  await context.store.write((tx) => wakeRow(tx, 'fleets', fleetId(project, fleet)))
  context.signals.wake('fleet')
}

/** Like `wakeFleet`, but first waits for any count in progress, which may have read the box's old state. */
export const recountFleet = async (context: EngineContext, project: string, fleet: string): Promise<void> => {
  const id = fleetId(project, fleet)
  await context.store.write(async (tx) => {
    await forUpdate(tx, tx.db.selectFrom('fleets').select('id').where('id', '=', id)).execute()
    await wakeRow(tx, 'fleets', id)
  })
  context.signals.wake('fleet')
}
