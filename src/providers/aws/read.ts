/** Reads of one resource, of an attempt's group, and of a whole region. */
import { isUntagged } from '../../model/removal/ownership.ts'
import { CloudError, listingFailure } from '../cloud/errors.ts'
import { listCell } from '../cloud/pages.ts'
import { ownerTag, productLabel } from '../cloud/tags.ts'
import type { CallContext, FoundResource, InspectRequest, ListedResource, ListingItem, ReadOutcome, ResourceIdentity } from '../contract.ts'
import type { Account, Ec2 } from './client.ts'
import { byId, byTag, byToken, describePages, eventually } from './lookup.ts'
import { isKind, kinds, type Described, type Kind } from './resources.ts'
import { bootFailureOf, endTimeOf } from './state-reason.ts'

export const idPrefixes: Record<Kind, string> = {
  instance: 'i',
  'spot-request': 'sir',
  'network-interface': 'eni',
  'elastic-ip': 'eipalloc',
  'key-pair': 'key',
  volume: 'vol',
  'dedicated-host': 'h',
}
const kindOfId = (id: string): Kind | undefined => kinds.find((kind) => new RegExp(`^${idPrefixes[kind]}-[0-9a-z]+$`).test(id))

/** The region and kind of an identity. Throws for one of another account, in which a "not found" would prove nothing. */
export const locate = (account: Account, { scope, location, kind, nativeId, immutableId }: ResourceIdentity): { ec2: Ec2; kind: Kind } => {
  if (scope !== account.scope) throw new Error(`${nativeId} is in account ${scope}, but the credentials belong to ${account.scope}`)
  if (!isKind(kind) || nativeId !== immutableId || kindOfId(immutableId) !== kind) throw new Error(`${nativeId} is not an EC2 ${kind}`)
  return { ec2: account.in(location), kind }
}

const living = (items: readonly (Described | undefined)[]): ListedResource[] => {
  const found = items.flatMap((item) => (item && item.found.existence !== 'gone' ? [item.found] : []))
  return [...new Map(found.map((one) => [one.resource.immutableId, one])).values()]
}

const mostRemembered = 10_000
/** The client token of each instance that a read found. It never changes, so `remove` can check it without waiting for another batch. */
export const clientTokens = new Map<string, string | undefined>()
export const tokenKey = ({ scope, location, immutableId }: ResourceIdentity): string => `${scope} ${location} ${immutableId}`

export const readResource = async (account: Account, resource: ResourceIdentity, context: CallContext): Promise<ReadOutcome> => {
  const { ec2, kind } = locate(account, resource)
  const item = await byId(ec2, kind, resource.immutableId, context)
  if (clientTokens.size >= mostRemembered) clientTokens.clear()
  if (item?.instance && item.found.fixedAttemptToken !== null) clientTokens.set(tokenKey(resource), item.instance.ClientToken)
  if (!item) return { kind: 'absent', proof: `EC2 has no ${kind} ${resource.immutableId} in ${ec2.region}`, contradictions: [] }
  if (item.found.existence !== 'gone') return { kind: 'present', found: item.found, contradictions: [] }
  const boot = item.instance && bootFailureOf(item.instance)
  const at = item.instance && endTimeOf(item.instance)
  return {
    kind: 'absent',
    proof: `EC2 reports ${kind} ${resource.immutableId} as ${item.found.providerState}`,
    contradictions: [],
    terminated: { reason: item.found.endReason ?? null, ...(boot ? { boot } : {}), ...(at ? { at } : {}) },
  }
}

export const readDisk = async (
  account: Account,
  machine: ResourceIdentity,
  id: string,
  context: CallContext,
): Promise<FoundResource | null> =>
  kindOfId(id) === 'volume' ? ((await byId(locate(account, machine).ec2, 'volume', id, context))?.found ?? null) : null

export const readProtection = async (account: Account, resource: ResourceIdentity, context: CallContext): Promise<string | null> => {
  const query = { InstanceId: resource.immutableId, Attribute: 'disableApiTermination' } as const
  const answer = await locate(account, resource).ec2.send('DescribeInstanceAttribute', query, context)
  return answer.DisableApiTermination?.Value ? 'its termination protection is on' : null
}

