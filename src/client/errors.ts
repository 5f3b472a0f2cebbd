/** How a call to the coordinator fails. */
import type { ErrorAnswer, LeaseView } from '../model/wire/index.ts'

export class ClientError extends Error {
  /** The message without the remedy. */
  readonly what: string
  readonly remedy: string | null
  /** The same call may succeed later. */
  readonly transient: boolean

  constructor(what: string, remedy: string | null, transient: boolean) {
    super(remedy === null ? what : `${what}. ${remedy}`)
    this.name = new.target.name
    this.what = what
    this.remedy = remedy
    this.transient = transient
  }
}

/** The coordinator returned an error. */
export class ApiError extends ClientError {
  readonly status: number
  readonly code: string
  readonly answer: ErrorAnswer

  constructor(status: number, answer: ErrorAnswer) {
    // Waiting a minute does not lift a monthly cap.
    const isBusy = status === 429 && answer['cap'] !== 'monthlyCap'
    super(`${answer.message} (${answer.error})`, null, status >= 500 || status === 408 || isBusy)
    this.status = status
    this.code = answer.error
    this.answer = answer
  }
}

/** The coordinator's response did not arrive: the connection failed, or a proxy or load balancer responded instead. */
export class NoAnswer extends ClientError {
  /** False only if the request cannot have reached the coordinator. */
  readonly sent: boolean

  constructor(what: string, { sent, transient, remedy = null }: { sent: boolean; transient: boolean; remedy?: string | null }) {
    super(what, remedy, transient)
    this.sent = sent
  }
}

/** The token function failed, or the token is malformed. No request was sent. */
export class TokenUnavailable extends ClientError {
  constructor(cause: unknown) {
    super(`cannot get a token: ${messageOf(cause)}`, null, isTransient(cause))
    this.cause = cause
  }
}

/** The lease ended before it was ready, or while it was in use. */
export class LeaseEnded extends ClientError {
  /** As it was last read. */
  readonly lease: LeaseView

  constructor(what: string, lease: LeaseView) {
    super(what, null, false)
    this.lease = lease
  }
}

export const messageOf = (error: unknown): string => (error instanceof Error ? error.message : String(error))

export const isTransient = (error: unknown): error is ClientError => error instanceof ClientError && error.transient
