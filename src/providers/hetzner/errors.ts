/** Classifies Hetzner's errors by their code, because one HTTP status covers several causes. */
import { redact } from '../../lib/redact.ts'
import { CloudError, type Failure } from '../cloud/errors.ts'

export interface ErrorBody {
  code: string
  message: string
  details?: { fields?: { name?: string }[] } | null
}

export const tokenAdvice = 'Create a Read & Write API token under Security in the Hetzner Console'

/** Hetzner refills one request a second. `RateLimit-Reset` is the time of full recovery, so it is no retry delay. */
const retryAfterMs = 5000

/** @param status of the response; 400 for the error of an action */
export const hetznerError = (status: number, { code, message, details }: ErrorBody, request: string): CloudError => {
  const text = redact(message).replace(/\.\s*$/, '')
  const error = (failure: Failure, said: string, as = code): CloudError =>
    new CloudError(failure, as, said, request, failure === 'throttled' ? retryAfterMs : null)
  if (code === 'rate_limit_exceeded') return error('throttled', `${request} exceeded the project's rate limit`)
  if (code === 'unauthorized') return error('credentials', `Hetzner rejected the API token, which may have been revoked. ${tokenAdvice}`)
  if (code === 'token_readonly' || code === 'forbidden') return error('denied', `${request} was denied (${code}): ${text}. ${tokenAdvice}`)
  if (/^(?:resource_limit_exceeded|primary_ip_limit)$/.test(code))
    return error(
      'quota',
      `a Hetzner limit is reached: ${text}. Release servers, or request an increase under Limits in the Hetzner Console`,
    )
  if (/^(?:resource_unavailable|placement_error|no_space_left_in_location|maintenance)$/.test(code))
    return error('capacity', `Hetzner cannot serve ${request} now (${code}): ${text}. Retry later, or try another type or region`)
  const about = code === 'invalid_input' ? [text, ...(details?.fields ?? []).map(({ name }) => name)].join(' ') : ''
  if (/\bimage\b/.test(about))
    return error(
      /architecture|disk|server[ _]type/.test(about) ? 'unsuitable' : 'refused',
      `the image cannot be used: ${text}. Choose one from "hcloud image list"`,
      'UnknownImage',
    )
  // Locations offer different types, so another one may have this type.
  if (code === 'invalid_server_type' || /server[ _]type/.test(about))
    return error('capacity', `the server type cannot be used: ${text}. Choose one from "hcloud server-type list"`, 'UnknownType')
  if (/\blocation\b/.test(about)) return error('unsuitable', `the location cannot be used: ${text}. Check the backend's regions`)
  const isRefusal = status >= 400 && status < 500 && status !== 408 && !/^(?:conflict|locked|timeout)$/.test(code)
  return error(isRefusal ? 'refused' : 'failed', `${request} failed (${code}): ${text}`)
}
