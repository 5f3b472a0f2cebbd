/**
 * Groups an Engine's objects with a ref into boxes. An object with a ref that belongs to no box, such as one with copied labels, is a
 * stray: reported, never touched.
 */
import type { ScopeId } from '../../model/ids.ts'
import type { Contradiction, FoundResource, ListedResource, OwnershipTags } from '../contract.ts'
import type { Api, Labels, ListedContainer, Network, Volume } from './api.ts'
import { type PartName, agree, firstVolumeOf, guardVolumeOf, identityOf, isEngineId, parsePartName } from './identity.ts'
import { dataVolumesIn, planIn, serviceContainerName } from './services/plan.ts'
import { type BoxState, engineLocation, isBoxState, note, states, tag, isUnstarted } from './words.ts'

export interface Box extends PartName {
  /** The id of the network that identifies the box, even if that network is gone. */
  network: string
  /** The existing networks with its name. There are several only if a create was interrupted in a race. */
  networks: Network[]
  volume: Volume | null
  /** Of a direct box: the volume with its current labels. */
  guardVolume: Volume | null
  volumeName: string
  container: ListedContainer | null
  /** Containers that were made to read its volumes. */
  readers: ListedContainer[]
  services: ListedContainer[]
  dataVolumes: Volume[]
}

export interface Stray {
  nativeId: string
  what: string
  labels: Labels
}

export interface Look {
  boxes: Box[]
  strays: Stray[]
}

export const volumesOf = ({ Mounts: mounts }: Pick<ListedContainer, 'Mounts'>): string[] =>
  (mounts ?? []).flatMap((mount) => (mount.Type === 'volume' && mount.Name !== undefined ? [mount.Name] : []))

/**
 * The name of the container's volume, if it was created with one box's volume and network and its labels agree.
 * @param known ids of containers recorded for a box. Podman shows only the current networks, which a user can change
 */
export const madeWith = (
  container: Pick<ListedContainer, 'Id' | 'Mounts' | 'HostConfig' | 'NetworkSettings'> & { Labels: Labels | null },
  known: readonly string[] = [],
): PartName | null => {
  const network = container.Labels?.[note.network] ?? ''
  if (!isEngineId(network)) return null
  const mode = container.HostConfig?.NetworkMode ?? ''
  // Podman gives only the kind of network as the mode.
  const networks = ['', 'bridge'].includes(mode) ? Object.keys(container.NetworkSettings?.Networks ?? {}) : [mode]
  for (const volume of volumesOf(container)) {
    const name = parsePartName(volume)
    // The mode is the network's name, or its id in a box of an earlier version.
    const hasNetwork = networks.includes(network) || networks.includes(volume)
    if (name && agree(name, container.Labels) && (hasNetwork || known.includes(container.Id))) return name
  }
  return null
}

/** The box whose volumes the container was made to read. One that has run is someone else's. */
const readerOf = (container: ListedContainer): PartName | null => {
  const name = parsePartName(container.Labels?.[note.reader] ?? '')
  return name && agree(name, container.Labels) && isUnstarted(container.State) ? name : null
}

/** The box of a service: it has that box's volume and tags, and its recorded id or, if none is recorded, its planned name. */
const serviceOf = (container: ListedContainer, recorded: readonly string[]): PartName | null => {
  const planned = planIn(container.Labels).find(({ name }) => name === container.Labels?.[note.service])
  if (planned === undefined) return null
  for (const volume of volumesOf(container)) {
    const name = parsePartName(volume)
    const isOwn = recorded.length > 0 ? recorded.includes(container.Id) : nameOf(container) === serviceContainerName(volume, planned.name)
    if (name && agree(name, container.Labels) && isOwn) return name
  }
  return null
}

/** The container ids of a box's services, by name. Null unless all that were planned exist. */
export const serviceIds = (box: Box): Record<string, string> | null => {
  const ids = new Map(box.services.map(({ Id, Labels: labels }) => [labels?.[note.service] ?? '', Id]))
  return planIn(labelsIn(box)).every(({ name }) => ids.has(name))
    ? Object.fromEntries([...ids].toSorted(([a], [b]) => (a < b ? -1 : 1)))
    : null
}

