/** What can go wrong with a call to an Engine. Texts are redacted, and hold nothing that was sent in a body. */
import { redact } from '../redact.ts'

/** The Engine returned an error. */
export class EngineError extends Error {
  readonly status: number
  /** The Engine's own words. */
  readonly answer: string
  /** Podman's fixed name for the kind of error. Docker has only the status. */
  readonly podmanCause: string | undefined

  constructor(call: string, status: number, answer: string, podmanCause?: string) {
    const text = redact(answer)
    super(`${call}: ${text || `status ${status}`}`)
    this.status = status
    this.answer = text
    this.podmanCause = podmanCause
  }
}

/** No answer: it can't be reached, or went away meanwhile. What was asked for may have been done. */
export class EngineUnreachable extends Error {
  /** `Error.code` of what was thrown by Node, where there is one: `ENOENT`, `EACCES`, `ECONNREFUSED`. */
  readonly reason: string | undefined

  constructor(where: string, why: string, reason?: string) {
    super(`no usable response from the Docker Engine at ${where}: ${redact(why)}`)
    this.reason = reason
  }
}

export const isStatus = (error: unknown, ...statuses: number[]): error is EngineError =>
  error instanceof EngineError && statuses.includes(error.status)

const podmanCannotRun = new Set<string | undefined>([
  'OCI permission denied',
  'OCI runtime attempted to invoke a command that was not found',
])

/** Whether a start failed because the container's program is missing or not executable. Podman answers every failed start with 500. */
export const cannotRun = (error: unknown): error is EngineError =>
  isStatus(error, 400) || (isStatus(error, 500) && podmanCannotRun.has(error.podmanCause))
