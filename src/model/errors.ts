/** The registry of stable error codes with their HTTP status. The docs and the OpenAPI schema are generated from it. */

export const errorCodes = {
  bad_request: { status: 400, text: 'The request is malformed or a value is out of range.' },
  unauthorized: { status: 401, text: 'The request has no valid bearer token.' },
  forbidden: { status: 403, text: 'The token does not have permission for this action.' },
  not_found: { status: 404, text: 'The name or id was not found, or this token cannot read it.' },
  route_not_found: { status: 404, text: 'The route does not exist.' },
  lease_expired: { status: 409, text: 'The lease has expired and cannot be renewed.' },
  lease_ended: { status: 409, text: 'The lease has ended.' },
  cleanup_in_progress: { status: 409, text: 'The box is being deleted.' },
  lease_id_conflict: { status: 409, text: 'The id is already used by a different request or by an ended lease.' },
  lease_not_ready: { status: 409, text: 'The lease has no box yet.' },
  lease_state_changed: { status: 409, text: 'The lease changed concurrently; the request had no effect.' },
  reuse_conflict: { status: 409, text: 'The box with this reuse name differs from the request. Nothing was changed.' },
  cannot_extend: { status: 409, text: "The TTL would exceed its maximum, or the box's backstop cannot be moved." },
  create_canceled: { status: 409, text: 'The create request was cancelled.' },
  provider_mismatch: { status: 409, text: 'The lease uses a different provider than expected.' },
  already_exists: { status: 409, text: 'The name is already in use.' },
  applications_disabled: { status: 409, text: 'This coordinator has no app set configured.' },
  sweep_disabled: { status: 409, text: 'Sweeps are unavailable: the sweep mode is off, or the provider cannot list resources.' },
  plan_not_waiting: { status: 409, text: 'The plan is not waiting for approval, or this approval is not allowed.' },
  not_stopped: { status: 409, text: 'Removals are not stopped, so there is no need to adopt or fork the database.' },
  removal_changed: { status: 409, text: 'The removal changed concurrently; the request had no effect.' },
  records_changed: { status: 409, text: 'The Swarm records changed since they were read; review them again.' },
  removal_not_stopped: { status: 409, text: 'The removal does not need manual review.' },
  claim_refused: { status: 409, text: 'The local claim of a direct lease is missing, unusable, in use, or from another repository.' },
  ambiguous_name: { status: 409, text: 'The name may mean more than one machine or removal. The message lists their ids.' },
  in_use: { status: 409, text: 'The object is still in use.' },
  payload_too_large: { status: 413, text: 'The request body is too large.' },
  unsupported_media_type: { status: 415, text: 'The body must be JSON.' },
  backend_unavailable: { status: 424, text: 'No usable backend for this project and provider.' },
  create_failed: { status: 424, text: 'The provider failed to create the box.' },
  cap_reached: {
    status: 429,
    text: 'The project or owner has reached its limit on leases or concurrent creates, or the lease could exceed its monthly cap.',
  },
  rate_limited: { status: 429, text: 'Too many requests. After too many failed sign-ins, `reason` is `unauthorized`.' },
  internal: { status: 500, text: 'Internal error; see the coordinator log.' },
  not_ready: { status: 503, text: 'The coordinator is starting or stopping.' },
  database_unavailable: { status: 503, text: 'The database is unavailable.' },
  issuer_unavailable: { status: 503, text: 'The coordinator cannot reach the OIDC issuer; retry.' },
} as const

export type ErrorCode = keyof typeof errorCodes

/** An error with a stable code. `message` says what happened, to what, and what to do next, and never contains a secret. */
export class LeaseholdError extends Error {
  readonly code: ErrorCode
  readonly details: Readonly<Record<string, unknown>>

  constructor(code: ErrorCode, message: string, details: Record<string, unknown> = {}) {
    super(message)
    this.code = code
    this.details = details
  }

  get status(): number {
    return errorCodes[this.code].status
  }
}
