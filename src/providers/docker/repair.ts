/**
 * Gives a direct box a new network and new containers on its volumes, after a prune. It deletes no part of the box, and starts nothing.
 *
 * Each new object has the name and the labels of the one that it replaces. The ids of the old containers are dropped from the record
 * first, so that the new ones are recognized as those of an unfinished create are: by their names, labels and volumes. After a crash at
 * any step, the box can therefore be deleted, or repaired again.
 */
import { errorText } from '../../lib/redact.ts'
import { isRootUser } from '../../model/provision/user.ts'
import type { CreateRequest, RepairContext, RepairOutcome, ResourceIdentity } from '../contract.ts'
import type { Api, Container, Image } from './api.ts'
import type { DockerConfig } from './config.ts'
import { containerBody, imageVolumes } from './container.ts'
import { imageFor, step } from './create.ts'
import { guardVolumeOf, isEngineId, volumeLabels } from './identity.ts'
import { locate, notThere } from './locate.ts'
import { type Box, labelsIn, laterNetworkOf, nameOf, resourceOf } from './look.ts'
import { addressAdvice, createNetwork, lacksAddresses } from './network.ts'
import { digestsIn, imageDigest, isolationOf, ownImage, withOwnImage } from './origin.ts'
import type { ProxyVariables } from './proxies.ts'
import { createServiceContainer, type WantedService, wantedService } from './services/create.ts'
import { dataVolumesIn, planIn, recordedServices } from './services/plan.ts'
import { note } from './words.ts'

export interface Repair extends RepairContext {
  api: Api
  request: CreateRequest
  config: DockerConfig
  proxies: ProxyVariables
  /** Pulls those of the request's images that the Engine lacks. @throws if that fails */
  pull(): Promise<void>
}

/** A reason that no retry will change. */
class Irreparable extends Error {}

const refuse = (why: string): never => {
  throw new Irreparable(why)
}

const locateBox = async (api: Api, resource: ResourceIdentity): Promise<Box> => {
  const located = await locate(api, resource, step())
  if (located.kind === 'unknown') throw new Error(located.error)
  return located.kind === 'box' ? located.box : refuse(notThere(located))
}

/** The Engine would silently create a missing volume for a new container, and a database would then start empty. */
const requireVolumes = (box: Box): void => {
  const present = new Set([box.volume, box.guardVolume, ...box.dataVolumes].map((volume) => volume?.Name))
  const needed = [box.volumeName, guardVolumeOf(box.volumeName), ...dataVolumesIn(box.volumeName, labelsIn(box))]
  const missing = needed.find((name) => !present.has(name))
  if (missing !== undefined) refuse(`its volume ${missing} was removed`)
}

const missingServices = (box: Box): string[] => {
  const present = new Set(box.services.map(({ Labels }) => Labels?.[note.service]))
  return planIn(labelsIn(box))
    .map(({ name }) => name)
    .filter((name) => !present.has(name))
}

const containerIds = ({ container, services }: Box): string => [container, ...services].map((one) => one?.Id).join()

interface Images {
  /** Null if the box still has its container. */
  own: Image | null
  services: WantedService[]
}

/** The working folder stays where the box was created with it. */
const configFor = ({ config }: Repair, box: Box): DockerConfig => ({ ...config, folder: labelsIn(box)[note.folder] ?? config.folder })

/**
 * The box's own image may have changed, as long as it fits the volumes. They are numbered by path, so other `VOLUME` folders would get
 * each other's data, and their files belong to the box's user.
 */
const fittingImage = async (repair: Repair, box: Box): Promise<Image> => {
  const { api, request } = repair
  const config = configFor(repair, box)
  const labels = labelsIn(box)
  const image = await imageFor(api, config, step())
  if (imageDigest(image) === digestsIn(labels[note.images]).get(ownImage)) return image
  const changed = `its container was removed, and image ${config.image} has changed`
  const wanted = volumeLabels(imageVolumes({ request, config, image }).map(({ Target }) => Target))
  const hasSameFolders = [note.volumes, note.volumeFolders].every((key) => labels[key] === wanted[key])
  if (!hasSameFolders) refuse(`${changed}, with VOLUME folders that are not recorded for this box`)
  const users = [labels[note.user] ?? '', request.machine.user ?? image.Config?.User ?? '']
  const hasSameUser = users[0] === users[1] || users.every(isRootUser)
  if (!hasSameUser) refuse(`${changed}, with another user`)
  return image
}

/** The images of the missing containers. A service's image must be the one that wrote its data. */
const requireImages = async (repair: Repair, box: Box): Promise<Images> => {
  const { api, request, config } = repair
  const { [note.images]: digests, [note.isolation]: isolation } = labelsIn(box)
  if (isolation === undefined) refuse('its container was removed, and the version that created it did not record its image')
  if (isolation !== isolationOf(config)) refuse(`its container was removed, and its backend no longer has the settings ${isolation}`)
  // A service stays tied to the namespaces of the container that it was created beside.
  if (box.container === null && box.services.length > 0)
    refuse(
      `its container was removed, and it cannot get a new one before "docker rm ${box.services.map(nameOf).join(' ')}", which keeps the services' volumes`,
    )
  await repair.pull()
  const unchanged = async (key: string, name: string): Promise<Image> => {
    const image = await imageFor(api, { ...config, image: name }, step())
    return imageDigest(image) === digestsIn(digests).get(key) ? image : refuse(`its container was removed, and image ${name} has changed`)
  }
  const services: WantedService[] = []
  for (const name of missingServices(box)) {
    const service = request.services?.[name] ?? refuse(`its service ${name} was removed, and its settings were not recorded`)
    services.push(wantedService(name, service, await unchanged(name, service.image)))
  }
  return { own: box.container === null ? await fittingImage(repair, box) : null, services }
}

