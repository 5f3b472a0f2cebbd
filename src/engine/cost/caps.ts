/** Stores the month's total of each capped project, so that a create only has to read its project's row. */
import { costOf, monthStart, toMicros } from '../../model/cost.ts'
import { machineTimes } from '../../store/costs.ts'
import { listProjects } from '../../store/projects.ts'
import type { Session, Store } from '../../store/store.ts'

const staleMs = 60_000

export const spending = async (
  session: Session,
  project: string,
  currency: string,
  now: number,
): Promise<{ spent_micros: number; spent_at: number }> => {
  const cost = costOf(await machineTimes(session, project, monthStart(now), now))
  return { spent_micros: toMicros(cost.find((one) => one.currency === currency)?.amount ?? 0), spent_at: now }
}

export const refreshSpending = async (store: Store, now: number): Promise<void> => {
  for (const { name, cap_currency: currency, spent_at: at, deleted_at: deletedAt } of await store.read(listProjects)) {
    if (currency === null || deletedAt !== null || now - (at ?? 0) < staleMs) continue
    const spent = await store.read((session) => spending(session, name, currency, now))
    await store.write((tx) => tx.db.updateTable('projects').set(spent).where('name', '=', name).where('spent_at', '=', at).execute())
  }
}
