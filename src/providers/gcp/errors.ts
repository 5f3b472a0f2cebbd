/** Classifies the errors of Google's responses and operations, and rewrites the common ones with a next step. */
import { redact } from '../../lib/redact.ts'
import { CloudError, type Failure } from '../cloud/errors.ts'

export const signInAdvice =
  'Run "gcloud auth application-default login", or set GOOGLE_APPLICATION_CREDENTIALS, where the coordinator or the direct command runs'

/** The organization policies that a setting can meet. */
export const constraintAdvice = {
  'compute.requireOsLogin':
    "Set the backend's osLogin to inherit; the image must then still accept a local user's key, so two-factor OS Login does not work",
  'compute.requireShieldedVm': "Set the backend's shieldedVm to true",
  'compute.vmExternalIpAccess': "Set the backend's privateAddress to true, and connect through a VPN or a jump host",
}

/** Google has no codes for a disk, image or scheduling option that only some types or zones support. */
const aboutPlacement = /machine[ -]?type|disk ?type|architecture|live migration|local[ -]?ssd|resource\.scheduling|unknown zone/i

/** @param code the `reason` of a response, or the `code` of an operation's error */
export const gcpError = (status: number, code: string, message: string, permission: string, retryAfterMs: number | null): CloudError => {
  const text = redact(message).replace(/\.\s*$/, '')
  const error = (failure: Failure, said: string, as = code, action = permission): CloudError =>
    new CloudError(failure, as, said, action, retryAfterMs)
  if (status === 401) return error('credentials', `Google rejected the credentials, which may have expired. ${signInAdvice}`)
  if (/^(?:quotaExceeded|QUOTA_EXCEEDED)$/.test(code))
    return error('quota', `a Compute Engine quota is exhausted: ${text}. Release machines, or request an increase on the Quotas page`)
  if (/RESOURCE_POOL_EXHAUSTED|^RESOURCE_OPERATION_RATE_EXCEEDED$/.test(code))
    return error('capacity', `Compute Engine has no capacity for this machine (${code}): ${text}. Try another type or region`)
  if (status === 429 || /^(?:userR|r)ateLimitExceeded$/.test(code)) return error('throttled', `${permission} was throttled: ${text}`)
  if (code === 'accessNotConfigured')
    return error('refused', `an API is disabled: ${text}. Enable it with "gcloud services enable", then retry`)
  if (/^(?:LOCATION_POLICY_VIOLATED|IP_SPACE_EXHAUSTED)/.test(code) || text.startsWith("Permission denied on 'locations/"))
    return error('unsuitable', `${permission} failed (${code}): ${text}. Try another region`)
  const missing = /Required '([\w.]+)' permission/.exec(text)?.[1]
  if (status === 403 && missing !== undefined)
    return error('denied', `permission ${missing} is missing. Grant the role from "leasehold backend policy"`, code, missing)
  if (status === 403 && /^(?:forbidden|insufficientPermissions|PERMISSION_DENIED)$/.test(code))
    return error('denied', `${permission} was denied: ${text}. Grant the role from "leasehold backend policy"`)
  const isRefusal = status >= 400 && status < 500 && status !== 408
  const constraint = /\b(?:constraints\/|customConstraints\/)([\w.]*\w)/.exec(text)?.[1]
  if (isRefusal && constraint !== undefined) {
    const next =
      (constraintAdvice as Record<string, string>)[constraint] ??
      "Meet it with the backend's tags, regions, types or image, or ask its owner for an exception"
    const isLocal = constraint === 'gcp.resourceLocations' || aboutPlacement.test(text)
    return error(isLocal ? 'unsuitable' : 'refused', `an organization policy refused ${permission}: ${text}. ${next}`)
  }
  // Zones offer different types, so another zone may have this one.
  if (isRefusal && text.includes("field 'resource.machineType'"))
    return error(
      'capacity',
      `${/Machine type with name .*/.exec(text)?.[0] ?? text}. Choose a type from "gcloud compute machine-types list"`,
      'UnknownType',
    )
  if (isRefusal && text.includes('/global/images/') && /not found|cannot be found/.test(text))
    return error('refused', `the image does not exist: ${text}. Choose one from "gcloud compute images list"`, 'UnknownImage')
  if (isRefusal && /\/(?:sub)?networks\//.test(text) && /not found|cannot be found/.test(text))
    return error(
      text.includes('/subnetworks/') ? 'unsuitable' : 'refused',
      `${text}. Set the backend's network and subnet`,
      'UnknownNetwork',
    )
  if (status === 404 && /'projects\/[^/']+'/.test(text)) return error('refused', `${text}. Check the backend's project`, 'UnknownProject')
  const refusal = aboutPlacement.test(text) ? 'unsuitable' : 'refused'
  return error(isRefusal ? refusal : 'failed', `${permission} failed (${code}): ${text}`)
}
