/** Tells an outage of a cloud's sign-in service from its rejection of the credentials. */
import { CloudError } from './errors.ts'

interface RequestFailure {
  code?: unknown
  status?: unknown
  statusCode?: unknown
  $metadata?: { httpStatusCode?: unknown }
  cause?: unknown
}

const noAnswer = /^(?:ECONN(?:REFUSED|RESET|ABORTED)|ETIMEDOUT|ENOTFOUND|EAI_AGAIN|E(?:HOST|NET)UNREACH|EPIPE)$/

/** Whether a client library's error or response shows that the service gave no answer, was overloaded or failed. */
export const isOutage = (failure: unknown): boolean => {
  if (typeof failure !== 'object' || failure === null) return false
  const { code, status, statusCode, $metadata, cause } = failure as RequestFailure
  const httpStatus = Number(status ?? statusCode ?? $metadata?.httpStatusCode)
  return httpStatus >= 500 || httpStatus === 429 || httpStatus === 408 || noAnswer.test(String(code)) || isOutage(cause)
}

export const signInOutage = (cloud: string, cause: string): CloudError =>
  new CloudError(
    'failed',
    'SignInUnavailable',
    `the sign-in service of ${cloud} is unavailable (${cause}). Try again, and check the network and any proxy`,
  )
