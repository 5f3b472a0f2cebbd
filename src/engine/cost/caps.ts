/** Stores the month's total of each capped project, so that a create only has to read its project's row, and alerts at 80% and 100%. */
import { capThreshold, costOf, monthlyCapOf, monthStart, toMicros } from '../../model/cost.ts'
import type { CapView } from '../../model/wire/index.ts'
import { machineTimes } from '../../store/costs.ts'
import { appendEvents } from '../../store/events.ts'
import { listProjects, type ProjectRow } from '../../store/projects.ts'
import type { Session, Store, Tx } from '../../store/store.ts'
import { event } from '../record.ts'

const staleMs = 60_000

export const spending = async (
  session: Session,
  project: string,
  currency: string,
  now: number,
): Promise<{ spent_micros: number; spent_at: number }> => {
  const cost = costOf(await machineTimes(session, project, [monthStart(now), now]))
  return { spent_micros: toMicros(cost.find((one) => one.currency === currency)?.amount ?? 0), spent_at: now }
}

/** Each threshold is reported once for a month and a cap, so a changed cap is reported again. */
const alertOnce = async (tx: Tx, row: ProjectRow, now: number): Promise<void> => {
  const cap = monthlyCapOf(row, now)
  if (cap === null) return
  const [percent, key] = [capThreshold(cap), `${monthStart(now)} ${cap.amount} ${cap.currency}`]
  if (percent <= (row.cap_alert_for === key ? (row.cap_alert_percent ?? 0) : 0)) return
  const { name } = row
  await tx.db.updateTable('projects').set({ cap_alert_for: key, cap_alert_percent: percent }).where('name', '=', name).execute()
  const about = { project: name, targets: [{ type: 'project', id: name, name }] }
  await appendEvents(tx, [event(tx, percent === 100 ? 'project.cap-reached' : 'project.cap-warning', { project: name, ...cap }, about)])
}

export const refreshSpending = async (store: Store, now: number): Promise<void> => {
  for (const { name, cap_currency: currency, spent_at: at, deleted_at: deletedAt } of await store.read(listProjects)) {
    if (currency === null || deletedAt !== null || now - (at ?? 0) < staleMs) continue
    const spent = await store.read((session) => spending(session, name, currency, now))
    await store.write(async (tx) => {
      // Only one replica's update matches, so only that one alerts.
      const update = tx.db.updateTable('projects').set(spent).where('name', '=', name).where('spent_at', '=', at)
      const row = await update.returningAll().executeTakeFirst()
      if (row) await alertOnce(tx, row, now)
    })
  }
}

/** @param project null: all */
export const readCaps = async (session: Session, project: string | null, now: number): Promise<CapView[]> =>
  (await listProjects(session)).flatMap((row) => {
    const cap = row.deleted_at === null && (project ?? row.name) === row.name ? monthlyCapOf(row, now) : null
    return cap ? [{ project: row.name, ...cap }] : []
  })
