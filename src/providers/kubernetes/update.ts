/** Changes to the labels of a running pod, which its first process reads. */
import { isDirect } from '../../model/direct/labels.ts'
import { backstopTags, guardTags, isArmed, orderToWrite, supersededTags } from '../cloud/guest-tags.ts'
import type { RearmContext, RelabelOutcome, RelabelRequest, ResourceIdentity } from '../contract.ts'
import type { Cluster } from './client.ts'
import { readExact } from './read.ts'
import { whyDown, type KubeObject } from './resources.ts'

/** A UID cannot be changed, so naming it makes the patch fail on any other object with this name. */
export const patchMetadata = (cluster: Cluster, { kind, nativeId, immutableId }: ResourceIdentity, changes: object): Promise<unknown> =>
  cluster.send({ verb: 'patch', resource: `${kind}s`, name: nativeId, body: { metadata: { ...changes, uid: immutableId } } })

/** @throws with the reason unless the pod runs or starts */
export const livePod = async (cluster: Cluster, identity: ResourceIdentity): Promise<KubeObject> => {
  const exact = await readExact(cluster, identity)
  if (exact.is !== 'present') throw new Error(exact.is === 'replaced' ? exact.why : `pod ${identity.nativeId} no longer exists`)
  const down = whyDown(exact.object)
  if (down !== null) throw new Error(`${identity.nativeId}: ${down}`)
  return exact.object
}

export const rearm = async (
  cluster: Cluster,
  identity: ResourceIdentity,
  lifetimeSeconds: number,
  context: RearmContext,
): Promise<void> => {
  const { metadata } = await livePod(cluster, identity)
  if (!context.stands()) throw new Error(`the backstop of ${identity.nativeId} was not moved: the caller may no longer own it`)
  if (context.onlyIfArmed && !isArmed(metadata.labels ?? {})) return
  const order = orderToWrite(metadata.labels ?? {}, context)
  const removed = Object.fromEntries(supersededTags(metadata.labels ?? {}, order).map((key) => [key, null]))
  await patchMetadata(cluster, identity, { labels: { ...removed, ...backstopTags(lifetimeSeconds, order) } })
}

export const relabel = async (cluster: Cluster, identity: ResourceIdentity, { labels, nowMs }: RelabelRequest): Promise<RelabelOutcome> => {
  const exact = await readExact(cluster, identity)
  if (exact.is === 'replaced') return { kind: 'replaced', why: exact.why }
  if (exact.is === 'absent') return { kind: 'ended', why: `pod ${identity.nativeId} no longer exists` }
  if (exact.kind !== 'pod' || !isDirect(exact.object.metadata.labels ?? {}))
    return { kind: 'replaced', why: `${identity.nativeId} is not a direct pod` }
  const down = whyDown(exact.object)
  if (down !== null) return { kind: 'ended', why: down }
  await patchMetadata(cluster, identity, { labels: guardTags(labels, nowMs) })
  return { kind: 'moved' }
}
