/** The named volumes that a service or a task mounts. */
import { nameIn } from '../diff/observed.ts'
import { isMap, valueAt, type Json, type JsonMap } from '../../../lib/yaml/document.ts'
import { mayExpandTo } from '../../../model/swarm/templates.ts'

export interface VolumeMount {
  name: string
  path: string
  /** The folder of the volume that is mounted; empty for all of it. */
  subpath: string
  isWritable: boolean
  /** Its data is not on the node, so every node sees the same. The driver of an external volume is unknown, and counts as local. */
  isRemote: boolean
  /** Its data is in Docker's own folder on one node. A `device` option may name shared storage. */
  isLocal: boolean
  /** A `device` option says where its data is, whatever its name. */
  hasDevice: boolean
}

export const networkFileSystems: ReadonlySet<unknown> = new Set(['nfs', 'nfs4', 'cifs', 'smb3', 'ceph'])

const isRemote = (mount: JsonMap): boolean => {
  const driver = valueAt(mount, ['VolumeOptions', 'DriverConfig', 'Name']) || 'local'
  return driver !== 'local' || networkFileSystems.has(valueAt(mount, ['VolumeOptions', 'DriverConfig', 'Options', 'type']))
}

const mountsOf = (service: JsonMap): JsonMap[] => {
  const mounts = valueAt(service, ['TaskTemplate', 'ContainerSpec', 'Mounts'])
  return (Array.isArray(mounts) ? mounts : []).filter(isMap)
}

/** Docker cleans a path before it mounts there, so `/data/` is `/data`. */
const cleanPath = (path: Json | undefined): string => (typeof path === 'string' ? path.replace(/\/+/g, '/').replace(/(?<=.)\/$/, '') : '')

/** The paths of its mounts of every type. */
export const mountPathsOf = (service: JsonMap): string[] => mountsOf(service).map(({ Target: target }) => cleanPath(target))

export const hasWritableBindAt = (service: JsonMap, path: string): boolean =>
  mountsOf(service).some(
    ({ Type: type, Target: target, ReadOnly: readOnly }) => type === 'bind' && cleanPath(target) === path && readOnly !== true,
  )

export const volumeMountsOf = (service: JsonMap): VolumeMount[] =>
  mountsOf(service).flatMap((mount) => {
    const { Type: type, Source: name, Target: target, ReadOnly: readOnly } = mount
    if (type !== 'volume' || typeof name !== 'string' || name === '') return []
    const hasDevice = valueAt(mount, ['VolumeOptions', 'DriverConfig', 'Options', 'device']) !== undefined
    return {
      name,
      path: cleanPath(target),
      subpath: cleanPath(valueAt(mount, ['VolumeOptions', 'Subpath'])),
      isWritable: readOnly !== true,
      isRemote: isRemote(mount),
      isLocal: !isRemote(mount) && !hasDevice,
      hasDevice,
    }
  })

/** Template fields that no two services have in common. */
const uniqueToService = /\{\{-?\s*\.(?:Service\.ID|Task\.ID|Task\.Name)\s*-?\}\}/

/** The mounts whose volume another task may mount too, with the service's name expanded. */
export const reusableMountsOf = (service: JsonMap): VolumeMount[] =>
  volumeMountsOf(service)
    .filter(({ name }) => !uniqueToService.test(name))
    .map((mount) => ({ ...mount, name: mount.name.replace(/\{\{\s*\.Service\.Name\s*\}\}/g, nameIn(service)) }))

export const localVolumesOf = (spec: JsonMap): string[] => reusableMountsOf(spec).flatMap((one) => (one.isLocal ? [one.name] : []))

export const writableMountsOf = (service: JsonMap): VolumeMount[] => reusableMountsOf(service).filter((one) => one.isWritable)

/** The volumes of `service` that both services mount writable. */
export const writtenByBoth = (service: JsonMap, other: JsonMap): VolumeMount[] => {
  const theirs = writableMountsOf(other)
  return writableMountsOf(service).filter(({ name }) => theirs.some((one) => mayExpandTo(one.name, name) || mayExpandTo(name, one.name)))
}