/** `parts` is for the receipt. */
const serviceFacts = (box: Box): Record<string, string> => {
  const volumes = dataVolumesIn(box.volumeName, labelsIn(box))
  const services = Object.entries(serviceIds(box) ?? {}).map((entry) => entry.join('='))
  const parts = [...box.services.map((one) => `container ${nameOf(one)}`), ...box.dataVolumes.map(({ Name }) => `volume ${Name}`)]
  const facts = { services: services.join(','), dataVolumes: volumes.join(','), parts: parts.toSorted().join(', ') }
  return Object.fromEntries(Object.entries(facts).filter(([, value]) => value !== ''))
}

/** The network that a repair has made in place of the box's first. */
export const laterNetworkOf = (box: Box): Network | undefined => box.networks.find((one) => one.Labels?.[note.network] === box.network)

const originFacts = (box: Box): Record<string, string> => {
  const { [note.images]: images, [note.isolation]: isolation } = labelsIn(box)
  const network = laterNetworkOf(box)?.Id
  return { ...(images && { images }), ...(isolation && { isolation }), ...(network && { network }) }
}

const idText = (id: string): string => id.slice(0, 12)
export const nameOf = (container: ListedContainer): string => container.Names?.[0]?.replace(/^\//, '') ?? idText(container.Id)

interface Parts extends Omit<Box, keyof PartName | 'network' | 'container'> {
  name: PartName
  containers: ListedContainer[]
}

/**
 * The id of the network that identifies the box. It is taken from a volume, which only one create can have made, else from the container,
 * else from a network that a repair made. Without any of these, the network is the box's first.
 */
const anchorOf = ({ volume, guardVolume, dataVolumes, containers, networks }: Parts): string | null => {
  const said = (volume ?? guardVolume ?? dataVolumes[0])?.Labels?.[note.network] ?? containers[0]?.Labels?.[note.network]
  return said ?? networks.map((one) => one.Labels?.[note.network] ?? one.Id).toSorted()[0] ?? null
}

const strayContainer = (one: ListedContainer): Stray => ({
  nativeId: `container:${idText(one.Id)}`,
  what: `container ${nameOf(one)} (${idText(one.Id)})`,
  labels: one.Labels ?? {},
})

export const assemble = (
  listed: { containers: readonly ListedContainer[]; networks: readonly Network[]; volumes: readonly Volume[] },
  known: readonly string[] = [],
  knownServices: readonly string[] = [],
): Look => {
  const parts = new Map<string, Parts>()
  const strays: Stray[] = []
  const partsOf = (name: PartName): Parts => {
    const volumeName = `${name.nativeId}-${name.token}`
    const own = parts.get(volumeName) ?? {
      name,
      volumeName,
      networks: [],
      volume: null,
      guardVolume: null,
      containers: [],
      readers: [],
      services: [],
      dataVolumes: [],
    }
    parts.set(volumeName, own)
    return own
  }
  for (const one of listed.networks) {
    const name = parsePartName(one.Name)
    if (name && agree(name, one.Labels)) partsOf(name).networks.push(one)
    else strays.push({ nativeId: `network:${idText(one.Id)}`, what: `network ${one.Name}`, labels: one.Labels ?? {} })
  }
  for (const one of listed.volumes) {
    const first = firstVolumeOf(one.Name)
    const name = parsePartName(first)
    const isTagged = name !== null && agree(name, one.Labels) && isEngineId(one.Labels?.[note.network] ?? '')
    if (isTagged && one.Name === first) partsOf(name).volume = one
    else if (isTagged && one.Name === guardVolumeOf(first)) partsOf(name).guardVolume = one
    else if (isTagged && dataVolumesIn(first, one.Labels).includes(one.Name)) partsOf(name).dataVolumes.push(one)
    else strays.push({ nativeId: `volume:${one.Name}`, what: `volume ${one.Name}`, labels: one.Labels ?? {} })
  }
  // Oldest first: a copy of a container, with the same network and volume, is always newer.
  for (const one of listed.containers.toSorted((a, b) => a.Created - b.Created || (a.Id < b.Id ? -1 : 1))) {
    const [name, read, served] = [madeWith(one, known), readerOf(one), serviceOf(one, knownServices)]
    if (read) partsOf(read).readers.push(one)
    else if (served) partsOf(served).services.push(one)
    else if (name) partsOf(name).containers.push(one)
    else strays.push(strayContainer(one))
  }
  const boxes = [...parts.values()].flatMap((own): Box[] => {
    const network = anchorOf(own)
    if (network === null) return []
    const fitting = own.containers.filter((one) => one.Labels?.[note.network] === network)
    const container = fitting.find((one) => known.includes(one.Id)) ?? fitting[0] ?? null
    strays.push(...own.containers.filter((one) => one !== container).map(strayContainer))
    const { name, volumeName, networks, volume, guardVolume, readers, services, dataVolumes } = own
    return [{ ...name, network, networks, volume, guardVolume, volumeName, container, readers, services, dataVolumes }]
  })
  return { boxes, strays }
}

/**
 * @param ref null for every ref @param known ids of containers recorded for a box @throws if any call fails, since a partial result proves
 * nothing
 */
export const lookAt = async (
  api: Api,
  ref: string | null,
  signal: AbortSignal,
  known: readonly string[] = [],
  knownServices: readonly string[] = [],
): Promise<Look> => {
  const label = ref === null ? tag.ref : `${tag.ref}=${ref}`
  const [containers, networks, volumes] = await Promise.all([
    api.containers({ label: [label] }, signal),
    api.networks(label, signal),
    api.volumes(label, signal),
  ])
  return assemble({ containers, networks, volumes }, known, knownServices)
}

/** The labels that it was created with. */
export const labelsIn = (box: Box): Labels =>
  box.container?.Labels ?? box.volume?.Labels ?? box.networks[0]?.Labels ?? box.guardVolume?.Labels ?? box.dataVolumes[0]?.Labels ?? {}

export const stateOf = ({ container }: Box): BoxState => {
  if (container === null) return 'remains'
  return isBoxState(container.State) ? container.State : 'unknown'
}

/** A box in a state that this version does not know is listed, but cannot be read or deleted. */
export const stateProblem = ({ container }: Box): string | null =>
  container === null || isBoxState(container.State)
    ? null
    : `the Docker Engine reports the unknown state '${container.State}' for container ${nameOf(container)}`

const tagsOf = (labels: Labels): OwnershipTags => ({
  ref: labels[tag.ref] ?? null,
  installation: labels[tag.installation] ?? null,
  attempt: labels[tag.attempt] ?? null,
  mac: labels[tag.mac] ?? null,
})

export const resourceOf = (box: Box, scope: ScopeId) => {
  const labels = labelsIn(box)
  const identity = identityOf(scope, box.nativeId, box.network, {
    token: box.token,
    volume: box.volumeName,
    guardVolume: labels[note.guard] === undefined && box.guardVolume === null ? null : guardVolumeOf(box.volumeName),
    container: box.container?.Id ?? null,
    folder: labels[note.folder] ?? null,
    user: labels[note.user] ?? null,
  })
  return { ...identity, facts: { ...identity.facts, ...serviceFacts(box), ...originFacts(box) } }
}

export const foundOf = (box: Box, scope: ScopeId): FoundResource => {
  const state = stateOf(box)
  const labels = labelsIn(box)
  return {
    resource: resourceOf(box, scope),
    tags: tagsOf(labels),
    fixedAttemptToken: box.token,
    providerState: state,
    existence: states[state],
    labels,
    ...(state === 'running' ? { power: 'running' } : {}),
    ...(['exited', 'stopped', 'paused'].includes(state) ? { power: 'stopped' } : {}),
  }
}

export const listedOf = (box: Box, scope: ScopeId): ListedResource => {
  const labels = labelsIn(box)
  const times = [box.container === null ? Number.NaN : box.container.Created * 1000, ...box.networks.map((one) => Date.parse(one.Created))]
  const known = times.filter((time) => Number.isFinite(time))
  return {
    ...foundOf(box, scope),
    name: labels[note.name] ?? box.nativeId,
    createdAt: known.length === 0 ? null : Math.min(...known),
    labels,
    attachedTo: [],
    reportOnly: stateProblem(box),
  }
}

export const contradictionOf = ({ nativeId, what, labels }: Stray): Contradiction => {
  const ref = labels[tag.ref] ?? ''
  return {
    nativeId,
    location: engineLocation,
    ref,
    why: `${what} has the label ${tag.ref}=${ref} but is not part of a box created by any attempt`,
  }
}
