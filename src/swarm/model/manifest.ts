/**
 * A release's declaration as one canonical text. It stays in the Swarm's records as long as the history does, so keyed digests replace the
 * contents of secrets and configs, and any value that looks like a secret.
 */
import { parseJson } from '../../lib/mapping.ts'
import { holdsSecret } from '../../lib/redact.ts'
import { maskCommand, isSensitiveName } from './diff/changes.ts'
import { withoutDigests, type Digest } from './digest.ts'
import { isMap, type Json, type JsonMap } from '../../lib/yaml/document.ts'
import { encryptedNames } from './objects/encrypted.ts'
import { claimLabel, uidLabel } from './objects/stamp.ts'
import { secretDigest } from './objects/stamp-objects.ts'
import type { FileObjectSpec, ReleaseObjects } from './objects/types.ts'

const format = 1

export interface Manifest {
  /** The Engine specs by name, without ownership labels and with secrets masked. */
  services: ReadonlyMap<string, JsonMap>
  /** The digests of secrets, by name. */
  secrets: ReadonlyMap<string, string>
}

/** JSON with sorted keys. Unlike `canonical`, it allows fractions. */
const sortedText = (value: Json): string => {
  if (Array.isArray(value)) return `[${value.map(sortedText).join(',')}]`
  if (!isMap(value)) return JSON.stringify(value)
  const keys = Object.keys(value).toSorted((a, b) => (a < b ? -1 : 1))
  return `{${keys.map((key) => `${JSON.stringify(key)}:${sortedText(value[key] as Json)}`).join(',')}}`
}

const maps = new Set(['Labels', 'Options', 'DriverOpts'])
const encoder = new TextEncoder()

/** Replaces decrypted values, and values that look like secrets, with keyed digests that differ from place to place. */
const maskSecrets = (spec: JsonMap, where: string, digest: Digest): JsonMap => {
  const of = (name: string, value: string): string => digest(`${where} ${name}`, encoder.encode(value))
  const encrypted = encryptedNames(spec)
  const text = (one: Json): Json => {
    if (typeof one !== 'string' || !one.includes('=')) return one
    const name = one.slice(0, one.indexOf('='))
    return encrypted.includes(name) || isSensitiveName(name) || holdsSecret(one) ? `${name}=${of(name, one.slice(name.length + 1))}` : one
  }
  const entry = (name: string, value: Json, inMap: boolean): Json => {
    if (inMap)
      return typeof value === 'string' && (isSensitiveName(name) || holdsSecret(value)) && !name.startsWith('leasehold.')
        ? of(name, value)
        : value
    if (name === 'Env' && Array.isArray(value)) return value.map(text)
    return walk(
      maskCommand(name, value, (word) => of(name, word)),
      maps.has(name),
    )
  }
  const walk = (value: Json, inMap: boolean): Json => {
    if (Array.isArray(value)) return value.map((one) => walk(one, false))
    if (!isMap(value)) return value
    return Object.fromEntries(Object.entries(value).map(([name, one]) => [name, entry(name, one, inMap)]))
  }
  return walk(spec, false) as JsonMap
}

const stampLabels: ReadonlySet<string> = new Set([uidLabel, claimLabel])

/** Removes the ownership labels everywhere in a spec, including the volumes of a service's mounts. */
const unstamped = (value: Json): Json => {
  if (Array.isArray(value)) return value.map(unstamped)
  if (!isMap(value)) return value
  const entries = Object.entries(value).filter(([key]) => !stampLabels.has(key))
  return Object.fromEntries(entries.map(([key, one]) => [key, unstamped(one)]))
}

/** Converts a live service spec to its manifest form. */
export const asDeclared = (spec: JsonMap, release: string, service: string, digest: Digest): JsonMap =>
  maskSecrets(unstamped(spec) as JsonMap, serviceWhere(release, service), digest)

/** The context of a service's digests. */
const serviceWhere = (release: string, service: string): string => `service ${release}/${service}`

const plain = (value: unknown): JsonMap => JSON.parse(JSON.stringify(value)) as JsonMap

/** @param objects rendered without ownership labels, because a release's uid is not part of its declaration */
export const manifestText = (objects: ReleaseObjects, digest: Digest): string => {
  const { release } = objects
  const file =
    (kind: 'config' | 'secret') =>
    (one: FileObjectSpec): JsonMap => {
      const { Data: data, ...rest } = one
      const content =
        one.Driver !== undefined
          ? ''
          : kind === 'secret'
            ? secretDigest(release, one, digest)
            : digest(`config ${release}/${one.Name}`, data.reveal())
      return { ...maskSecrets(plain(rest), `${kind} ${release}/${one.Name}`, digest), content }
    }
  return sortedText({
    format,
    release,
    services: objects.services.map((one) => maskSecrets(plain(one), serviceWhere(release, one.Name), digest)),
    networks: objects.networks.map((one) => maskSecrets(plain(one), `network ${release}/${one.Name}`, digest)),
    configs: objects.configs.map(file('config')),
    secrets: objects.secrets.map(file('secret')),
    volumes: objects.volumes.map(({ Name, Labels }) => maskSecrets(plain({ Name, Labels }), `volume ${release}/${Name}`, digest)),
    external: plain(objects.external),
  })
}

const named = (value: Json | undefined): JsonMap[] => (Array.isArray(value) ? value.filter(isMap) : [])
const textOf = (value: Json | undefined): string => (typeof value === 'string' ? value : '')

const parse = (text: string): JsonMap | null => {
  const value = parseJson(text) as Json | undefined
  return isMap(value) && value['format'] === format ? value : null
}

/** The names of the external objects of one kind. Null as for `readManifest`. */
export const externalsIn = (text: string, kind: string): string[] | null => {
  const external = parse(text)?.['external']
  if (!isMap(external)) return null
  const names = external[`${kind}s`]
  return Array.isArray(names) ? names.map(textOf) : []
}

/** The name and labels of each volume that the revision declares. */
export const volumesIn = (text: string): JsonMap[] => named(parse(text)?.['volumes'])

/** Null if this version cannot read the format, so the content is unknown. */
export const readManifest = (text: string): Manifest | null => {
  const value = parse(text)
  if (value === null) return null
  return {
    services: new Map(named(value['services']).map((one) => [textOf(one['Name']), one])),
    secrets: new Map(named(value['secrets']).map((one) => [textOf(one['Name']), textOf(one['content'])])),
  }
}

/** Whether two declarations of a service are equal. Digests are ignored if their keys differ. */
export const sameService = (one: JsonMap | undefined, other: JsonMap | undefined, sameKey: boolean): boolean => {
  if (one === undefined || other === undefined) return false
  const [a, b] = [sortedText(one), sortedText(other)]
  return sameKey ? a === b : withoutDigests(a) === withoutDigests(b)
}

/** Masks a spec's digests, to compare it with one made under another key. */
export const digestless = (spec: JsonMap): JsonMap => JSON.parse(withoutDigests(JSON.stringify(spec))) as JsonMap
