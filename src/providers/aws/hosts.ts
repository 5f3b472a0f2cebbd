/** Mac dedicated hosts, and what is different about an instance on one. */
import { errorText } from '../../lib/redact.ts'
import type { MachineSpec, Placement } from '../../model/provision/machine.ts'
import { withBackendTags } from '../cloud/backend-tags.ts'
import { hasCode, rejection, wasRefused } from '../cloud/errors.ts'
import { attemptTags } from '../cloud/tags.ts'
import type { CallContext, CreateOutcome, CreateRequest, DedicatedHosts, RemoveOutcome, ResourceIdentity } from '../contract.ts'
import type { Account, Ec2 } from './client.ts'
import { zonesIn, type AwsConfig } from './config.ts'
import { byId } from './lookup.ts'
import { identityOf, isMac, tagList, tokenName } from './resources.ts'

/** Apple's licence makes EC2 bill a Mac host for a day, and refuse an earlier release. */
const minimumSeconds = 86_400
const soonSeconds = 600

export const macImage = 'amazon/amzn-ec2-macos-15.*'

export const needsHost = (machine: MachineSpec, config: AwsConfig): boolean => isMac(machine.type ?? config.types[0])

export const dedicatedHosts = (configOf: (given: unknown) => AwsConfig): DedicatedHosts => ({
  kind: 'dedicated-host',
  minimumSeconds,
  isNeeded: (machine, given) => needsHost(machine, configOf(given)),
  locate(type, zone, given) {
    const config = configOf(given)
    if (!config.macHosts) return { refused: 'set macHosts=true with "leasehold backend update", and attach the new IAM policy' }
    if (!isMac(type)) return { refused: `${type} is not a Mac instance type, such as mac2.metal` }
    const location = config.regions.find((region) => zone !== region && zonesIn({ ...config, zones: [zone] }, region).length > 0)
    return location === undefined ? { refused: `${zone} is not a zone of ${config.regions.join(', ')}` } : { location }
  },
})

/** Each placement on each free host of its type and zone. A Mac cannot be a spot instance. */
export const onHosts = (placements: readonly Placement[], hosts: readonly ResourceIdentity[]): Placement[] =>
  hosts.flatMap(({ location, nativeId, facts }) =>
    placements
      .filter((one) => one.location === location && one.choice['type'] === facts['type'])
      .filter(({ choice }) => choice['market'] === undefined && (choice['zone'] ?? facts['zone']) === facts['zone'])
      .map(({ choice }) => ({ location, choice: { ...choice, zone: facts['zone'] ?? '', host: nativeId } })),
  )

/** The SDK adds no client token to this request, and without one each retry would allocate another host. */
export const allocateHost = async (
  signIn: () => Promise<Account>,
  request: CreateRequest,
  context: CallContext,
): Promise<CreateOutcome> => {
  const { type = '', zone = '' } = request.choice
  let ec2: Ec2 | undefined
  try {
    ec2 = (await signIn()).in(request.location)
    const Tags = tagList(withBackendTags(ec2.config, { Name: request.name, ...attemptTags(request) }))
    const input = { InstanceType: type, AvailabilityZone: zone, Quantity: 1, AutoPlacement: 'off' as const }
    const tagged = {
      ...input,
      ClientToken: tokenName(request.attemptToken),
      TagSpecifications: [{ ResourceType: 'dedicated-host' as const, Tags }],
    }
    const [id] = (await ec2.send('AllocateHosts', tagged, context)).HostIds ?? []
    if (!id) throw new Error('ec2:AllocateHosts returned no host id')
    return { kind: 'created', resource: identityOf(ec2, 'dedicated-host', id, { type, zone }), ready: true }
  } catch (error) {
    const nothingMade = ec2 === undefined || (wasRefused(error) && !hasCode(error, /^Idempotent/))
    return nothingMade ? rejection(error) : { kind: 'uncertain', message: errorText(error), resource: null }
  }
}

/** ReleaseHosts reports a refusal inside a successful response, so only the id in `Successful` counts. */
export const releaseHost = async (ec2: Ec2, id: string, context: CallContext): Promise<RemoveOutcome> => {
  const { Successful = [], Unsuccessful = [], $metadata } = await ec2.send('ReleaseHosts', { HostIds: [id] }, context)
  if (Successful.includes(id)) return { kind: 'accepted', requestId: $metadata.requestId ?? null }
  const { Code = '', Message = 'no reason was given' } = Unsuccessful.find(({ ResourceId }) => ResourceId === id)?.Error ?? {}
  if (Code.endsWith('.Occupied')) return { kind: 'blocked', by: `an instance on it (${Message})` }
  if (!Code.endsWith('HostMinAllocationPeriodUnexpired'))
    return { kind: 'unknown', error: `ec2:ReleaseHosts did not release ${id}: ${Message}` }
  const allocatedAt = (await byId(ec2, 'dedicated-host', id, context))?.found.createdAt ?? 0
  const afterSeconds = Math.max(soonSeconds, Math.ceil((allocatedAt - Date.now()) / 1000) + minimumSeconds)
  return { kind: 'notBefore', why: 'a Mac host is allocated for at least 24 hours', afterSeconds }
}
