/** Classifies the errors of AWS requests, and rewrites the common ones with a next step. */
import { errorText } from '../../lib/redact.ts'
import { noSpotAdvice } from '../../model/provision/spot.ts'
import { CloudError, type Failure } from '../cloud/errors.ts'
import { connectionProblem } from '../cloud/outbound.ts'

const failures: readonly [RegExp, Failure][] = [
  [/^(?:RequestLimitExceeded|Throttling(?:Exception)?|RequestThrottled|RequestResourceCountExceeded)$/, 'throttled'],
  [/^(?:UnauthorizedOperation|AccessDenied(?:Exception)?)$/, 'denied'],
  [/^(?:AuthFailure|InvalidClientTokenId|SignatureDoesNotMatch|ExpiredToken(?:Exception)?|RequestExpired)$/, 'credentials'],
  [
    /^(?:Insufficient\w*Capacity|InsufficientFreeAddressesInSubnet|Unsupported|UnfulfillableCapacity|SpotMaxPriceTooLow|InvalidHostState)$/,
    'capacity',
  ],
  [/LimitExceeded$|^Max\w+Exceeded$/, 'quota'],
  [/^(?:PendingVerification|OptInRequired|VolumeTypeNotAvailableInZone|InvalidSubnetID\.NotFound)$/, 'unsuitable'],
]

/** A type that does not fit the image, and a zone without a default subnet, have only general codes. */
const generalCodes = /^(?:InvalidParameter(?:Value|Combination)?|InvalidInput|UnsupportedOperation)$/
const aboutPlacement = /instance type|availability zone/i

export const signInAdvice =
  'Run "aws login" or "aws sso login", or set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, where the coordinator or the direct command runs'

const keyAdvice = "Check the backend's kmsKey, and that the key is enabled"
const advice: Record<string, string> = {
  TagPolicyViolation: "Correct the backend's tags, and set ownerTag to false if the policy is about the key Owner",
  'InvalidKMSKey.Id': keyAdvice,
  'InvalidKMSKey.InvalidState': keyAdvice,
  PendingVerification: 'Wait until AWS has verified the new account, which can take some hours',
}

const explain = (failure: Failure, code: string, text: string, action: string, region: string): string => {
  if (failure === 'credentials')
    return code.includes('Expired')
      ? `the AWS credentials have expired (${code}). ${signInAdvice}`
      : `AWS rejected the credentials in ${region} (${code}). Check that the access key is active and that the region is enabled for the account`
  if (failure === 'quota')
    return `an EC2 quota is exhausted in ${region} (${code}): ${text}. Release machines, or request an increase in the Service Quotas console`
  if (failure === 'capacity') return `EC2 has no capacity for this machine in ${region} (${code}): ${text}. Try another type or region`
  return `${action} failed in ${region} (${code}): ${text}${code in advice ? `. ${advice[code]}` : ''}`
}

/** AWS's message names the permission, which may be of another service, the resource, and the kind of policy that denied it. */
const denial = (code: string, text: string, request: string, region: string): CloudError => {
  const said = /not authorized to perform: (.*?)(?:\.? Encoded authorization.*)?$/s.exec(text)?.[1]
  const action = said?.split(' ')[0] ?? request
  const blocker = /explicit deny.*|no (?!identity-based|resource-based).* allows/.exec(said ?? '')?.[0]
  if (blocker === undefined) {
    const message = `permission ${action} is missing in ${region}${said ? ` (${said})` : ''}. Attach the policy from "leasehold backend policy"`
    return new CloudError('denied', code, message, action)
  }
  const next = "Attaching a policy will not help: meet that policy's conditions with the backend's tags, regions or types, or ask its owner"
  const move = `The backend stores the region ${region}; if the account allows only another, run "leasehold backend update NAME --set regions=REGION"`
  return new CloudError('denied', 'PolicyDenied', `AWS denied ${said}. ${next}. ${move}`, `${action} (${blocker})`)
}

/** A denial does not say which condition failed, and the policy of AWS's Free Plan denies every spot launch. */
export const spotLaunchError = (error: unknown): unknown => {
  if (!(error instanceof CloudError) || error.code !== 'PolicyDenied') return error
  const next = `If the account allows no spot instances, as on the Free Plan, ${noSpotAdvice}; otherwise meet that policy's conditions with the backend's tags, regions or types`
  return new CloudError('denied', error.code, `AWS denied a spot launch: ${error.action}. ${next}`, error.action)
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
  if (status === 0) {
    const why = connectionProblem(error, "Check the region's name and the network")
    return new CloudError('failed', code, `${action} got no answer from AWS in ${region}: ${why}`, action)
  }
  const text = errorText(error).replace(/\.$/, '')
  // AWS gives both of these refusals the same general code.
  if (text.includes('image is not eligible for Free Tier')) {
    const next = "Choose a free image with --image or the backend's image, or upgrade the account's plan"
    return new CloudError('refused', code, `the account's Free Plan does not allow this image (${code}). ${next}`, action)
  }
  if (text.includes('not eligible for Free Tier')) {
    const next = "Choose c7i-flex.large or t3.small with --type or the backend's types, or upgrade the account's plan"
    return new CloudError('quota', code, `the account's Free Plan does not allow this instance type (${code}). ${next}`, action)
  }
  const isRefusal = status >= 400 && status < 500 && status !== 408
  const refusal = generalCodes.test(code) && aboutPlacement.test(text) ? 'unsuitable' : 'refused'
  const failure = failures.find(([pattern]) => pattern.test(code))?.[1] ?? (isRefusal ? refusal : 'failed')
  if (failure === 'denied') return denial(code, text, action, region)
  return new CloudError(failure, code === 'AddressLimitExceeded' ? 'NoAddress' : code, explain(failure, code, text, action, region), action)
}
