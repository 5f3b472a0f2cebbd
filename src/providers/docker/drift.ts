/** Compares a box, as the Engine shows it, with what its backend would create now. */
import type { Drift } from '../../model/lease/drift.ts'
import type { MachineSpec } from '../../model/provision/machine.ts'
import type { ResourceIdentity } from '../contract.ts'
import type { Api, Container, Image } from './api.ts'
import type { DockerConfig } from './config.ts'
import { currentNetworkOf } from './identity.ts'
import { findImage } from './image.ts'
import { canGetContainers, digestsIn, imageDigest, ownImage } from './origin.ts'
import { recordedServices } from './services/plan.ts'
import { notesOf } from './services/state.ts'

const mebibyte = 2 ** 20

const shortId = (id: string): string => id.replace('sha256:', '').slice(0, 12)

const compare = (setting: string, has: string | number, wanted: string | number, isLessIsolated = false): Drift[] =>
  has === wanted ? [] : [{ setting, text: `its ${setting} is ${has}, not ${wanted}`, isLessIsolated }]

/** An image that cannot be found has not changed. A box without a recorded digest is compared by its container's image id. */
const imageDrift = (
  setting: string,
  has: { container: Container; digest: string | undefined },
  wanted: { name: string; image: Image | null },
): Drift[] => {
  if (wanted.image === null) return []
  const id = shortId(has.container.Image)
  const isSame = id === shortId(wanted.image.Id) || has.digest === imageDigest(wanted.image)
  return isSame ? [] : compare(setting, id, `the current ${wanted.name}`)
}

const serviceDrift = async (
  api: Api,
  { facts }: ResourceIdentity,
  [name, id]: [string, string],
  { platform }: DockerConfig,
  signal: AbortSignal,
): Promise<Drift[]> => {
  const container = await api.container(id, signal)
  if (container === null) return canGetContainers(facts) ? [] : compare(`service ${name}`, 'missing', 'running')
  const wanted = notesOf(container).image
  const image = await findImage(api, wanted, platform, signal)
  return imageDrift(`service ${name}`, { container, digest: digestsIn(facts['images']).get(name) }, { name: wanted, image })
}

/** Parts that were removed are not compared here. A repair checks what it would make them from. */
export const driftOf = async (
  api: Api,
  resource: ResourceIdentity,
  machine: MachineSpec,
  config: DockerConfig,
  signal: AbortSignal,
): Promise<Drift[]> => {
  const { facts } = resource
  const imageName = machine.image ?? config.image
  const [container, network, image] = await Promise.all([
    facts['container'] === undefined ? null : api.container(facts['container'], signal),
    api.network(currentNetworkOf(resource), signal),
    findImage(api, imageName, config.platform, signal),
  ])
  if (container === null) return []
  const { ReadonlyRootfs, Runtime = '', Memory = 0, NanoCpus = 0, ShmSize = 0 } = container.HostConfig
  const isInternal = network?.Internal === true && Object.keys(container.NetworkSettings.Networks ?? {}).length <= 1
  const services = Object.entries(recordedServices(facts)).map((entry) => serviceDrift(api, resource, entry, config, signal))
  return [
    ...(await Promise.all(services)).flat(),
    ...imageDrift('image', { container, digest: digestsIn(facts['images']).get(ownImage) }, { name: imageName, image }),
    ...(network === null ? [] : compare('network', isInternal ? 'internal' : 'own', config.network, config.network === 'internal')),
    ...compare('root', ReadonlyRootfs ? 'readonly' : 'writable', config.root, config.root === 'readonly'),
    // Podman calls every runtime `oci`.
    ...(config.runtime === undefined || Runtime === 'oci' ? [] : compare('runtime', Runtime, config.runtime, config.runtime !== 'runc')),
    ...compare('memoryMb', Memory / mebibyte || 'unlimited', config.memoryMb ?? 'unlimited'),
    ...compare('cpus', NanoCpus / 1e9 || 'unlimited', config.cpus ?? 'unlimited'),
    ...(config.shmMb === undefined ? [] : compare('shmMb', ShmSize / mebibyte, config.shmMb)),
    ...compare('folder', facts['folder'] ?? config.folder, machine.workdir ?? config.folder),
  ]
}
