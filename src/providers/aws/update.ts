/** Changes to a running instance: its tags, which the guest reads, and its SSH access. */
import type { Instance } from '@aws-sdk/client-ec2'
import { isDirect } from '../../model/direct/labels.ts'
import { backstopTags, grantTags, guardTags, isArmed, orderToWrite, supersededTags } from '../cloud/guest-tags.ts'
import type { Tags } from '../cloud/tags.ts'
import type { CallContext, RearmContext, RefreshOutcome, RelabelOutcome, RelabelRequest, ResourceIdentity } from '../contract.ts'
import type { Account, Ec2 } from './client.ts'
import { byId } from './lookup.ts'
import { ensureGroup, groupPrefix } from './network.ts'
import { locate } from './read.ts'
import { tagList, tagMap, type Described } from './resources.ts'

const readInstance = async (
  account: Account,
  resource: ResourceIdentity,
  context: CallContext,
): Promise<Partial<Described> & { ec2: Ec2 }> => {
  const { ec2 } = locate(account, resource)
  const item = await byId(ec2, 'instance', resource.immutableId, context)
  const token = resource.facts['clientToken']
  if (item && token !== undefined && item.found.resource.facts['clientToken'] !== token)
    throw new Error(`${resource.nativeId} does not have the recorded client token`)
  return { ec2, ...item }
}

const isUp = (instance: Instance | undefined): boolean => instance?.State?.Name === 'running' || instance?.State?.Name === 'pending'
const stateText = (id: string, instance: Instance | undefined): string => `instance ${id} is ${instance?.State?.Name ?? 'not visible'}`

const writeTags = (ec2: Ec2, { immutableId }: ResourceIdentity, tags: Tags, context: CallContext): Promise<unknown> =>
  ec2.send('CreateTags', { Resources: [immutableId], Tags: tagList(tags) }, context)

export const rearm = async (
  account: Account,
  resource: ResourceIdentity,
  lifetimeSeconds: number,
  context: RearmContext,
): Promise<void> => {
  const { ec2, instance, found } = await readInstance(account, resource, context)
  if (found?.existence !== 'exists') throw new Error(`cannot move the backstop: ${stateText(resource.nativeId, instance)}`)
  if (!context.stands()) throw new Error(`the backstop of ${resource.nativeId} was not moved: the caller may no longer own it`)
  if (context.onlyIfArmed && !isArmed(tagMap(instance?.Tags))) return
  const order = orderToWrite(tagMap(instance?.Tags), context)
  await writeTags(ec2, resource, backstopTags(lifetimeSeconds, order), context)
  const old = supersededTags(tagMap(instance?.Tags), order).map((Key) => ({ Key }))
  // The guest ignores superseded tags, and the next call deletes any that remain.
  if (old.length > 0) await ec2.send('DeleteTags', { Resources: [resource.immutableId], Tags: old }, context).catch(() => {})
}

export const grant = async (account: Account, resource: ResourceIdentity, publicKey: string, context: CallContext): Promise<void> => {
  await writeTags(locate(account, resource).ec2, resource, grantTags(publicKey), context)
}

export const addLabels = async (account: Account, resource: ResourceIdentity, labels: Tags, context: CallContext): Promise<void> => {
  await writeTags(locate(account, resource).ec2, resource, labels, context)
}

export const relabel = async (
  account: Account,
  resource: ResourceIdentity,
  { labels, nowMs, evenIfStopped }: RelabelRequest,
  context: CallContext,
): Promise<RelabelOutcome> => {
  const { ec2, instance } = await readInstance(account, resource, context)
  if (!instance) return { kind: 'unknown', error: stateText(resource.nativeId, instance) }
  const isRetainable = evenIfStopped && ['stopping', 'stopped'].includes(instance.State?.Name ?? '')
  if (!isUp(instance) && !isRetainable) return { kind: 'ended', why: stateText(resource.nativeId, instance) }
  if (!isDirect(tagMap(instance.Tags))) return { kind: 'replaced', why: `${resource.nativeId} is not a direct machine` }
  await writeTags(ec2, resource, guardTags(labels, nowMs), context)
  return { kind: 'moved' }
}

/** Restores the SSH rule, and moves the instance to the current group if `sshCidrs` has changed. */
export const refreshAccess = async (account: Account, resource: ResourceIdentity, context: CallContext): Promise<RefreshOutcome> => {
  const { ec2, instance, found } = await readInstance(account, resource, context)
  if (instance?.State?.Name !== 'running') return { warning: stateText(resource.nativeId, instance) }
  if (!found?.address) return { warning: `instance ${resource.nativeId} has no public address; set privateAddress on the backend` }
  const { address } = found
  if (ec2.config.securityGroups.length > 0) return { warning: null, address }
  const primary = instance.NetworkInterfaces?.find(({ Attachment }) => Attachment?.DeviceIndex === 0)
  const groups = primary?.Groups ?? []
  const others = groups.filter(({ GroupName }) => !GroupName?.startsWith(groupPrefix)).map(({ GroupId = '' }) => GroupId)
  // Removing the group is how an operator isolates a machine, so it is not put back.
  if (others.length === groups.length)
    return { warning: `instance ${resource.nativeId} is not in a ${groupPrefix}* security group, so SSH may be blocked`, address }
  const current = await ensureGroup(ec2, instance.VpcId ?? '', context)
  if (!groups.some(({ GroupId }) => GroupId === current))
    await ec2.send(
      'ModifyNetworkInterfaceAttribute',
      { NetworkInterfaceId: primary?.NetworkInterfaceId, Groups: [...others, current] },
      context,
    )
  return { warning: null, address }
}
