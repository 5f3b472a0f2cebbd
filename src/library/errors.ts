import { BoxError, type BoxErrorCode, hasCode, invalidInput } from '../box/errors.ts'
import { CliError, exitCodes } from '../cli/support/errors.ts'
import { ClientError, messageOf } from '../client/errors.ts'

const withoutFlags = (text: string): string =>
  text.replace(/^--sync /, 'sync ').replace('--exclude, or raise --sync-limit', 'exclude, or raise syncLimit in .leasehold.yml')

/** Gives every failure a documented class and code. @param otherwise the code of one that has none */
export const publicError = (error: unknown, otherwise: BoxErrorCode): Error => {
  if (hasCode(error, 'script_failed')) return new BoxError(otherwise, error.message)
  if (hasCode(error, 'sync_failed')) return new BoxError('sync_failed', `the sync failed: ${error.why}`)
  if (otherwise === 'sync_failed' && hasCode(error, 'invalid_input')) return invalidInput(withoutFlags(error.message))
  if (error instanceof BoxError || error instanceof ClientError) return error
  const isUsage = error instanceof CliError && error.exitCode === exitCodes.usage
  return Object.assign(new BoxError(isUsage ? 'invalid_input' : otherwise, messageOf(error)), { cause: error })
}
