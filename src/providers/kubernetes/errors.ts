/** Classifies the `Status` of a failed request, and adds a next step. */
import { redact } from '../../lib/redact.ts'
import { CloudError, type Failure } from '../cloud/errors.ts'
import { signInAdvice } from './credentials.ts'

export interface Status {
  reason?: string
  message?: string
  details?: { name?: string; kind?: string; retryAfterSeconds?: number; causes?: { reason?: string }[] }
}

export const roleAdvice = 'Bind the Role from "leasehold backend policy"'

/** @param action the RBAC verb and resource, such as `list secrets` */
export const statusError = (status: number, { reason, message, details }: Status, action: string, namespace: string): CloudError => {
  const text = redact(message ?? `HTTP ${status}`).replace(/\.?\s*$/, '')
  const error = (failure: Failure, code: string, said: string): CloudError =>
    new CloudError(failure, code, said, action, details?.retryAfterSeconds ? details.retryAfterSeconds * 1000 : null)
  const failed = `${action} failed: ${text}`
  if (status === 401) return error('credentials', 'Unauthorized', `the cluster rejected the credentials. ${signInAdvice}`)
  // Concurrent creates conflict on the usage of a ResourceQuota, and nothing is created then.
  if (status === 429 || (reason === 'Conflict' && details?.kind === 'resourcequotas')) return error('throttled', 'TooManyRequests', failed)
  if (status === 404 && details?.kind === 'namespaces')
    return error('refused', 'namespace_missing', `namespace ${namespace} does not exist. For new boxes, create it or choose another`)
  if (details?.causes?.some((cause) => cause.reason === 'NamespaceTerminating'))
    return error('refused', 'namespace_missing', `namespace ${namespace} is being deleted. Add a backend for another namespace`)
  if (status === 410) return error('refused', 'Expired', `${action} failed: the continue token expired. The next sweep lists again`)
  if (status === 403 && text.includes('exceeded quota'))
    return error('quota', 'Forbidden', `${failed}. Release leases, choose a smaller --type, or raise the ResourceQuota`)
  if (status === 403 && / cannot \w+ resource /.test(text)) {
    // Deleting a namespace also deletes its Role.
    const or = /^get (?:namespaces|pods)$/.test(action) ? ', or the namespace does not exist' : ''
    return error('denied', 'Forbidden', `permission "${action}" is missing in namespace ${namespace}${or}. ${roleAdvice}`)
  }
  if (status === 403 || status === 422) {
    const next = text.includes('PodSecurity')
      ? "Set the backend's runAsUser"
      : "Meet the cluster's policies with the backend's tags, podOverlay or types"
    return error('refused', 'admission_denied', `${failed}. ${next}`)
  }
  return error(status >= 400 && status < 500 && status !== 408 ? 'refused' : 'failed', reason ?? `HTTP${status}`, failed)
}
