/** What a plan says about a service that would start without its predecessor's data. No remedy may mount that data in a new place. */
import { nameIn } from '../diff/observed.ts'
import type { JsonMap } from '../../../lib/yaml/document.ts'
import { localDataLabel } from './binding.ts'
import { mountsVolume, releaseOf, type DataLoss } from './predecessor.ts'
import { hasWritableBindAt } from './volume-mounts.ts'

interface Services {
  /** All services of the Swarm. */
  live: readonly JsonMap[]
  /** Those of the release. */
  declared: readonly JsonMap[]
}

type LostVolume = Extract<DataLoss, { kind: 'volume' }>

/** `name:` applies to every mount of a volume, so it is advised only for one that is not in use, and only if the old name is free. */
const restoreAdvice = ({ declared, predecessor, lost, replacement }: LostVolume, services: Services): string => {
  const isRename =
    replacement !== undefined &&
    !services.live.some((one) => mountsVolume(one, replacement)) &&
    !services.declared.some((one) => mountsVolume(one, lost))
  const source = lost.subpath === '' ? lost.name : `subpath ${lost.subpath} of ${lost.name}`
  const mount = isRename ? `set "name: ${lost.name}" on the new volume` : `mount ${source} at ${lost.path}`
  return releaseOf(declared) === releaseOf(predecessor) ? mount : `${mount} and add ${lost.name} to the application's allow.volumes`
}

const lostVolumeText = (loss: LostVolume, services: Services): string => {
  const { lost, replacement } = loss
  const name = nameIn(loss.declared)
  const before = nameIn(loss.predecessor)
  const advice = restoreAdvice(loss, services)
  if (name !== before)
    return `service ${name} would start empty in place of the undeclared service ${before}, whose data is in ${lost.name}: if it replaces ${before}, ${advice}`
  const loses = `service ${name} loses its volume ${lost.name} at ${lost.path}`
  if (hasWritableBindAt(loss.declared, lost.path))
    return `${loses}, and mounts a host folder instead: if it replaces ${lost.name}, copy the data there before you approve`
  if (replacement === undefined || replacement.name === lost.name) return `${loses}: if it still needs that data there, ${advice}`
  return `${loses}, and mounts ${replacement.name} instead: if it replaces ${lost.name} and needs its data, ${advice}`
}

const causeAndRemedy = (loss: DataLoss, services: Services): string => {
  const name = nameIn(loss.declared)
  switch (loss.kind) {
    case 'volume':
      return lostVolumeText(loss, services)
    case 'bind': {
      const before = nameIn(loss.predecessor)
      const bind = name === before ? 'its bind mount' : `the bind mount of the undeclared service ${before}`
      return `service ${name} loses ${bind} at ${loss.replacement.path}, and mounts ${loss.replacement.name} instead: if it replaces that folder, copy the data before you approve`
    }
    case 'replicas':
      return `service ${name} goes from one replica to several on local data (${loss.volumes.join(', ')}), so a new replica would start empty on another node, or write to the same folder: if the replicas need the same data, keep one replica, or add ${localDataLabel}: shared to its deploy.labels once every node has that data`
  }
}

export const dataLossText = (loss: DataLoss, services: Services): string =>
  `${causeAndRemedy(loss, services)}; otherwise apply the plan with --approve`
