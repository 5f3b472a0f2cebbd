/** Changes to a running VM: its tags, which the guest reads, and its SSH access. */
import { isDirect } from '../../model/direct/labels.ts'
import { backstopTags, grantTags, guardTags, isArmed, orderToWrite, supersededTags } from '../cloud/guest-tags.ts'
import type { Tags } from '../cloud/tags.ts'
import type { RearmContext, RefreshOutcome, RelabelOutcome, RelabelRequest, ResourceIdentity } from '../contract.ts'
import { getExact, type Arm } from './client.ts'
import { ensureSecurityGroup, groupPrefix } from './network.ts'
import { addressOf, readExact, type Exact } from './read.ts'
import { idOf, tagsOf, whyDown, type ArmResource } from './resources.ts'

/** Unlike a PATCH of the resource, the tags API leaves the other tags as they are. */
export const mergeTags = (arm: Arm, id: string, tags: Tags, operation: 'Merge' | 'Delete' = 'Merge'): Promise<unknown> =>
  arm.send('patch', `${id}/providers/Microsoft.Resources/tags/default`, { operation, properties: { tags } })

const existingVm = async (arm: Arm, identity: ResourceIdentity): Promise<Exact & { is: 'present' }> => {
  const exact = await readExact(arm, identity)
  if (exact.is !== 'present') throw new Error(exact.is === 'replaced' ? exact.why : `VM ${identity.nativeId} no longer exists`)
  return exact
}

const runningVm = async (arm: Arm, identity: ResourceIdentity): Promise<Exact & { is: 'present' }> => {
  const exact = await existingVm(arm, identity)
  const down = whyDown(exact.resource)
  if (down !== null) throw new Error(`${identity.nativeId}: ${down}`)
  return exact
}

export const rearm = async (arm: Arm, identity: ResourceIdentity, lifetimeSeconds: number, context: RearmContext): Promise<void> => {
  const { id, resource } = await existingVm(arm, identity)
  if (!context.stands()) throw new Error(`the backstop of ${identity.nativeId} was not moved: the caller may no longer own it`)
  const tags = tagsOf(resource)
  if (context.onlyIfArmed && !isArmed(tags)) return
  const order = orderToWrite(tags, context)
  await mergeTags(arm, id, backstopTags(lifetimeSeconds, order))
  const old = supersededTags(tags, order).map((key) => [key, tags[key] ?? ''] as const)
  // The guest ignores superseded tags, and the next call deletes any that remain.
  if (old.length > 0) await mergeTags(arm, id, Object.fromEntries(old), 'Delete').catch(() => {})
}

export const grant = async (arm: Arm, identity: ResourceIdentity, publicKey: string): Promise<void> => {
  await mergeTags(arm, (await runningVm(arm, identity)).id, grantTags(publicKey))
}

export const relabel = async (
  arm: Arm,
  identity: ResourceIdentity,
  { labels, nowMs, evenIfStopped }: RelabelRequest,
): Promise<RelabelOutcome> => {
  const exact = await readExact(arm, identity)
  if (exact.is === 'replaced') return { kind: 'replaced', why: exact.why }
  if (exact.is === 'absent') return { kind: 'ended', why: `VM ${identity.nativeId} no longer exists` }
  if (exact.kind !== 'vm' || !isDirect(tagsOf(exact.resource)))
    return { kind: 'replaced', why: `${identity.nativeId} is not a direct machine` }
  const down = whyDown(exact.resource)
  const isRetainable = evenIfStopped && exact.resource.properties.provisioningState !== 'Deleting'
  if (down !== null && !isRetainable) return { kind: 'ended', why: down }
  await mergeTags(arm, exact.id, guardTags(labels, nowMs))
  return { kind: 'moved' }
}

/** Restores the SSH rule, and moves the NIC to the current security group if `sshCidrs` has changed. */
export const refreshAccess = async (arm: Arm, identity: ResourceIdentity): Promise<RefreshOutcome> => {
  const { base } = await runningVm(arm, identity)
  const address = await addressOf(arm, base)
  if (!address) return { warning: `VM ${base} has no public address; set privateAddress on the backend` }
  if (arm.config.securityGroups.length > 0) return { warning: null, address }
  const id = idOf(arm, 'nic', base)
  const nic = await getExact<ArmResource>(arm, id)
  const attached = nic?.properties.networkSecurityGroup?.id?.toLowerCase()
  // Removing the group is how an operator isolates a machine, so it is not put back.
  if (!nic || !attached?.includes(`/${groupPrefix}`))
    return { warning: `VM ${base} is not in a ${groupPrefix}* security group, so SSH may be blocked`, address }
  const current = await ensureSecurityGroup(arm)
  const moved = { ...nic, properties: { ...nic.properties, networkSecurityGroup: { id: current } } }
  if (attached !== current.toLowerCase()) await arm.send('put', id, moved, { 'if-match': nic.etag ?? '*' })
  return { warning: null, address }
}
