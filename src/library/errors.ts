import { BoxError, type BoxErrorCode, hasCode } from '../box/errors.ts'
import { CliError, exitCodes } from '../cli/support/errors.ts'
import { ClientError, messageOf } from '../client/errors.ts'

/** Gives every failure a documented class and code. @param otherwise the code of one that has none */
export const publicError = (error: unknown, otherwise: BoxErrorCode): Error => {
  if (hasCode(error, 'script_failed')) return new BoxError(otherwise, error.message)
  if (hasCode(error, 'sync_failed')) return new BoxError('sync_failed', `the sync failed: ${error.why}`)
  if (error instanceof BoxError || error instanceof ClientError) return error
  const isUsage = error instanceof CliError && error.exitCode === exitCodes.usage
  return Object.assign(new BoxError(isUsage ? 'invalid_input' : otherwise, messageOf(error)), { cause: error })
}
