/** Turns an event into a notification, with links and, for an open orphan, its deletion time and cost. */
import { redact } from '../../lib/redact.ts'
import { digestText } from '../../model/notify/delivery.ts'
import type { Notification, OrphanNews } from '../../model/notify/messages.ts'
import type { EventView } from '../../model/wire/index.ts'
import { rowsIn } from '../../store/bulk.ts'
import { findingView } from '../admin/sweeps/findings.ts'
import type { EngineContext } from '../context.ts'
import { providerOfTarget } from '../explain/verdicts.ts'

const orphanNews = async (context: EngineContext, findingId: string, url: string): Promise<OrphanNews | null> => {
  const [row] = await context.store.read((session) => rowsIn(session, 'findings', 'id', [findingId]))
  if (row?.code !== 'orphan' || row.state !== 'open') return null
  const { target, quarantine, price, backstop } = await findingView(context, row)
  const deletes = context.sweepSettings(providerOfTarget(target.id)).mode.value === 'delete'
  const deleteAfter = deletes ? (quarantine?.eligibleAt ?? null) : null
  return { resource: target.id, name: redact(target.name), deleteAfter, price, ...(backstop && { backstop }), holdUrl: `${url}?hold` }
}

/** Reasons and names are typed by people, so anything in them that looks like a secret is masked before it leaves the coordinator. */
const masked = <T>(value: T): T =>
  JSON.parse(JSON.stringify(value), (_key, one: unknown) => (typeof one === 'string' ? redact(one) : one)) as T

const describeEvent = async (context: EngineContext, { seq, ...event }: EventView, dashboard: string): Promise<Notification> => {
  const finding = event.targets.find(({ type }) => type === 'finding')
  const url = `${dashboard}/#/${finding ? `findings/${finding.id}` : `events/${seq}`}`
  const orphan = finding && event.code !== 'finding.dismissed' ? await orphanNews(context, finding.id, url) : null
  return { ...masked(event), url, ...(orphan ? { orphan } : {}) }
}

/** Each takes two of the 50 blocks that a Slack message can have. */
const mostShown = 10

/** Several events become one digest, which shows new findings first. */
export const describeEvents = async (context: EngineContext, events: readonly EventView[], dashboard: string): Promise<Notification> => {
  const isNew = ({ code }: EventView): number => Number(code === 'finding.opened')
  const first = events.toSorted((a, b) => isNew(b) - isNew(a)).slice(0, mostShown)
  const shown = await Promise.all(first.map((one) => describeEvent(context, one, dashboard)))
  if (events.length === 1) return shown[0] as Notification
  const { id, at, level, project, actor } = shown[0] as Notification
  const url = `${dashboard}/#/events?before=${(events.at(-1) as EventView).seq + 1}`
  const digest = { shown, more: events.length - shown.length }
  return { id, at, level, project, actor, code: 'digest', message: digestText(events), targets: [], payload: {}, url, digest }
}