/** Without the recorded ids, a copy of a container could pass for the box's own, and a renamed service would no longer be a part of it. */
const forgetContainers = async ({ api, record }: Repair, resource: ResourceIdentity, box: Box): Promise<ResourceIdentity> => {
  const { container: _container, services: _services, ...facts } = resource.facts
  const unbound = { ...resource, facts }
  const isUnambiguous = containerIds(await locateBox(api, unbound)) === containerIds(box)
  if (!isUnambiguous) refuse('one of its containers was removed, and another was renamed or recreated by hand')
  await record(unbound)
  return unbound
}

const makeNetwork = async ({ api, config }: Repair, box: Box, container: Container | null): Promise<string> => {
  // Only a container on an internal network has this resolver, whatever its backend's setting is now.
  const isInternal = container ? container.HostConfig.Dns?.includes('127.0.0.1') === true : config.network === 'internal'
  const spec = { Name: box.volumeName, Internal: isInternal, Labels: box.volume?.Labels ?? labelsIn(box) }
  try {
    return await createNetwork(api, spec, step, () => {})
  } catch (error) {
    throw lacksAddresses(error) ? new Error(`${errorText(error)}; ${addressAdvice}`) : error
  }
}

/** A stopped container remembers the id of its removed network, and does not start with it. */
const reconnect = async (api: Api, box: Box, container: Container, network: string): Promise<void> => {
  const endpoints = Object.entries(container.NetworkSettings.Networks ?? {})
  const own = endpoints.filter(([key]) => [box.volumeName, box.network, network].includes(key))
  const stale = own.filter(([key, { NetworkID }]) => key === box.network || (isEngineId(NetworkID) && NetworkID !== network))
  for (const [key] of stale) await api.post(`/networks/${key}/disconnect`, { Container: container.Id, Force: true }, step())
  if (stale.length === own.length) await api.post(`/networks/${box.volumeName}/connect`, { Container: container.Id }, step())
}

/** @returns the id of the network that replaces the box's first; null if that one still exists */
const restoreNetwork = async (repair: Repair, box: Box): Promise<string | null> => {
  const { api } = repair
  const later = laterNetworkOf(box)
  if (box.networks.length > 0 && later === undefined) return null
  const container = box.container && (await api.container(box.container.Id, step()))
  const network = later?.Id ?? (await makeNetwork(repair, box, container))
  if (container?.State.Running === false) await reconnect(api, box, container, network)
  return network
}

const makeContainers = async (repair: Repair, box: Box, images: Images): Promise<void> => {
  const { api, request, proxies } = repair
  const labels = box.volume?.Labels ?? {}
  const config = configFor(repair, box)
  let container = box.container?.Id ?? ''
  if (images.own !== null) {
    const replacement = { labels: withOwnImage(labels, images.own) }
    const plan = { request, config, proxies, replacement, image: images.own, services: images.services }
    const body = containerBody({ ...plan, user: labels[note.user] ?? '', network: box.network })
    const query = { name: box.nativeId, ...(config.platform !== undefined && { platform: config.platform }) }
    container = (await api.post<{ Id: string }>('/containers/create', body, step(), query)).Id
  }
  for (const service of images.services)
    await createServiceContainer(api, service, { container, config, labels, part: box.volumeName }, step())
}

const lacksContainer = (box: Box): boolean => box.container === null || missingServices(box).length > 0

const withPartsOf = (box: Box, resource: ResourceIdentity): ResourceIdentity => ({
  ...resource,
  facts: { ...resource.facts, ...resourceOf(box, resource.scope).facts },
})

/** Also completes a repair that was interrupted. @returns the identity with the ids of all parts */
const replaceContainers = async (repair: Repair, recorded: ResourceIdentity, box: Box): Promise<ResourceIdentity> => {
  requireVolumes(box)
  const images = lacksContainer(box) ? await requireImages(repair, box) : { own: null, services: [] }
  const unbound = await forgetContainers(repair, recorded, box)
  await restoreNetwork(repair, box)
  await makeContainers(repair, box, images)
  // A prune may have run meanwhile.
  const repaired = await locateBox(repair.api, unbound)
  requireVolumes(repaired)
  if (lacksContainer(repaired)) throw new Error('a new container was removed again')
  return withPartsOf(repaired, unbound)
}

const replaceMissing = async (repair: Repair, recorded: ResourceIdentity): Promise<RepairOutcome> => {
  const box = await locateBox(repair.api, recorded)
  if (lacksContainer(box) || recorded.facts['container'] === undefined)
    return { kind: 'repaired', resource: await replaceContainers(repair, recorded, box) }
  const network = await restoreNetwork(repair, box)
  if (network !== null && network !== recorded.facts['network']) await repair.record({ ...recorded, facts: { ...recorded.facts, network } })
  return { kind: 'intact' }
}

/** Whether the container of a recorded service is gone. */
export const lacksService = async (api: Api, { facts }: ResourceIdentity, signal: AbortSignal): Promise<boolean> =>
  (await Promise.all(Object.values(recordedServices(facts)).map((id) => api.container(id, signal)))).includes(null)

/** @throws if a call fails, after which the repair can be repeated */
export const repairBox = (repair: Repair, resource: ResourceIdentity): Promise<RepairOutcome> =>
  replaceMissing(repair, resource).catch((error: unknown) => {
    if (error instanceof Irreparable) return { kind: 'refused', why: error.message }
    throw error
  })
