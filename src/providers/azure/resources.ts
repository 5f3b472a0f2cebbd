/** The four named members of a lease, and the data disks of its image: their names, and what Azure's description of each means to the engine. */
import { isDirect } from '../../model/direct/labels.ts'
import type { Topology } from '../../model/removal/topology.ts'
import { backstopFields } from '../cloud/guest-tags.ts'
import { labelsOf, ownershipOf, type Tags } from '../cloud/tags.ts'
import type { ListedResource } from '../contract.ts'
import type { Arm } from './client.ts'

export const kinds = ['vm', 'nic', 'public-ip', 'disk'] as const
export type Kind = (typeof kinds)[number]

export const members: Record<Kind, { type: string; suffix: string }> = {
  vm: { type: 'Microsoft.Compute/virtualMachines', suffix: '' },
  nic: { type: 'Microsoft.Network/networkInterfaces', suffix: '-nic' },
  'public-ip': { type: 'Microsoft.Network/publicIPAddresses', suffix: '-pip' },
  disk: { type: 'Microsoft.Compute/disks', suffix: '-osdisk' },
}

export const topology: Topology = {
  order: kinds,
  companions: ['nic', 'public-ip', 'disk'],
  inSteps: { optional: ['public-ip'] },
  edges: [
    ['nic', 'vm'],
    ['public-ip', 'nic'],
    ['disk', 'vm'],
  ],
  internal: ['disk'],
  disks: ['disk'],
  sameLabels: ['leasehold', 'created_by', 'lease', 'fleet', 'owner', 'provider', 'slug', 'keep', 'created_at', 'expires_at'],
}

/** The slug. A tag called `Name` would collide with a user's label `name`, because Azure ignores the case of keys. */
export const nameTag = 'leasehold_name'

/** The VM's name, from which the other names derive. Azure cannot rename a resource, so it is evidence of the attempt token. */
export const baseName = (ref: string, attemptToken: string): string => `lh-${ref}-${attemptToken}`

export const parseName = (kind: Kind, name: string): { base: string; token: string } | null => {
  const [, base, token, suffix] = /^(lh-[a-z\d]+-([a-z\d]+))(-[a-z]+|)$/.exec(name) ?? []
  return base && token && suffix === members[kind].suffix ? { base, token } : null
}

export const collectionOf = ({ group }: Pick<Arm, 'group'>, kind: Kind): string => `${group}/providers/${members[kind].type}`
export const idOf = (arm: Pick<Arm, 'group'>, kind: Kind, base: string): string =>
  `${collectionOf(arm, kind)}/${base}${members[kind].suffix}`

export interface Link {
  id?: string
}
interface Cascading extends Link {
  properties?: { deleteOption?: string }
}
interface VmDisk {
  name?: string
  managedDisk?: Link
  createOption?: string
  deleteOption?: string
  diffDiskSettings?: object
}

/** The fields that Leasehold reads, of all kinds. */
export interface ArmResource {
  name: string
  location: string
  etag?: string
  tags?: Tags | null
  managedBy?: string
  managedByExtended?: string[]
  properties: Record<string, unknown> & {
    provisioningState?: string
    timeCreated?: string
    hardwareProfile?: { vmSize?: string }
    vmId?: string
    resourceGuid?: string
    uniqueId?: string
    creationData?: { createOption?: string }
    storageProfile?: { osDisk?: VmDisk; dataDisks?: VmDisk[] }
    networkProfile?: { networkInterfaces?: Cascading[] }
    instanceView?: { statuses?: { code?: string; level?: string; message?: string }[] }
    virtualMachine?: Link
    networkSecurityGroup?: Link
    ipConfigurations?: { properties?: Record<string, unknown> & { privateIPAddress?: string; publicIPAddress?: Cascading } }[]
    ipConfiguration?: Link
    natGateway?: Link
    ipAddress?: string
  }
}

export const immutableIdOf = ({ properties }: ArmResource): string | undefined =>
  properties.vmId ?? properties.resourceGuid ?? properties.uniqueId
export const regionOf = ({ location }: ArmResource): string => location.toLowerCase().replaceAll(' ', '')
export const isEphemeral = (vm: ArmResource): boolean => Boolean(vm.properties.storageProfile?.osDisk?.diffDiskSettings)
export const hasSettled = ({ properties }: ArmResource): boolean =>
  /^(?:Succeeded|Failed|Canceled)$/.test(properties.provisioningState ?? 'Succeeded')

