/** Classifies the errors of Azure Resource Manager, and rewrites the common ones with a next step. */
import { redact } from '../../lib/redact.ts'
import { CloudError, type Failure } from '../cloud/errors.ts'

export interface ArmError {
  code?: string
  message?: string
  target?: string
}

export const signInAdvice = `Run "az login" or set AZURE_TENANT_ID, AZURE_CLIENT_ID and AZURE_CLIENT_SECRET where the coordinator or the direct command runs, or set the backend's credential to managed-identity`

const failureOf = (status: number, code: string, text: string): Failure => {
  if (status === 429) return 'throttled'
  if (status === 401) return 'credentials'
  if (code.endsWith('AuthorizationFailed')) return 'denied'
  if (/AllocationFailed$|^Overconstrained|^SkuNotAvailable$|NotAvailableForSubscription$|^SubnetIsFull$/.test(code)) return 'capacity'
  if (/Quota|LimitReached$/.test(code) || (code === 'OperationNotAllowed' && /quota/i.test(text))) return 'quota'
  return status >= 400 && status < 500 && status !== 408 ? 'refused' : 'failed'
}

const ownCode = ({ code = 'Unknown', target = '' }: ArmError): string => {
  if (code === 'InvalidParameter' && target === 'vmSize') return 'UnknownType'
  return code.endsWith('ImageNotFound') || target.startsWith('imageReference') ? 'UnknownImage' : code
}

const advice: Record<string, string> = {
  credentials: signInAdvice,
  capacity: 'Try another size, zone or region',
  quota: 'Release machines, or request an increase on the Quotas page of the Azure portal',
  UnknownType: 'List the sizes with "az vm list-skus --location REGION"',
  UnknownImage: 'List the images with "az vm image list"',
  ResourceGroupNotFound: 'The next lease creates it, or run "az group create"',
  SubscriptionNotFound: 'Check the subscription id with "az account list"',
  MissingSubscriptionRegistration: 'Run "az provider register" for Microsoft.Compute and Microsoft.Network',
}

/** @param status 0 for the error of a failed operation */
export const armError = (status: number, error: ArmError, action: string, retryAfterMs: number | null = null): CloudError => {
  const text = redact(error.message ?? '').replace(/\.?\s*$/, '')
  const code = ownCode(error)
  const failure = failureOf(status, code, text)
  if (failure === 'denied') {
    // With a linked resource, such as a subnet, the message names the missing permission last.
    const missing = [...text.matchAll(/action(?:\(s\))? '([^']+)'/g)].at(-1)?.[1] ?? action
    return new CloudError(failure, code, `permission ${missing} is missing. Assign the role from "leasehold backend policy"`, missing)
  }
  const next = advice[code] ?? advice[failure]
  return new CloudError(failure, code, `${action} failed (${error.code}): ${text}${next ? `. ${next}` : ''}`, action, retryAfterMs)
}
