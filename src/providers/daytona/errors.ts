/** Classifies Daytona's error responses. They have no documented codes, so the status and the message decide. */
import { CloudError, type Failure } from '../cloud/errors.ts'

export const keyAdvice =
  'Create an API key with write:sandboxes and delete:sandboxes in the Daytona dashboard for v0 (app.daytona.io), because most v2 keys do not work with the v0 API'

/** @param message must not contain the API key */
export const daytonaError = (status: number, message: string, permission: string, retryAfterMs: number | null): CloudError => {
  const text = message.replace(/\s+/g, ' ').replace(/\.? ?$/, '')
  const error = (failure: Failure, code: string, said: string): CloudError => new CloudError(failure, code, said, permission, retryAfterMs)
  if (status === 401) return error('credentials', 'Unauthorized', `Daytona rejected the API key, which may have expired. ${keyAdvice}`)
  if (status === 429) return error('throttled', 'Throttled', `Daytona throttled the request: ${text}`)
  if (status < 400 || status >= 500 || status === 408) return error('failed', 'ServerError', `Daytona failed with HTTP ${status}: ${text}`)
  if (/limit exceeded|quota|exceeds maximum/i.test(text))
    return error('quota', 'Quota', `a Daytona limit was reached: ${text}. Release sandboxes, choose a smaller type, or raise the limit`)
  if (/no available runners/i.test(text))
    return error('capacity', 'NoRunner', `Daytona has no capacity: ${text}. Try another type or region`)
  if (/^snapshot .* (?:not found|is not available|is \w+$|is inactive)/i.test(text))
    return error('capacity', 'UnknownType', `${text}. Choose a type from "daytona snapshot list", or a size such as 2cpu-4gb`)
  if (/^region .*not found/i.test(text)) return error('unsuitable', 'location_unknown', `${text}. Check the backend's regions`)
  if (/^region .* is not available/i.test(text))
    return error('quota', 'Quota', `${text}. Change the backend's regions, or ask Daytona for a quota in this one`)
  if (/suspended|credits/i.test(text)) return error('refused', 'account_suspended', `${text}. Check billing in the Daytona dashboard`)
  if (status === 403) return error('denied', 'Forbidden', `Daytona denied ${permission}: ${text}. ${keyAdvice}`)
  const code = status === 404 ? 'NotFound' : status === 409 ? 'Conflict' : 'BadRequest'
  return error('refused', code, `Daytona refused the request with HTTP ${status}: ${text}`)
}
