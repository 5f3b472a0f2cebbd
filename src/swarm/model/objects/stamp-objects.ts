/** Adds ownership labels to rendered objects. This is a separate step, because a release is rendered before its uid is known. */
import type { Digest } from '../digest.ts'
import { contentLabel, stamped, type Stamp } from './stamp.ts'
import type { FileObjectSpec, Mount, ReleaseObjects, ServiceSpec } from './types.ts'

/** A secret's digest, which is the same in its label and in the manifest. */
export const secretDigest = (release: string, { Name, Data }: FileObjectSpec, digest: Digest): string =>
  digest(`secret ${release}/${Name}`, Data.reveal())

/** Gives each object the labels that it is created with. Without a stamp, only secrets get one: the digest of their content. */
export const stampObjects = (objects: ReleaseObjects, stamp: Stamp | null, digest: Digest): ReleaseObjects => {
  const { release } = objects
  const mount = (one: Mount): Mount => {
    // An external volume gets no ownership labels.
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
  // The content of a secret that a driver provides is unknown.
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
