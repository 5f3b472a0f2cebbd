/** Row types of the event feed. */
import type { Selectable } from 'kysely'
import type { EventsTable, EventTargetsTable } from './schema/index.ts'

export type EventRow = Selectable<EventsTable>

export type EventTargetRow = Selectable<EventTargetsTable>

export type NewEvent = Omit<EventRow, 'seq' | 'at' | 'payload'> & {
  payload: Record<string, unknown>
  targets: Omit<EventTargetRow, 'event_id'>[]
}
