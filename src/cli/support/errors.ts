/** What ends a command: one message for people and an exit code that scripts can rely on. */
import { BoxError, type BoxErrorCode } from '../../box/errors.ts'
import { ApiError, ClientError } from '../../client/errors.ts'

export const exitCodes = {
  ok: 0,
  /** Anything without a number of its own; also an audit that found something. */
  failure: 1,
  /** Wrong usage, bad input, refused claim. */
  usage: 2,
  /** A check says no: what was asked about is not as it should be. */
  checkFailed: 3,
  /** Not found, or not yours. */
  notFound: 4,
  waitTimeout: 5,
  removalFailed: 7,
  /** The command of `run` was terminated by `--timeout`, as with timeout. */
  timedOut: 124,
  /** `run`'s own failure, as with env and docker. */
  runFailed: 125,
} as const

export class CliError extends Error {
  readonly exitCode: number
  /** What happened, without what to do about it. */
  readonly what: string
  /** What to do about it; null where the message has it, or there is nothing. */
  readonly remedy: string | null

  constructor(what: string, exitCode: number = exitCodes.failure, remedy: string | null = null) {
    super(remedy === null ? what : `${what}. ${remedy}`)
    this.exitCode = exitCode
    this.what = what
    this.remedy = remedy
  }
}

export const usageError = (message: string): CliError => new CliError(message, exitCodes.usage)

const exitCodeOf = ({ status, code }: ApiError): number => {
  if (code === 'claim_refused' || code === 'ambiguous_name' || [400, 413, 422].includes(status)) return exitCodes.usage
  return status === 403 || status === 404 ? exitCodes.notFound : exitCodes.failure
}

const boxExitCodes: Partial<Record<BoxErrorCode, number>> = {
  invalid_input: exitCodes.usage,
  claim_refused: exitCodes.usage,
  detached_running: exitCodes.usage,
  box_dead: exitCodes.runFailed,
  login_failed: exitCodes.runFailed,
  setup_failed: exitCodes.runFailed,
  command_not_executable: 126,
  command_not_found: 127,
}

/** An expected failure with its exit code; null for any other error. */
export const asCliError = (error: unknown): CliError | null => {
  if (error instanceof BoxError) return new CliError(error.message, boxExitCodes[error.code])
  if (!(error instanceof ClientError)) return error instanceof CliError ? error : null
  return new CliError(error.what, error instanceof ApiError ? exitCodeOf(error) : exitCodes.failure, error.remedy)
}

export { messageOf } from '../../client/errors.ts'