/** The native id of a linked member. Anything else keeps its whole resource id, so that it is never mistaken for a member. */
export const linkedId = (arm: Pick<Arm, 'group'>, link: string): string => {
  const id = link.toLowerCase().replace(/\/ipconfigurations\/[^/]+$/, '')
  const name = nameIn(id)
  return kinds.some((kind) => id === `${collectionOf(arm, kind)}/${name}`.toLowerCase() && parseName(kind, name)) ? name : id
}

/** The fact of a data disk that Azure made from an image. Azure also chose its name, so only its recorded id proves ownership. */
export const dataDiskFact = 'dataDisk'

const isFromImage = (createOption: string | undefined): boolean => createOption?.toLowerCase() === 'fromimage'

/** The resource ids, in lower case, of the data disks that Azure made with the VM. A disk that is attached later has another option. */
export const imageDisksOf = (arm: Pick<Arm, 'group'>, vm: ArmResource): string[] =>
  (vm.properties.storageProfile?.dataDisks ?? [])
    .flatMap(({ createOption, managedDisk }) => (isFromImage(createOption) && managedDisk?.id ? [managedDisk.id.toLowerCase()] : []))
    .filter((id) => id.startsWith(`${collectionOf(arm, 'disk')}/`.toLowerCase()))

export const nameIn = (id: string): string => id.slice(id.lastIndexOf('/') + 1)
export const diskIdOf = (arm: Pick<Arm, 'group'>, name: string): string => `${collectionOf(arm, 'disk')}/${name}`

interface Shape {
  attachedTo?: (string | undefined)[]
  takesAlong?: (string | undefined)[]
  leavesBehind?: (string | undefined)[]
  /** Each entry that is a string makes the group report-only. */
  problems: (string | false | undefined)[]
}

const cascades = (option: string | undefined): boolean => Boolean(option) && option?.toLowerCase() !== 'detach'

const uses = (properties: Record<string, unknown> | undefined, keys: readonly string[]): string[] =>
  keys.filter((key) => [properties?.[key] ?? []].flat().length > 0).map((key) => `it has ${key}`)

const nicUses = ['privateEndpoint', 'privateLinkService', 'hostedWorkloads', 'tapConfigurations']
const ipConfigurationUses = [
  'loadBalancerBackendAddressPools',
  'loadBalancerInboundNatRules',
  'applicationGatewayBackendAddressPools',
  'applicationSecurityGroups',
  'virtualNetworkTaps',
  'gatewayLoadBalancer',
  'privateLinkConnectionProperties',
]

const shapes: Record<Kind, (resource: ArmResource, isOwn: (kind: Kind, link: Link | undefined) => boolean) => Shape> = {
  vm(vm, isOwn) {
    const { osDisk, dataDisks = [] } = vm.properties.storageProfile ?? {}
    const nics = vm.properties.networkProfile?.networkInterfaces ?? []
    const disks = [...(osDisk && !isEphemeral(vm) ? [osDisk] : []), ...dataDisks]
    const takesAlong = [
      ...disks.filter(({ deleteOption }) => cascades(deleteOption)).map((disk) => disk.managedDisk?.id ?? disk.name ?? 'a disk'),
      ...nics.filter(({ properties }) => cascades(properties?.deleteOption)).map(({ id }) => id),
    ]
    const problems = [
      dataDisks.length > 0 && 'it has a data disk',
      isEphemeral(vm) ? 'it has an ephemeral OS disk' : !isOwn('disk', osDisk?.managedDisk) && 'its OS disk is not the one of its group',
      (nics.length !== 1 || !isOwn('nic', nics[0])) && 'its network interfaces are not exactly the one of its group',
    ]
    const leavesBehind = dataDisks.filter(({ deleteOption }) => !cascades(deleteOption)).map((disk) => disk.managedDisk?.id ?? disk.name)
    return { takesAlong, leavesBehind, problems }
  },
  nic({ properties }, isOwn) {
    const configurations = (properties.ipConfigurations ?? []).map((one) => one.properties)
    const addresses = configurations.flatMap((one) => one?.publicIPAddress ?? [])
    return {
      attachedTo: [properties.virtualMachine?.id],
      takesAlong: addresses.filter((one) => cascades(one.properties?.deleteOption)).map(({ id }) => id),
      problems: [
        addresses.some((one) => !isOwn('public-ip', one)) && 'it uses a public IP outside its group',
        ...uses(properties, nicUses),
        ...configurations.flatMap((one) => uses(one, ipConfigurationUses)),
      ],
    }
  },
  'public-ip': ({ properties }) => ({
    attachedTo: [properties.ipConfiguration?.id, properties.natGateway?.id],
    problems: uses(properties, ['linkedPublicIPAddress', 'servicePublicIPAddress']),
  }),
  disk: ({ managedBy, managedByExtended = [] }) => ({ attachedTo: [managedBy, ...managedByExtended], problems: [] }),
}

