/** How a call to the coordinator fails. */
import type { ErrorAnswer } from '../model/wire/index.ts'

export class ClientError extends Error {
  /** The message without the remedy. */
  readonly what: string
  readonly remedy: string | null
  /** The same call may succeed later. */
  readonly transient: boolean

  constructor(what: string, remedy: string | null, transient: boolean) {
    super(remedy === null ? what : `${what}. ${remedy}`)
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

export const isTransient = (error: unknown): error is ClientError => error instanceof ClientError && error.transient
