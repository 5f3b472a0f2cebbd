/**
 * Converts merged Compose files to the Swarm objects that `docker stack deploy` would create, each with ownership labels. Errors that would
 * stop that command midway are found here, before any change.
 */
import type { Path } from '../../../lib/yaml/document.ts'
import { caseTwins, nameProblem, scopedName, type SwarmKind } from '../../../model/swarm/names.ts'
import { byText, compact } from '../compose/shapes.ts'
import type { Blame, Compose, FileObjectDef, Problem, VolumeDef } from '../compose/types.ts'
import { parseSubnet } from './addresses.ts'
import { convertService } from './convert-service.ts'
import { isReserved, stamped, type Stamp } from './stamp.ts'
import {
  contentOf,
  type External,
  type FileObjectSpec,
  type Labels,
  type NetworkSpec,
  type ReleaseObjects,
  type Versionable,
  type VolumeUse,
} from './types.ts'
import { roleLabel } from '../role.ts'
import { isSharingValue, sharingLabel } from './sharing.ts'

export interface ConvertInput {
  release: string
  compose: Compose
  stamp: Stamp | null
  /** The content of a config's or secret's file, by its path as written. Undefined if it could not be read, which is reported elsewhere. */
  content: (file: string) => Uint8Array | undefined
}

export const convertRelease = (input: ConvertInput): { objects: ReleaseObjects; problems: Problem[] } => {
  const { release, compose, stamp } = input
  const problems: Problem[] = []
  const blame = (path: Path, message: string, fix: string | null = null): void => void problems.push({ path, message, fix, of: 'key' })
  const services = Object.keys(compose.services).toSorted(byText)
  if (services.length === 0) blame(['services'], 'no services are defined', 'Declare at least one')
  const external: External = { networks: [], configs: [], secrets: [], volumes: [] }
  const objects: ReleaseObjects = {
    release,
    services: services.map((name) => convertService({ name, release, compose, stamp, problems })),
    networks: networksOf(input, external, blame),
    configs: fileObjects(input, 'config', external, blame),
    secrets: fileObjects(input, 'secret', external, blame),
    volumes: volumesOf(input, external),
    external,
    versionable: [...versionableOf(input, 'config'), ...versionableOf(input, 'secret')],
  }
  checkLabels(compose, blame)
  checkNames(objects, compose, blame)
  return { objects, problems }
}

const ownOf = <T>(record: Record<string, T>, key: string): T | undefined => (Object.hasOwn(record, key) ? record[key] : undefined)

const localDrivers: ReadonlySet<string> = new Set(['bridge', 'host', 'ipvlan', 'macvlan', 'nat', 'null'])

/** Only networks that a service uses are created. A service without networks uses `default`. */
const networksOf = ({ release, compose, stamp }: ConvertInput, external: External, blame: Blame): NetworkSpec[] => {
  const used = new Set(
    Object.values(compose.services).flatMap((one) =>
      one.networks && Object.keys(one.networks).length > 0 ? Object.keys(one.networks) : ['default'],
    ),
  )
  return [...used].toSorted(byText).flatMap((key) => {
    const def = ownOf(compose.networks, key) ?? { external: false }
    const name = scopedName(release, key, def.name)
    if (def.external) {
      external.networks.push(name)
      return []
    }
    if (localDrivers.has(def.driver ?? ''))
      blame(
        ['networks', key, 'driver'],
        `the ${def.driver} driver creates a network on one node, which services cannot use`,
        'Use overlay, or create the network with --scope swarm and declare it as external',
      )
    if (name === 'default') blame(['networks', key, 'name'], 'the network name "default" is reserved by Docker', 'Choose another name')
    const ipam = def.ipam
    for (const subnet of (ipam?.subnets ?? []).filter((one) => parseSubnet(one) === null))
      blame(['networks', key, 'ipam'], `"${subnet}" is not a valid subnet`, 'Use CIDR notation, such as 10.1.0.0/24')
    return compact<NetworkSpec>({
      Name: name,
      Driver: def.driver || 'overlay',
      Options: def.driver_opts,
      Internal: def.internal ?? false,
      Attachable: def.attachable ?? false,
      Labels: stamped(def.labels, release, stamp, 'network', name),
      IPAM:
        ipam && (ipam.driver !== undefined || ipam.subnets.length > 0)
          ? compact<NonNullable<NetworkSpec['IPAM']>>({ Driver: ipam.driver, Config: ipam.subnets.map((one) => ({ Subnet: one })) })
          : undefined,
    })
  })
}

/** The Engine's size limits. */
const mostBytes = { config: 1000 * 1024 - 1, secret: 500 * 1024 - 1 } as const

