/** Reads explanations and forecasts, with a coordinator and in direct mode. */
import { ApiError } from '../../client/errors.ts'
import { autoCleanupMs, type Session } from '../../leasing/session.ts'
import type { ExplanationView, ForecastView } from '../../model/wire/index.ts'
import { segment } from '../support/http.ts'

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
