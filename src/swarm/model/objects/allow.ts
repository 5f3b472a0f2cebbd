/** Checks what a release uses outside itself against its application's `allow` lists. By default, nothing is allowed. */
import type { Allow } from '../app-set.ts'
import type { Compose, Problem, VolumeDef } from '../compose/types.ts'
import { mayExpandTo } from '../../../model/swarm/templates.ts'
import type { ReleaseObjects } from './types.ts'
import { networkFileSystems } from './volume-mounts.ts'

const sections = ['networks', 'volumes', 'configs', 'secrets'] as const

export const reachProblems = (release: string, compose: Compose, allow: Allow): Problem[] => {
  const problems: Problem[] = []
  const blame = (path: Problem['path'], message: string, list: keyof Allow, name: string): void =>
    void problems.push({ path, message, fix: `To allow this, add "${name}" to the application's allow.${list}`, of: 'key' })
  for (const section of sections) {
    for (const [key, { external, name }] of Object.entries(compose[section])) {
      if (name === undefined || allow[section].includes(name)) continue
      // For other kinds, the plan detects a name that is taken. A volume with the release's prefix is checked by `volumeRefusals`.
      if (!external && (section !== 'volumes' || name.startsWith(`${release}_`))) continue
      blame(
        [section, key],
        `the application is not allowed to use ${section.slice(0, -1)} "${name}", which is outside this release`,
        section,
        name,
      )
    }
  }
  for (const [name, { volumes }] of Object.entries(compose.services)) {
    for (const [index, { type, source = '' }] of (volumes ?? []).entries()) {
      if (type !== 'bind' || allow.hostPaths.some((one) => isWithin(source, one))) continue
      blame(['services', name, 'volumes', index], `the application is not allowed to access the host path ${source}`, 'hostPaths', source)
    }
  }
  for (const [key, volume] of Object.entries(compose.volumes)) {
    const path = hostPathOf(volume)
    if (path === null || allow.hostPaths.some((one) => isWithin(path, one))) continue
    blame(['volumes', key], `the application is not allowed to access the host path ${path}`, 'hostPaths', path)
  }
  return problems
}

export interface VolumeOwners {
  /** The volumes that a stack's records claim, or that one of its services mounts as the stack's own. */
  deployed(): readonly { stack: string; volume: string }[]
  /** The releases that are declared for the Swarm, deployed or not. */
  declared: readonly ReleaseObjects[]
}

/**
 * A prefix does not identify a release: `web_api_data` can belong to `web` or to `web_api`, and a node would mount the same data for both.
 * A release is therefore refused a new volume that another stack with a matching prefix has or declares. A volume that the release already
 * has is never refused, so that no other release can block its syncs.
 */
export const volumeRefusals = ({ release, volumes }: ReleaseObjects, allow: Allow, owners: VolumeOwners): string[] =>
  volumes.flatMap(({ Name: name }) => {
    const deployed = owners.deployed()
    if (allow.volumes.includes(name) || deployed.some(({ stack, volume }) => stack === release && volume === name)) return []
    const declared = owners.declared.flatMap((one) => one.volumes.map(({ Name }) => ({ stack: one.release, volume: Name })))
    const other = [...deployed, ...declared].find(
      ({ stack, volume }) =>
        stack !== release && volume.startsWith(`${stack}_`) && (mayExpandTo(name, volume) || mayExpandTo(volume, name)),
    )?.stack
    if (other === undefined) return []
    return [
      `volume ${name} belongs to stack ${other}: use another name, or share it by adding "${name}" to the application's allow.volumes`,
    ]
  })

/** The host path that the `local` driver would mount, given its mount(8) options. `/` if it could be any path; null if there is none. */
const hostPathOf = ({ driver = '', driver_opts: options = {} }: VolumeDef): string | null => {
  const { device, type = '', o: flags = '' } = options
  if (!['', 'local'].includes(driver) || device === undefined) return null
  const binds = flags.split(',').some((flag) => flag === 'bind' || flag === 'rbind')
  if (!binds && (type === 'tmpfs' || networkFileSystems.has(type))) return null
  return device.startsWith(binds ? '/' : '/dev/') && type !== 'overlay' ? device : '/'
}

/** `/srv` allows `/srv` and `/srv/data`, and neither `/srv2` nor `/srv/../etc`. */
export const isWithin = (path: string, allowed: string): boolean => {
  if (!path.startsWith('/') || path.split('/').some((part) => part === '..' || part === '.')) return false
  const plain = (text: string): string => `${text.replace(/\/+/g, '/').replace(/\/$/, '')}/`
  return plain(path).startsWith(plain(allowed))
}