const fileObjects = (input: ConvertInput, kind: 'config' | 'secret', external: External, blame: Blame): FileObjectSpec[] => {
  const { release, compose, stamp } = input
  const section = `${kind}s` as const
  return Object.entries(compose[section])
    .toSorted(([a], [b]) => byText(a, b))
    .flatMap(([key, def]) => {
      const name = scopedName(release, key, def.name)
      if (def.external) {
        external[section].push(name)
        return []
      }
      if (def.driver === '') blame([section, key, 'driver'], `the driver of ${key} is empty`, 'Name a driver, or set file instead')
      const data = dataOf(input, def)
      if (data === undefined) return []
      if (def.driver === undefined && (data.byteLength === 0 || data.byteLength > mostBytes[kind])) {
        blame(
          [section, key, 'file'],
          `the file of ${key} has ${data.byteLength} bytes`,
          `Swarm requires a ${kind} to have 1 to ${mostBytes[kind]} bytes`,
        )
      }
      return compact<FileObjectSpec>({
        Name: name,
        Labels: stamped(def.labels, release, stamp, kind, name),
        Data: contentOf(data),
        Driver:
          def.driver === undefined
            ? undefined
            : compact<{ Name: string; Options?: Labels }>({ Name: def.driver, Options: def.driver_opts }),
        Templating: def.template_driver === undefined ? undefined : { Name: def.template_driver },
      })
    })
}

const versionableOf = ({ release, compose }: ConvertInput, kind: Versionable['kind']): Versionable[] =>
  Object.entries(compose[`${kind}s`]).flatMap(([key, def]) => {
    const base = scopedName(release, key, undefined)
    return def.external || def.name !== undefined || def.driver !== undefined ? [] : [{ kind, base, name: base }]
  })

const dataOf = (input: ConvertInput, def: FileObjectDef): Uint8Array | undefined =>
  def.driver !== undefined ? new Uint8Array() : def.file === undefined ? undefined : input.content(def.file)

const volumesOf = ({ release, compose, stamp }: ConvertInput, external: External): VolumeUse[] => {
  const found = new Map<string, VolumeUse>()
  for (const [service, { volumes }] of Object.entries(compose.services)) {
    for (const { type, source } of volumes ?? []) {
      const def: VolumeDef | undefined = type === 'volume' && source !== undefined ? ownOf(compose.volumes, source) : undefined
      if (!def || source === undefined) continue
      const name = scopedName(release, source, def.name)
      if (def.external) {
        if (!external.volumes.includes(name)) external.volumes.push(name)
        continue
      }
      const use = found.get(name) ?? { Name: name, Labels: stamped(def.labels, release, stamp, 'volume', name), services: [] }
      use.services.push(scopedName(release, service, undefined))
      found.set(name, use)
    }
  }
  return [...found.values()].toSorted((a, b) => byText(a.Name, b.Name))
}

const checkLabels = (compose: Compose, blame: Blame): void => {
  const checkReserved = (labels: Labels | undefined, path: Path): void => {
    for (const label of Object.keys(labels ?? {})) {
      if (isReserved(label)) blame([...path, label], `the label ${label} is reserved for ownership tracking`, 'Remove the label')
    }
    const role = labels?.[roleLabel]
    if (role !== undefined && role !== 'server' && role !== 'task')
      blame([...path, roleLabel], `the label ${roleLabel} has the unknown value "${role}"`, 'Use server or task')
    const sharing = labels?.[sharingLabel]
    if (sharing !== undefined && !isSharingValue(sharing))
      blame(
        [...path, sharingLabel],
        `the label ${sharingLabel} has the unknown value "${sharing}"`,
        'Name the services that may write beside this one, separated by commas',
      )
  }
  for (const [name, service] of Object.entries(compose.services)) {
    checkReserved(service.labels, ['services', name, 'labels'])
    checkReserved(service.deploy?.labels, ['services', name, 'deploy', 'labels'])
  }
  for (const section of ['networks', 'volumes', 'configs', 'secrets'] as const) {
    for (const [name, { labels }] of Object.entries(compose[section])) checkReserved(labels, [section, name, 'labels'])
  }
}

/** Finds names that a Swarm would reject midway through a deploy. */
const checkNames = (objects: ReleaseObjects, compose: Compose, blame: Blame): void => {
  const sections = { service: 'services', network: 'networks', config: 'configs', secret: 'secrets', volume: 'volumes' } as const
  for (const [kind, section] of Object.entries(sections) as [SwarmKind, (typeof sections)[SwarmKind]][]) {
    const own: Record<string, { name?: string }> = section === 'services' ? {} : compose[section]
    const keyOf = (name: string): string =>
      Object.keys(compose[section]).find((key) => scopedName(objects.release, key, own[key]?.name) === name) ?? 'default'
    const names = objects[section].map((one) => one.Name)
    for (const name of names) {
      const problem = nameProblem(kind, name)
      if (problem) blame([section, keyOf(name)], problem, 'Choose a shorter or simpler name')
    }
    // Volume names are local to a node and case-sensitive.
    for (const { name, twin } of kind === 'volume' ? [] : caseTwins(names)) {
      blame(
        [section, keyOf(name)],
        `the ${kind} names "${name}" and "${twin}" conflict, because Swarm names are case-insensitive`,
        'Use unique names',
      )
    }
  }
}
