/** Earlier cancellations of a plan and of its orphans. Only their events record them, and they protect nothing. */
import { sql } from 'kysely'
import { iso } from '../../../lib/iso-time.ts'
import type { PlanView } from '../../../model/wire/index.ts'
import { among } from '../../../store/bulk.ts'
import type { EventRow } from '../../../store/event-rows.ts'
import { lastEventAbout } from '../../../store/events.ts'
import type { PlanRow } from '../../../store/plans.ts'
import type { Session } from '../../../store/store.ts'
import { entriesOf } from '../../sweep/approved.ts'

const cancelledText = ({ actor, at, payload }: Pick<EventRow, 'actor' | 'at' | 'payload'>): string =>
  `last cancelled by ${actor} at ${iso(at)}: ${(JSON.parse(payload) as { reason: string }).reason}`

/** A cancelled plan returns under the same id. */
export const lastCancelledOf = async (session: Session, row: PlanRow): Promise<Pick<PlanView, 'lastCancelled'>> => {
  const last = row.state === 'waiting' ? await lastEventAbout(session, row.id, 'plan.dropped') : undefined
  return last === undefined ? {} : { lastCancelled: cancelledText(last) }
}

/** By target, for the entries of an open plan. */
export const lastCancellations = async (session: Session, row: PlanRow): Promise<Map<string, string>> => {
  if (row.state !== 'waiting' && row.state !== 'approved') return new Map()
  const targets = entriesOf(row).map(({ target }) => target)
  // The concatenations keep the database on the index of targets.
  const events = await session.db
    .selectFrom('event_targets')
    .innerJoin('events', 'events.id', 'event_targets.event_id')
    .select(['event_targets.id as target', 'events.actor', 'events.at', 'events.payload'])
    .where(sql<boolean>`event_targets.id in ${among(session, targets)}`)
    .where(sql<boolean>`events.code || '' = 'plan.dropped' and events.project || '' = ${row.project}`)
    .orderBy('events.at')
    .orderBy('events.id')
    .execute()
  return new Map(events.map((one) => [one.target, cancelledText(one)]))
}