/** Instances with the ref's tag in every region, and the attempt's instance or host by its client token, which survives the loss of its tags. */
export const findInstances = async (
  account: Account,
  regions: readonly string[],
  ref: string,
  attempt: Omit<InspectRequest, 'ref'> | undefined,
  context: CallContext,
): Promise<FoundResource[]> => {
  const tagged = [...new Set([...regions, ...(attempt ? [attempt.location] : [])])].map((region) =>
    byTag(account.in(region), 'instance', 'ref', ref, context),
  )
  const owners = ['instance', 'dedicated-host'] as const
  const own = attempt ? owners.map((kind) => byToken(account.in(attempt.location), kind, attempt.attemptToken, context)) : []
  return living((await Promise.all([...tagged, ...own])).flat())
}

const unsettled = (message: string): CloudError => new CloudError('failed', 'GroupUnsettled', message)

const inspectOnce = async (account: Account, group: InspectRequest, context: CallContext): Promise<FoundResource[]> => {
  const ec2 = account.in(group.location)
  const known = group.known.map((one) => byId(ec2, locate(account, one).kind, one.immutableId, context))
  const unrecorded = (['instance', 'key-pair'] as const)
    .filter((kind) => !group.known.some((one) => one.kind === kind))
    .map((kind) => byToken(ec2, kind, group.attemptToken, context))
  const items = (await Promise.all([...known, ...unrecorded])).flat()
  const members = living(items)
  for (const owner of members.filter(({ resource }) => resource.kind === 'instance')) {
    const id = owner.resource.nativeId
    const along = owner.takesAlong ?? []
    const attached = [...along, ...(owner.leavesBehind ?? [])]
    // A volume that appeared after the group was bound would stop its removal.
    if (owner.providerState === 'pending' && !attached.some((one) => kindOfId(one) === 'volume')) throw unsettled(`${id} has no volume yet`)
    const rest = attached.filter((one) => !members.some(({ resource }) => resource.nativeId === one))
    const read = await Promise.all(rest.map((one) => byId(ec2, kindOfId(one) ?? 'volume', one, context)))
    const unseen = rest.find((one, index) => read[index] === undefined && (along.includes(one) || kindOfId(one) === 'volume'))
    if (unseen !== undefined && owner.existence === 'exists') throw unsettled(`${unseen} of ${id} is not visible yet`)
    const there = living(read)
    members.push(...there.filter(({ tags }) => tags.attempt === group.attemptToken))
    // A launch always creates its primary interface, which cannot be detached or replaced. So the instance's token is evidence for it too.
    const { instance } = items.find((item) => item?.found === owner) ?? {}
    const primary = instance?.NetworkInterfaces?.find(({ Attachment }) => Attachment?.DeviceIndex === 0)?.NetworkInterfaceId
    const bare = [...members, ...there].find((one) => one.resource.nativeId === primary && isUntagged(one))
    if (bare && owner.existence === 'exists')
      members[members.includes(bare) ? members.indexOf(bare) : members.length] = { ...bare, fixedAttemptToken: owner.fixedAttemptToken }
    const ended = rest.filter((one) => !there.some(({ resource }) => resource.nativeId === one))
    if (owner.existence !== 'exists')
      members[members.indexOf(owner)] = { ...owner, takesAlong: along.filter((one) => !ended.includes(one)) }
  }
  return members
}

/**
 * The recorded members, the attempt's instance and key pair, its primary interface, and the tagged resources that are attached to it. The
 * engine decides which of those the launch created.
 */
export const inspectGroup = (account: Account, group: InspectRequest, context: CallContext): Promise<FoundResource[]> =>
  eventually(/^GroupUnsettled$/, context, () => inspectOnce(account, group, context))

export async function* taggedPages(ec2: Ec2, kind: Kind, context: CallContext): AsyncGenerator<ListedResource[]> {
  for await (const page of describePages(ec2, kind, 'tag-key', [ownerTag.ref, productLabel], context)) yield living(page)
}

export async function* listRegions(account: Account, regions: readonly string[], context: CallContext): AsyncGenerator<ListingItem> {
  for (const location of regions)
    for (const kind of kinds) yield* listCell({ location, kind }, taggedPages(account.in(location), kind, context), listingFailure)
}
