/** Deletes one resource by its id. EC2 never reuses an id. */
import type { TerminateInstancesResult } from '@aws-sdk/client-ec2'
import { errorText } from '../../lib/redact.ts'
import { hasCode } from '../cloud/errors.ts'
import type { CallContext, RemoveOutcome, ResourceIdentity } from '../contract.ts'
import type { Account, Action, Ec2 } from './client.ts'
import type { AwsConfig } from './config.ts'
import { releaseHost } from './hosts.ts'
import { byId } from './lookup.ts'
import { clientTokens, locate, tokenKey } from './read.ts'
import { isKind, tokenName, type Kind } from './resources.ts'

/** The request that deletes each kind, and the same as arguments of `aws ec2`. */
export const deletions: Record<Kind, { action: Action; input: (id: string) => object; command: string }> = {
  instance: { action: 'TerminateInstances', input: (id) => ({ InstanceIds: [id] }), command: 'terminate-instances --instance-ids' },
  'spot-request': {
    action: 'CancelSpotInstanceRequests',
    input: (id) => ({ SpotInstanceRequestIds: [id] }),
    command: 'cancel-spot-instance-requests --spot-instance-request-ids',
  },
  'network-interface': {
    action: 'DeleteNetworkInterface',
    input: (id) => ({ NetworkInterfaceId: id }),
    command: 'delete-network-interface --network-interface-id',
  },
  'elastic-ip': { action: 'ReleaseAddress', input: (id) => ({ AllocationId: id }), command: 'release-address --allocation-id' },
  'key-pair': { action: 'DeleteKeyPair', input: (id) => ({ KeyPairId: id }), command: 'delete-key-pair --key-pair-id' },
  volume: { action: 'DeleteVolume', input: (id) => ({ VolumeId: id }), command: 'delete-volume --volume-id' },
  'dedicated-host': { action: 'ReleaseHosts', input: (id) => ({ HostIds: [id] }), command: 'release-hosts --host-ids' },
}

export const manualRemoval = ({ kind, nativeId, location }: ResourceIdentity, { profile }: AwsConfig): string =>
  `aws ec2 ${isKind(kind) ? deletions[kind].command : kind} ${nativeId} --region ${location}${profile === null ? '' : ` --profile ${profile}`}`

/** The outcome if there is no need, or no right, to call TerminateInstances. */
const withoutTerminating = async (ec2: Ec2, resource: ResourceIdentity, context: CallContext): Promise<RemoveOutcome | null> => {
  const [expected, remembered] = [resource.facts['clientToken'], clientTokens.get(tokenKey(resource))]
  clientTokens.delete(tokenKey(resource))
  if (expected !== undefined && expected === remembered) return null
  const found = (await byId(ec2, 'instance', resource.immutableId, context))?.found
  // A terminated instance stays listed for about an hour, so a missing one is more likely a stale read.
  if (!found) return { kind: 'retryLater', why: `${resource.nativeId} is not visible`, afterSeconds: 15 }
  if (found.fixedAttemptToken === null || (expected !== undefined && found.resource.facts['clientToken'] !== expected))
    return { kind: 'blocked', by: `the client token of ${resource.nativeId}, which is not the recorded one` }
  return found.existence === 'gone' ? { kind: 'gone', requestId: null, request: 'none' } : null
}

/** EC2 confirms the id of a deleted key pair. moto does not, and deletes only by name, which is unique to the attempt. */
const deleteByName = async (ec2: Ec2, id: string, context: CallContext): Promise<void> => {
  const token = (await byId(ec2, 'key-pair', id, context))?.found.fixedAttemptToken
  if (token) await ec2.send('DeleteKeyPair', { KeyName: tokenName(token) }, context)
}

export const removeResource = async (account: Account, resource: ResourceIdentity, context: CallContext): Promise<RemoveOutcome> => {
  const { ec2, kind } = locate(account, resource)
  if (kind === 'dedicated-host') return releaseHost(ec2, resource.immutableId, context)
  const settled = kind === 'instance' ? await withoutTerminating(ec2, resource, context) : null
  if (settled) return settled
  const { action, input } = deletions[kind]
  try {
    const answer = await ec2.send(action as 'DeleteKeyPair', input(resource.immutableId), context)
    const { $metadata, KeyPairId } = answer
    const before = (answer as TerminateInstancesResult).TerminatingInstances?.[0]?.PreviousState?.Name
    const wasEnding = before === 'shutting-down' || before === 'terminated'
    if (kind === 'key-pair' && KeyPairId === undefined) await deleteByName(ec2, resource.immutableId, context)
    const isImmediate = kind === 'key-pair' || kind === 'elastic-ip' || kind === 'network-interface'
    return { kind: isImmediate ? 'gone' : 'accepted', requestId: $metadata.requestId ?? null, ...(wasEnding && { request: 'redundant' }) }
  } catch (error) {
    if (kind !== 'instance' && hasCode(error, /\.NotFound$/)) return { kind: 'gone', requestId: null, request: 'redundant' }
    if (hasCode(error, /^OperationNotPermitted$/)) return { kind: 'blocked', by: `a protection setting (${errorText(error)})` }
    if (hasCode(error, /InUse$|^Incorrect\w*State$/)) return { kind: 'retryLater', why: errorText(error), afterSeconds: 15 }
    throw error
  }
}
