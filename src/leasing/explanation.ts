/** Reads explanations and forecasts, with a coordinator and in direct mode. */
import { ApiError, messageOf } from '../client/errors.ts'
import { segment } from '../client/index.ts'
import { eachBounded } from '../lib/bounded.ts'
import { autoCleanupMs, type Session } from './session.ts'
import { sharedHoldWarning, type LiftPreview } from '../model/keeping/lift.ts'
import type { ExplanationView, ForecastView, MachineView } from '../model/wire/index.ts'

/** A resource without a record is looked up at its provider, which may take a listing. */
const deadlineMs = 90_000

type ExplainQuery = { recordsOnly?: true; afterLift?: string | undefined; afterStop?: string | undefined }

export const readExplanation = async (session: Session, key: string, query: ExplainQuery = {}): Promise<ExplanationView> => {
  if (session.direct) return session.direct.explain(key, autoCleanupMs(session))
  return (await session.client.get<{ explanation: ExplanationView }>(`/v1/explain/${segment(key)}`, { deadlineMs, query })).explanation
}

type Warn = (text: string) => void

/** A lease's own token may not read a forecast. */
const expectedStatuses = new Set([403, 404])

const isExpected = (session: Session, error: unknown): boolean =>
  !session.direct && error instanceof ApiError && expectedStatuses.has(error.status)

/**
 * Whether a hold or a keep sign is known to protect the box. A removal checks those again, also for a caller that may not read them.
 * @param beyondMs ignores those that end by this time
 */
export const isHeld = async (session: Session, leaseId: string, beyondMs = 0): Promise<boolean> => {
  try {
    const { heldBack } = await readExplanation(session, leaseId)
    return heldBack.some(({ kind, until }) => (kind === 'hold' || kind === 'sign') && (until === null || Date.parse(until) > beyondMs))
  } catch (error) {
    if (isExpected(session, error)) return false
    throw error
  }
}

/** A forecast only adds to a report, so a failure is a warning. */
export const readForecast = async (session: Session, leaseId: string, warn: Warn): Promise<ForecastView | undefined> => {
  try {
    return (await readExplanation(session, leaseId, { recordsOnly: true })).forecast
  } catch (error) {
    if (!isExpected(session, error)) warn(`could not read the forecast of ${leaseId}: ${messageOf(error)}`)
    return undefined
  }
}

/** A forecast describes one machine, but its hold can keep others too. Direct mode and older coordinators have no preview of a lift. */
export const warnOfSharedHold = async (session: Session, holdId: string, warn: Warn): Promise<void> => {
  if (session.direct) return
  try {
    const warning = sharedHoldWarning(holdId, await session.client.get<LiftPreview>(`/v1/holds/${segment(holdId)}/machines`))
    if (warning !== null) warn(warning)
  } catch (error) {
    if (!isExpected(session, error)) warn(`could not read which machines hold ${holdId} covers: ${messageOf(error)}`)
  }
}

/** A list of machines has the forecasts of a coordinator, which direct mode replaces with its own. */
export const withOwnForecasts = async (session: Session, machines: MachineView[], warn: Warn): Promise<MachineView[]> => {
  if (!session.direct) return machines
  return eachBounded(machines, 8, async (machine) => {
    const forecast = await readForecast(session, machine.subject.id, warn)
    const { forecast: _ofCoordinator, ...facts } = machine
    return forecast ? { ...facts, forecast, endedBy: forecast.brief } : { ...facts, endedBy: 'unknown' }
  })
}
