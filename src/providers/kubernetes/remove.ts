/** Deletes one object, with its UID and resourceVersion as preconditions. */
import { hasCode, isFailure } from '../cloud/errors.ts'
import type { AlreadyEnding, OperationOutcome, Precondition, RemoveOutcome, ResourceIdentity } from '../contract.ts'
import type { Cluster } from './client.ts'
import type { KubernetesConfig } from './config.ts'
import { readExact } from './read.ts'
import { companionsOf, describe, whyDown, type KubeObject } from './resources.ts'

const accepted: RemoveOutcome = { kind: 'accepted', requestId: null, operation: 'delete' }

/** A status report between the read and the delete also fails the precondition. */
const tries = 5

/** Leasehold never removes a finalizer or forces a deletion: the pod might still be running. */
const terminating = ({ metadata, spec }: KubeObject, now: number, stuckSeconds: number): RemoveOutcome => {
  const { deletionTimestamp = '', finalizers = [] } = metadata
  if (now - Date.parse(deletionTimestamp) <= stuckSeconds * 1000) return accepted
  const cause = finalizers.length > 0 ? `finalizer ${finalizers.join(', ')}` : `node ${spec?.nodeName}, which has not stopped the pod`
  const next = finalizers.length > 0 ? 'Check its controller, or remove the finalizer with "kubectl edit"' : 'Check the node'
  return { kind: 'blocked', by: `${cause}: ${metadata.name} should have terminated at ${deletionTimestamp}. ${next}` }
}

export const pollDeletion = async (cluster: Cluster, config: KubernetesConfig, identity: ResourceIdentity): Promise<OperationOutcome> => {
  const exact = await readExact(cluster, identity)
  if (exact.is !== 'present') return { kind: 'done' }
  const state = exact.object.metadata.deletionTimestamp ? terminating(exact.object, cluster.serverTime(), config.stuckSeconds) : accepted
  return state.kind === 'blocked' ? { kind: 'failed', why: `blocked by ${state.by}` } : { kind: 'running' }
}

export const removeObject = async (
  cluster: Cluster,
  config: KubernetesConfig,
  identity: ResourceIdentity,
  { version }: Precondition = {},
): Promise<RemoveOutcome> => {
  let unanswered: Error | null = null
  for (let left = tries; left > 0; left--) {
    // A refused read is not a refused delete: a deleted namespace takes its Role with it.
    const exact = await readExact(cluster, identity).catch((error: unknown) => {
      throw isFailure(error, 'denied') ? new Error(error.message) : error
    })
    // After a request whose response was lost, the deletion is this call's own.
    const outside: AlreadyEnding = unanswered ? {} : { request: left === tries ? 'none' : 'redundant' }
    if (exact.is === 'absent') return { kind: 'gone', requestId: null, ...outside }
    if (exact.is === 'replaced') return { kind: 'blocked', by: `a different object with its name: ${exact.why}` }
    const { kind, object } = exact
    const { name, uid, resourceVersion, deletionTimestamp } = object.metadata
    const why = kind === 'pod' && !unanswered ? whyDown(object) : null
    if (deletionTimestamp)
      return { ...terminating(object, cluster.serverTime(), config.stuckSeconds), ...outside, ...(why !== null && { why }) }
    if (unanswered) throw unanswered
    if (version !== undefined && version !== describe(identity.scope, kind, object).version)
      return { kind: 'changed', why: `the labels or owners of ${kind} ${name} have changed` }
    // In the foreground, the pod stays until its service and secret are deleted.
    const propagationPolicy = kind === 'pod' && companionsOf(config).length > 0 ? 'Foreground' : 'Background'
    const body = { preconditions: { uid, resourceVersion }, propagationPolicy }
    try {
      if (await cluster.lookUp({ verb: 'delete', resource: `${kind}s`, name, body })) return accepted
    } catch (error) {
      // The next read shows whether a delete without an answer took effect. It is not sent again.
      if (isFailure(error, 'failed') && left > 1) unanswered = error
      else if (!hasCode(error, /^Conflict$/)) throw error
    }
  }
  return { kind: 'changed', why: `${identity.kind} ${identity.nativeId} changed ${tries} times in a row` }
}
