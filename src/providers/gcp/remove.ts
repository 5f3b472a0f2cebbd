/** Deletes one resource by its numeric id, which Google never reuses. */
import { errorText } from '../../lib/redact.ts'
import { hasCode } from '../cloud/errors.ts'
import type { CallContext, OperationOutcome, RemoveOutcome, ResourceIdentity } from '../contract.ts'
import { failureOf, orMissing, type Gcp, type Operation } from './client.ts'
import { get, locate, renamed } from './read.ts'
import { describe, zoneOf } from './resources.ts'

export const manualRemoval = (resource: ResourceIdentity): string =>
  `gcloud compute ${resource.kind}s delete ${resource.nativeId} --zone ${zoneOf(resource)} --project ${resource.scope.replace(/^gcp:/, '')}`

export const removeResource = async (gcp: Gcp, resource: ResourceIdentity, context: CallContext): Promise<RemoveOutcome> => {
  const place = locate(gcp, resource)
  const item = await get(gcp, place, context)
  if (!item) return { kind: 'gone', requestId: null, request: 'none' }
  if (renamed(resource, item) !== null || describe(gcp, place.kind, item).fixedAttemptToken === null)
    return { kind: 'blocked', by: `the name ${item.name}, which is not the one that Leasehold gave it` }
  if (item.deletionProtection) return { kind: 'blocked', by: 'its deletion protection' }
  try {
    // No requestId: a retry with the same one would return a failed operation again.
    const started = await orMissing<Operation>(
      gcp,
      { permission: `compute.${place.kind}s.delete`, method: 'DELETE', path: place.path },
      context,
    )
    return started
      ? { kind: 'accepted', requestId: started.name, operation: started.name }
      : { kind: 'gone', requestId: null, request: 'redundant' }
  } catch (error) {
    if (hasCode(error, /^resource(?:NotReady|InUseByAnotherResource)$/))
      return { kind: 'retryLater', why: errorText(error), afterSeconds: 15 }
    throw error
  }
}

export const pollRemoval = async (gcp: Gcp, resource: ResourceIdentity, name: string, context: CallContext): Promise<OperationOutcome> => {
  const { zone, kind } = locate(gcp, resource)
  const path = `${gcp.root}/zones/${zone}/operations/${name}`
  const operation = await gcp.send<Operation>({ permission: 'compute.zoneOperations.get', path }, context)
  if (operation.status !== 'DONE') return { kind: 'running' }
  const failure = failureOf(operation, `compute.${kind}s.delete`)
  return failure ? { kind: 'failed', why: failure.message } : { kind: 'done' }
}
