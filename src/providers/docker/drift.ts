/** Compares a box, as the Engine shows it, with what its backend would create now. */
import type { Drift } from '../../model/lease/drift.ts'
import type { MachineSpec } from '../../model/provision/machine.ts'
import type { ResourceIdentity } from '../contract.ts'
import type { Api } from './api.ts'
import type { DockerConfig } from './config.ts'
import { findImage } from './image.ts'
import { recordedServices } from './services/plan.ts'
import { notesOf } from './services/state.ts'

const mebibyte = 2 ** 20

const shortId = (id: string): string => id.replace('sha256:', '').slice(0, 12)

const compare = (setting: string, has: string | number, wanted: string | number, isLessIsolated = false): Drift[] =>
  has === wanted ? [] : [{ setting, text: `its ${setting} is ${has}, not ${wanted}`, isLessIsolated }]

const serviceDrift = async (api: Api, [name, id]: [string, string], signal: AbortSignal): Promise<Drift[]> => {
  const service = await api.container(id, signal)
  if (service === null) return compare(`service ${name}`, 'missing', 'running')
  const wanted = notesOf(service).image
  const image = await api.image(wanted, signal)
  return image && shortId(image.Id) === shortId(service.Image)
    ? []
    : compare(`service ${name}`, shortId(service.Image), `the current ${wanted}`)
}

/** A box that lacks its container or network has none. */
export const driftOf = async (
  api: Api,
  { immutableId, facts }: ResourceIdentity,
  machine: MachineSpec,
  config: DockerConfig,
  signal: AbortSignal,
): Promise<Drift[]> => {
  const imageName = machine.image ?? config.image
  const [container, network, image] = await Promise.all([
    facts['container'] === undefined ? null : api.container(facts['container'], signal),
    api.network(immutableId, signal),
    findImage(api, imageName, config.platform, signal),
  ])
  if (container === null || network === null) return []
  const { ReadonlyRootfs, Runtime = '', Memory = 0, NanoCpus = 0, ShmSize = 0 } = container.HostConfig
  const isInternal = network.Internal === true && Object.keys(container.NetworkSettings.Networks ?? {}).length <= 1
  const imageId = shortId(container.Image)
  const services = await Promise.all(Object.entries(recordedServices(facts)).map((entry) => serviceDrift(api, entry, signal)))
  return [
    ...services.flat(),
    ...(image && shortId(image.Id) === imageId ? [] : compare('image', imageId, `the current ${imageName}`)),
    ...compare('network', isInternal ? 'internal' : 'own', config.network, config.network === 'internal'),
    ...compare('root', ReadonlyRootfs ? 'readonly' : 'writable', config.root, config.root === 'readonly'),
    // Podman calls every runtime `oci`.
    ...(config.runtime === undefined || Runtime === 'oci' ? [] : compare('runtime', Runtime, config.runtime, config.runtime !== 'runc')),
    ...compare('memoryMb', Memory / mebibyte || 'unlimited', config.memoryMb ?? 'unlimited'),
    ...compare('cpus', NanoCpus / 1e9 || 'unlimited', config.cpus ?? 'unlimited'),
    ...(config.shmMb === undefined ? [] : compare('shmMb', ShmSize / mebibyte, config.shmMb)),
    ...compare('folder', facts['folder'] ?? config.folder, machine.workdir ?? config.folder),
  ]
}