/** Leasehold's own keys in lower case, however Azure spells them. */
export const tagsOf = ({ tags }: ArmResource): Tags =>
  Object.fromEntries(Object.entries(tags ?? {}).map(([key, value]) => [/^leasehold/i.test(key) ? key.toLowerCase() : key, value]))

/** Empty if the answer has no instance view, as in a listing. */
const powerStateOf = ({ properties }: ArmResource): string =>
  properties.instanceView?.statuses?.find(({ code }) => code?.startsWith('PowerState/'))?.code?.split('/')[1] ?? ''

/** Why the VM is not running; null if it runs or starts, or if the answer has no instance view, as in a listing. */
export const whyDown = (vm: ArmResource): string | null => {
  if (vm.properties.provisioningState === 'Deleting') return 'the VM is being deleted'
  const power = powerStateOf(vm)
  return /^(?:stop|dealloc)/.test(power) ? `the VM is ${power}` : null
}

export const describe = (arm: Arm, kind: Kind, resource: ArmResource): ListedResource => {
  const name = resource.name.toLowerCase()
  const immutableId = immutableIdOf(resource)
  const parsed = immutableId ? parseName(kind, name) : null
  const { provisioningState: providerState = 'Unknown', timeCreated } = resource.properties
  const shape = shapes[kind](resource, (other, link) => link?.id?.toLowerCase() === idOf(arm, other, parsed?.base ?? '').toLowerCase())
  const imageDisks = imageDisksOf(arm, resource)
  const nativeIdOf = (id: string): string => (imageDisks.includes(id.toLowerCase()) ? nameIn(id.toLowerCase()) : linkedId(arm, id))
  const linked = (ids: Shape['attachedTo'] = []): string[] => [...new Set(ids.flatMap((id) => (id ? [nativeIdOf(id)] : [])))]
  const isDataDisk = kind === 'disk' && parsed === null && isFromImage(resource.properties.creationData?.createOption)
  const takesAlong = linked(shape.takesAlong)
  const problems = [
    !immutableId && 'Azure reports no immutable id for it',
    isDataDisk && 'it is a data disk',
    ...shape.problems,
    ...takesAlong.map((id) => `its deleteOption also deletes ${id}`),
  ].filter(Boolean)
  const tags = tagsOf(resource)
  const going = providerState === 'Deleting'
  const down = whyDown(resource)
  const size = resource.properties.hardwareProfile?.vmSize
  return {
    resource: {
      scope: arm.scope,
      location: regionOf(resource),
      kind,
      nativeId: name,
      immutableId: immutableId ?? `unknown:${name}`,
      facts: isDataDisk ? { [dataDiskFact]: 'true' } : {},
    },
    tags: ownershipOf(tags),
    labels: labelsOf(tags),
    name: tags[nameTag] ?? name,
    createdAt: Date.parse(timeCreated ?? '') || null,
    ...(size ? { choice: { type: size, ...(resource.properties['priority'] === 'Spot' ? { market: 'spot' } : {}) } } : {}),
    ...(kind === 'vm' ? backstopFields(tags, Date.parse(timeCreated ?? '') || null) : {}),
    fixedAttemptToken: parsed?.token ?? null,
    providerState,
    existence: going ? 'going' : 'exists',
    attachedTo: linked(shape.attachedTo),
    takesAlong,
    leavesBehind: linked(shape.leavesBehind),
    ...(imageDisks.length > 0 && { madeWith: imageDisks.map(nameIn) }),
    ...(going || powerStateOf(resource) === '' ? {} : { power: down === null ? 'running' : 'stopped' }),
    reportOnly: going || problems.length === 0 ? null : problems.join('; '),
    ...(kind === 'vm' && isDirect(tags) ? { guard: down === null ? { kind: 'armed' } : { kind: 'ended', why: down } } : {}),
  }
}
