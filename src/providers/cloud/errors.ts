/** The failure of a request to a cloud, and the outcome that it becomes. */
import { errorText } from '../../lib/redact.ts'
import { spotUnavailable } from '../../model/provision/spot.ts'
import type { BootFailure, Coverage, CreateOutcome, FoundResource, Rated, RemoveOutcome, Unauthenticated } from '../contract.ts'

/** Only after `failed` may the request have had an effect. `unsuitable` is a refusal of only this type, zone or region. */
export type Failure = 'throttled' | 'denied' | 'credentials' | 'capacity' | 'quota' | 'unsuitable' | 'refused' | 'failed'

/** The message ends with a next step, in a sentence of its own. Never keep the client library's error: it may hold credentials. */
export class CloudError extends Error {
  readonly failure: Failure
  /** The error code of the response, or one of our own, such as `UnknownType`, `UnknownImage`, `NoSpot` and `NoAddress`. */
  readonly code: string
  /** The permission that the request needs. */
  readonly action: string
  readonly retryAfterMs: number | null

  constructor(failure: Failure, code: string, message: string, action = '', retryAfterMs: number | null = null) {
    super(message)
    this.failure = failure
    this.code = code
    this.action = action
    this.retryAfterMs = retryAfterMs
  }
}

export const hasCode = (error: unknown, pattern: RegExp): boolean => error instanceof CloudError && pattern.test(error.code)

export const isFailure = (error: unknown, failure: Failure): error is CloudError => error instanceof CloudError && error.failure === failure

/** The request certainly had no effect. */
export const wasRefused = (error: unknown): boolean => error instanceof CloudError && error.failure !== 'failed'

export const rated = (error: unknown): Rated =>
  isFailure(error, 'throttled')
    ? { rate: { throttled: true, retryAfterMs: error.retryAfterMs, limit: null, remaining: null, resetMs: null } }
    : {}

export const unauthenticated = (error: unknown): Unauthenticated => (isFailure(error, 'credentials') ? { isUnauthenticated: true } : {})

const rejectionCodes: Record<string, string> = {
  throttled: 'throttled',
  denied: 'permission_denied',
  credentials: 'credentials_invalid',
  capacity: 'capacity',
  quota: 'quota',
  UnknownType: 'type_unknown',
  UnknownImage: 'image_unknown',
  NoSpot: spotUnavailable,
}

const concernsPlacement = ({ failure }: CloudError): boolean => failure === 'capacity' || failure === 'quota' || failure === 'unsuitable'

/** For a create that failed before it could make the owner, or that `wasRefused`. */
export const rejection = (error: unknown): CreateOutcome => {
  if (!(error instanceof CloudError)) return { kind: 'rejected', code: 'create_failed', message: errorText(error) }
  const elsewhere = concernsPlacement(error) || error.failure === 'failed'
  const code = rejectionCodes[error.code] ?? rejectionCodes[error.failure] ?? error.code
  const address = error.code === 'NoAddress' ? ({ lacksAddress: true } as const) : {}
  const outage = error.failure === 'failed' ? ({ isOutage: true } as const) : {}
  return {
    kind: 'rejected',
    code,
    message: error.message,
    ...(elsewhere ? { tryElsewhere: true } : {}),
    ...address,
    ...outage,
    ...rated(error),
  }
}

/** For a create that failed after it was accepted. A refusal will repeat; only a server error or throttling is worth the same request. */
export const bootFailure = (error: CloudError): BootFailure => {
  if (error.failure === 'failed' || error.failure === 'throttled') return { why: error.message }
  const retry = concernsPlacement(error) ? 'elsewhere' : 'never'
  return { why: error.message, code: rejectionCodes[error.code] ?? rejectionCodes[error.failure] ?? 'boot_failed', retry }
}

/** The fields with which a read reports a failed boot. */
export const failedReadiness = ({
  why,
  code,
  retry,
}: BootFailure): Pick<FoundResource, 'readiness' | 'readinessReason' | 'readinessCode' | 'readinessRetry'> => ({
  readiness: 'failed',
  readinessReason: why,
  ...(code ? { readinessCode: code } : {}),
  ...(retry ? { readinessRetry: retry } : {}),
})

export const removalFailure = (error: unknown): RemoveOutcome => {
  if (isFailure(error, 'throttled')) return { kind: 'retryLater', why: error.message, afterSeconds: null, ...rated(error) }
  // The code tells a missing permission from a read-only token or a deny policy.
  if (isFailure(error, 'denied')) return { kind: 'denied', permission: `${error.action} (${error.code})` }
  return { kind: 'unknown', error: errorText(error) }
}

export const listingFailure = (error: unknown): Pick<Coverage, 'state' | 'rate' | 'isUnauthenticated'> =>
  isFailure(error, 'denied')
    ? { state: { kind: 'denied', permission: error.action } }
    : { state: { kind: 'partial', why: errorText(error) }, ...rated(error), ...unauthenticated(error) }

/** Refuses a create in a region that the backend does not sweep. */
export const requireRegion = (region: string, regions: readonly string[]): void => {
  if (!regions.includes(region))
    throw new CloudError('refused', 'location_unknown', `the backend has no region ${region}; use one of ${regions.join(', ')}`)
}
