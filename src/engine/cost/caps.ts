/** Stores the totals of each capped project, so that a create only has to read its project's row, and sends the cap's alerts. */
import { capThreshold, costOf, monthlyCapOf, monthStart, toMicros } from '../../model/cost.ts'
import type { CapView, Money } from '../../model/wire/index.ts'
import { forUpdate } from '../../store/bulk.ts'
import { committedCost } from '../../store/committed.ts'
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

/** Each alert is sent once for a month and a cap, so a changed cap is reported again. */
const alertKey = ({ amount, currency }: Money, now: number): string => `${monthStart(now)} ${amount} ${currency}`

const sendAlert = async (tx: Tx, code: 'project.cap-warning' | 'project.cap-reached', cap: CapView): Promise<void> => {
  const { project } = cap
  await appendEvents(tx, [event(tx, code, cap, { project, targets: [{ type: 'project', id: project, name: project }] })])
}

const lockProject = (tx: Tx, name: string): Promise<ProjectRow | undefined> =>
  forUpdate(tx, tx.db.selectFrom('projects').selectAll().where('name', '=', name)).executeTakeFirst()

/** Reports the first lease that is refused before spending alone reaches the cap. The alerts at 80% and 100% still follow. */
export const alertOfRefusal = async (tx: Tx, name: string): Promise<void> => {
  const row = await lockProject(tx, name)
  const cap = row && monthlyCapOf(row, tx.now)
  if (!cap || cap.spent >= cap.amount) return
  const key = alertKey(cap, tx.now)
  if (row.cap_refused_for === key) return
  await tx.db.updateTable('projects').set({ cap_refused_for: key }).where('name', '=', name).execute()
  await sendAlert(tx, 'project.cap-reached', { project: name, ...cap })
}

export const alertOnce = async (tx: Tx, row: ProjectRow, now: number): Promise<void> => {
  const cap = monthlyCapOf(row, now)
  if (cap === null) return
  const percent = capThreshold(cap)
  const key = alertKey(cap, now)
  if (percent <= (row.cap_alert_for === key ? (row.cap_alert_percent ?? 0) : 0)) return
  const { name } = row
  await tx.db.updateTable('projects').set({ cap_alert_for: key, cap_alert_percent: percent }).where('name', '=', name).execute()
  await sendAlert(tx, percent === 100 ? 'project.cap-reached' : 'project.cap-warning', { project: name, ...cap })
}

export const refreshSpending = async (store: Store, now: number): Promise<void> => {
  for (const { name, cap_currency: currency, spent_at: at, deleted_at: deletedAt } of await store.read(listProjects)) {
    if (currency === null || deletedAt !== null || now - (at ?? 0) < staleMs) continue
    const spent = await store.read((session) => spending(session, name, currency, now))
    await store.write(async (tx) => {
      // The lock keeps out creates while their leases are counted. Another replica or a create may have counted meanwhile.
      const row = await lockProject(tx, name)
      if (row?.spent_at !== at) return
      const committed = await committedCost(tx, name, currency, [now, monthStart(now, 2)])
      await tx.db
        .updateTable('projects')
        .set({ ...spent, committed_micros: committed })
        .where('name', '=', name)
        .execute()
      await alertOnce(tx, { ...row, ...spent }, now)
    })
  }
}

/** @param project null: all */
export const readCaps = async (session: Session, project: string | null, now: number): Promise<CapView[]> =>
  (await listProjects(session)).flatMap((row) => {
    const cap = row.deleted_at === null && (project ?? row.name) === row.name ? monthlyCapOf(row, now) : null
    return cap ? [{ project: row.name, ...cap }] : []
  })
