/** Something of a fleet changed: it is looked at now rather than at its next turn. Lost, it costs a moment and nothing else. */
import { forUpdate } from '../../store/bulk.ts'
import { wakeRow } from '../../store/due.ts'
import { fleetId } from '../../store/fleets.ts'
import type { EngineContext } from '../context.ts'

/** In a transaction of its own, after the change: whoever takes a box never waits for the fleet's row. */
export const wakeFleet = async (context: EngineContext, project: string, fleet: string): Promise<void> => {
  await context.store.write((tx) => wakeRow(tx, 'fleets', fleetId(project, fleet)))
  context.signals.wake('fleet')
}

/** The same for who can wait: behind a count that is being written, which may have read the box as it was. */
export const recountFleet = async (context: EngineContext, project: string, fleet: string): Promise<void> => {
  const id = fleetId(project, fleet)
  await context.store.write(async (tx) => {
    await forUpdate(tx, tx.db.selectFrom('fleets').select('id').where('id', '=', id)).execute()
    await wakeRow(tx, 'fleets', id)
  })
  context.signals.wake('fleet')
}
