/** The stamp on objects that were rendered without one: a release is rendered before it is known which uid it has, or will have. */
import type { Digest } from '../digest.ts'
import { contentLabel, stamped, type Stamp } from './stamp.ts'
import type { FileObjectSpec, Mount, ReleaseObjects, ServiceSpec } from './types.ts'

/** What a secret's digest is made for; the same in its label and in the manifest. */
export const secretDigest = (release: string, { Name, Data }: FileObjectSpec, digest: Digest): string =>
  digest(`secret ${release}/${Name}`, Data.reveal())

/** The same objects, each with the labels that it carries from its creation on (prune 7.1). */
export const stampObjects = (objects: ReleaseObjects, stamp: Stamp, digest: Digest): ReleaseObjects => {
  const { release } = objects
  const mount = (one: Mount): Mount => {
    // An external volume has no labels of ours.
    if (one.Type !== 'volume' || one.Source === undefined || one.VolumeOptions?.Labels === undefined) return one
    return {
      ...one,
      VolumeOptions: { ...one.VolumeOptions, Labels: stamped(one.VolumeOptions.Labels, release, stamp, 'volume', one.Source) },
    }
  }
  const service = (one: ServiceSpec): ServiceSpec => {
    const { ContainerSpec: container } = one.TaskTemplate
    const mounts = container.Mounts && { Mounts: container.Mounts.map(mount) }
    return {
      ...one,
      Labels: stamped(one.Labels, release, stamp, 'service', one.Name),
      TaskTemplate: { ...one.TaskTemplate, ContainerSpec: { ...container, ...mounts } },
    }
  }
  // What a driver makes is not known here.
  const content = (one: FileObjectSpec): Record<string, string> =>
    one.Driver === undefined ? { [contentLabel]: secretDigest(release, one, digest) } : {}
  return {
    ...objects,
    services: objects.services.map(service),
    networks: objects.networks.map((one) => ({ ...one, Labels: stamped(one.Labels, release, stamp, 'network', one.Name) })),
    configs: objects.configs.map((one) => ({ ...one, Labels: stamped(one.Labels, release, stamp, 'config', one.Name) })),
    secrets: objects.secrets.map((one) => ({
      ...one,
      Labels: { ...stamped(one.Labels, release, stamp, 'secret', one.Name), ...content(one) },
    })),
    volumes: objects.volumes.map((one) => ({ ...one, Labels: stamped(one.Labels, release, stamp, 'volume', one.Name) })),
  }
}
