/** Classifies the errors of AWS requests, and rewrites the common ones with a next step. */
import { errorText } from '../../lib/redact.ts'
import { CloudError, type Failure } from '../cloud/errors.ts'

const failures: readonly [RegExp, Failure][] = [
  [/^(?:RequestLimitExceeded|Throttling(?:Exception)?|RequestThrottled|RequestResourceCountExceeded)$/, 'throttled'],
  [/^(?:UnauthorizedOperation|AccessDenied(?:Exception)?)$/, 'denied'],
  [/^(?:AuthFailure|InvalidClientTokenId|SignatureDoesNotMatch|ExpiredToken(?:Exception)?|RequestExpired)$/, 'credentials'],
  [
    /^(?:Insufficient\w*Capacity|InsufficientFreeAddressesInSubnet|Unsupported|UnfulfillableCapacity|SpotMaxPriceTooLow|InvalidHostState)$/,
    'capacity',
  ],
  [/LimitExceeded$|^Max\w+Exceeded$/, 'quota'],
]

export const signInAdvice =
  'Run "aws login" or "aws sso login", or set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, where the coordinator or the direct command runs'

const explain = (failure: Failure, code: string, text: string, action: string, region: string): string => {
  if (failure === 'denied') return `permission ${action} is missing in ${region}. Attach the policy from "leasehold backend policy"`
  if (failure === 'credentials')
    return code.includes('Expired')
      ? `the AWS credentials have expired (${code}). ${signInAdvice}`
      : `AWS rejected the credentials in ${region} (${code}). Check that the access key is active and that the region is enabled for the account`
  if (failure === 'quota')
    return `an EC2 quota is exhausted in ${region} (${code}): ${text}. Release machines, or request an increase in the Service Quotas console`
  if (failure === 'capacity') return `EC2 has no capacity for this machine in ${region} (${code}): ${text}. Try another type or region`
  if (code === 'ENOTFOUND') return `cannot reach AWS in ${region}: ${text}. Check the region's name and the network`
  return `${action} failed in ${region} (${code}): ${text}`
}

export const awsError = (error: unknown, action: string, region: string): CloudError => {
  if (error instanceof CloudError) return error
  const { name = 'Error', code: system, $metadata } = error as { name?: string; code?: string; $metadata?: { httpStatusCode?: number } }
  const status = $metadata?.httpStatusCode ?? 0
  const code = (system ?? name).replace(/^(?:Client|Server)\./, '')
  // Without an AWS error code the answer may be a proxy's error page, which proves nothing whatever its status.
  if (status > 0 && /^(?:(?:Syntax|Type)?Error|Unknown(?:Error)?)$/.test(code)) {
    const message = `${action} in ${region} got HTTP ${status} with a body that is not from AWS. Check the region's name, the endpoint and any proxy`
    return new CloudError('failed', 'InvalidResponse', message, action)
  }
  const isRefusal = status >= 400 && status < 500 && status !== 408
  const failure = failures.find(([pattern]) => pattern.test(code))?.[1] ?? (isRefusal ? 'refused' : 'failed')
  return new CloudError(failure, code, explain(failure, code, errorText(error).replace(/\.$/, ''), action, region), action)
}
