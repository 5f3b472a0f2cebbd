import { BoxError, type BoxErrorCode, hasCode } from '../box/errors.ts'
import { ClientError, messageOf } from '../client/errors.ts'

/** Gives every failure a documented class and code. @param otherwise the code of one that has none */
export const publicError = (error: unknown, otherwise: BoxErrorCode): Error => {
  if (hasCode(error, 'script_failed')) return new BoxError(otherwise, error.message)
  if (hasCode(error, 'sync_failed')) return new BoxError('sync_failed', `the sync failed: ${error.why}`)
  if (hasCode(error, 'invalid_input')) return new BoxError(error.code, error.why)
  if (hasCode(error, 'detached_running'))
    return new BoxError(error.code, `${error.why}. Pass replace: true, or call killDetached(). To keep it, use spawn() instead`)
  if (error instanceof BoxError || error instanceof ClientError) return error
  return Object.assign(new BoxError(otherwise, messageOf(error)), { cause: error })
}
