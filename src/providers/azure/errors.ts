/** Classifies the errors of Azure Resource Manager, and rewrites the common ones with a next step. */
import { redact } from '../../lib/redact.ts'
import { shellWord } from '../../lib/shell-variables.ts'
import { noSpotAdvice } from '../../model/provision/spot.ts'
import { CloudError, type Failure } from '../cloud/errors.ts'

export interface ArmError {
  code?: string
  message?: string
  target?: string
  details?: ArmError[]
}

export const signInAdvice = `Run "az login" or set AZURE_TENANT_ID, AZURE_CLIENT_ID and AZURE_CLIENT_SECRET where the coordinator or the direct command runs, or set the backend's credential to managed-identity`

/** A failed operation has no status, so its code must show that the error will repeat. */
const isPermanent = /^(?:BadRequest|InvalidParameter|RequestDisallowedByPolicy|UnknownImage)$|Marketplace|Purchase/

const placementCodes = /^(?:UnknownType|RequestDisallowedByAzure|LocationNotAvailableForResourceType)$|AvailabilityZone/
/** A size that does not fit the image or the disk, and a policy on sizes or regions, have only general codes. */
const aboutPlacement = /\b(?:VM|virtual machine)(?: of)? size|allowed locations/i

const failureOf = (status: number, code: string, text: string): Failure => {
  if (status === 429) return 'throttled'
  if (status === 401) return 'credentials'
  if (code.endsWith('AuthorizationFailed')) return 'denied'
  if (/AllocationFailed$|^Overconstrained|^SkuNotAvailable$|NotAvailableForSubscription$|^SubnetIsFull$/.test(code)) return 'capacity'
  if (/Quota|LimitReached$|^NoSpot$|^NoAddress$/.test(code) || (code === 'OperationNotAllowed' && /quota/i.test(text))) return 'quota'
  if (status !== 0 && (status < 400 || status >= 500 || status === 408)) return 'failed'
  if (placementCodes.test(code) || aboutPlacement.test(text)) return 'unsuitable'
  return status !== 0 || isPermanent.test(code) ? 'refused' : 'failed'
}

const ownCode = ({ code = 'Unknown', target = '' }: ArmError): string => {
  if (code === 'InvalidParameter' && target === 'vmSize') return 'UnknownType'
  if (code === 'AzureSpotFeatureNotEnabledForSubscription') return 'NoSpot'
  if (/PublicIp\w*CountLimitReached$/i.test(code)) return 'NoAddress'
  return code.endsWith('ImageNotFound') || target.startsWith('imageReference') ? 'UnknownImage' : code
}

const planAdvice = `Set the backend's plan to the one from "az vm image show", and accept its terms with "az vm image terms accept"`

const advice: Record<string, string> = {
  credentials: signInAdvice,
  capacity: 'Try another size, zone or region',
  quota: 'Release machines, choose another size with --type, or request an increase on the Quotas page of the Azure portal',
  NoAddress: 'Release machines, or request more public IP addresses on the Quotas page of the Azure portal',
  NoSpot: `This subscription has no spot VMs: ${noSpotAdvice}`,
  RequestDisallowedByPolicy: "Meet the policy with the backend's tags, regions, types or privateAddress, or ask its owner for an exemption",
  DenyAssignmentAuthorizationFailed: 'Assigning a role will not help: use another resource group, or ask the owner of the deny assignment',
  VMMarketplaceInvalidInput: planAdvice,
  MarketplacePurchaseEligibilityFailed: planAdvice,
  ResourcePurchaseValidationFailed: planAdvice,
  UnknownType: 'List the sizes with "az vm list-skus --location REGION"',
  UnknownImage: 'List the images with "az vm image list"',
  ResourceGroupNotFound: 'The next lease creates it, or run "az group create"',
  SubscriptionNotFound: 'Check the subscription id with "az account list"',
  MissingSubscriptionRegistration: 'Run "az provider register" for Microsoft.Compute and Microsoft.Network',
}

/** The tenant that issued an access token; a placeholder if the token does not show it. */
const tenantOf = (token: string): string => {
  const claims = Buffer.from(token.split('.')[1] ?? '', 'base64url').toString()
  return /"tid"\s*:\s*"([\da-f-]{36})"/i.exec(claims)?.[1] ?? 'TENANT_ID'
}

interface Challenged {
  endpoint: string
  action: string
  token: string
}

/** Azure answers a write without multi-factor authentication with a claims challenge, which a plain "az login" often does not meet. */
export const challengeError = (wwwAuthenticate: string | undefined, { endpoint, action, token }: Challenged): CloudError | null => {
  const claims = /\bclaims="([\w+/=-]+)"/.exec(wwwAuthenticate ?? '')?.[1]
  if (claims === undefined) return null
  const login = `az login --tenant ${tenantOf(token)} --scope ${shellWord(`${endpoint}/.default`)} --claims-challenge ${shellWord(claims)}`
  return new CloudError(
    'credentials',
    'ClaimsChallenge',
    `${action} needs a stronger sign-in, such as multi-factor authentication. Run "az logout", and then "${login}"`,
    action,
  )
}

/** @param status 0 for the error of a failed operation */
export const armError = (status: number, error: ArmError, action: string, retryAfterMs: number | null = null): CloudError => {
  const details = Array.isArray(error.details) ? error.details.map((one) => one.message) : []
  const text = redact([...new Set([error.message, ...details])].join(' ')).replace(/\.?\s*$/, '')
  const code = ownCode(error)
  const failure = failureOf(status, code, text)
  if (failure === 'denied' && !(code in advice)) {
    // With a linked resource, such as a subnet, the message names the missing permission last.
    const missing = [...text.matchAll(/action(?:\(s\))? '([^']+)'/g)].at(-1)?.[1] ?? action
    return new CloudError(failure, code, `permission ${missing} is missing. Assign the role from "leasehold backend policy"`, missing)
  }
  const next = advice[code] ?? advice[failure]
  return new CloudError(failure, code, `${action} failed (${error.code}): ${text}${next ? `. ${next}` : ''}`, action, retryAfterMs)
}
