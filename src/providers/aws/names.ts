/** Reads what the EC2 console shows under a name that listings do not have: a box's key pair, and a security group. */
import { ownershipOf } from '../cloud/tags.ts'
import type { CallContext, FoundResource } from '../contract.ts'
import type { Ec2 } from './client.ts'
import { byToken } from './lookup.ts'
import { groupPrefix, sharedTag } from './network.ts'
import { tagMap, tokenIn } from './resources.ts'

const readGroup = async (ec2: Ec2, filter: string, name: string, context: CallContext): Promise<FoundResource | null> => {
  const { SecurityGroups: [group] = [] } = await ec2.send(
    'DescribeSecurityGroups',
    { Filters: [{ Name: filter, Values: [name] }] },
    context,
  )
  if (!group?.GroupId) return null
  return {
    resource: {
      scope: ec2.scope,
      location: ec2.region,
      kind: 'security-group',
      nativeId: group.GroupId,
      immutableId: group.GroupId,
      facts: {},
    },
    tags: ownershipOf({}),
    fixedAttemptToken: null,
    providerState: 'available',
    existence: 'exists',
    ...(tagMap(group.Tags)[sharedTag] === 'true' && { isShared: true }),
  }
}

export const readByName = async (ec2: Ec2, name: string, context: CallContext): Promise<FoundResource | null> => {
  if (/^sg-[\da-f]+$/.test(name)) return readGroup(ec2, 'group-id', name, context)
  if (name.startsWith(groupPrefix)) return readGroup(ec2, 'group-name', name, context)
  const token = tokenIn(name)
  const [keyPair] = token === null ? [] : await byToken(ec2, 'key-pair', token, context)
  return keyPair?.found ?? null
}
