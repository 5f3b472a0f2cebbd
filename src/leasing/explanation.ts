/** Reads explanations and forecasts, with a coordinator and in direct mode. */
import { ApiError } from '../client/errors.ts'
import { segment } from '../client/index.ts'
import { eachBounded } from '../lib/bounded.ts'
import { autoCleanupMs, type Session } from './session.ts'
import type { ExplanationView, ForecastView, MachineView } from '../model/wire/index.ts'

/** A resource without a record is looked up at its provider, which may take a listing. */
const deadlineMs = 90_000

export const readExplanation = async (session: Session, key: string, query: { recordsOnly?: true } = {}): Promise<ExplanationView> => {
  if (session.direct) return session.direct.explain(key, autoCleanupMs(session))
  return (await session.client.get<{ explanation: ExplanationView }>(`/v1/explain/${segment(key)}`, { deadlineMs, query })).explanation
}

/** Undefined for a lease's own token, which may not read it, and from an older coordinator. */
export const readForecast = async (session: Session, leaseId: string): Promise<ForecastView | undefined> => {
  try {
    return (await readExplanation(session, leaseId, { recordsOnly: true })).forecast
  } catch (error) {
    if (error instanceof ApiError && error.status < 500) return undefined
    throw error
  }
}

/** A list of machines has the forecasts of a coordinator, which direct mode replaces with its own. */
export const withOwnForecasts = async (session: Session, machines: MachineView[]): Promise<MachineView[]> => {
  if (!session.direct) return machines
  return eachBounded(machines, 8, async (machine) => {
    const forecast = await readForecast(session, machine.subject.id)
    return forecast ? { ...machine, forecast, endedBy: forecast.brief } : machine
  })
}
