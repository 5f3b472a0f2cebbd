/**
 * Versioned names for configs and secrets, whose content Swarm cannot change. An object keeps its plain name until its content first changes.
 * From then on its name ends in a digest of the content.
 */
import { sha256 } from '../../../lib/sha256.ts'
import type { Claim } from '../claims.ts'
import type { Digest } from '../digest.ts'
import type { FileObjectSpec, ReleaseObjects, ServiceSpec, Versionable } from './types.ts'

const suffixLength = 12

/** Leaves room for the suffix within Swarm's 64 characters. */
const stemOf = (base: string): string => `${base.slice(0, 63 - suffixLength).replace(/[-_.]+$/, '')}-`

/** A secret's digest is keyed, so that its name does not help to guess it. */
const versionedName = ({ kind, base }: Versionable, { Data: data, Templating: templating }: FileObjectSpec, digest: Digest): string => {
  const what = `${kind} name ${base} ${templating?.Name ?? ''}`
  const hex = kind === 'secret' ? digest(what, data.reveal()) : sha256(`${what}\0${sha256(data.reveal())}`)
  return stemOf(base) + hex.slice(-suffixLength)
}

/** Whether a revision's claims have a versioned name for the object instead of its plain one. */
export const isVersionedIn = (claims: readonly Claim[], { kind, base }: Omit<Versionable, 'name'>): boolean => {
  const names = claims.flatMap((one) => (one.kind === kind ? [one.name] : []))
  const stem = stemOf(base)
  return !names.includes(base) && names.some((name) => name.startsWith(stem) && /^[0-9a-f]{12}$/.test(name.slice(stem.length)))
}

/** Whether one of these claims is a later version of the named config or secret. */
export const isSuperseded = (claims: readonly Claim[], kind: string, name: string): boolean =>
  (kind === 'config' || kind === 'secret') &&
  [name, name.replace(/-[0-9a-f]{12}$/, '')].some((base) => isVersionedIn(claims, { kind, base }))

/** Gives each versionable object its versioned or its plain name. References follow, and keep their mount paths. */
export const withVersions = (objects: ReleaseObjects, digest: Digest, isVersioned: (one: Versionable) => boolean): ReleaseObjects => {
  const renames = new Map<string, string>()
  const versionable = (objects.versionable ?? []).map((one) => {
    const spec = objects[`${one.kind}s`].find(({ Name }) => Name === one.name)
    const name = spec !== undefined && isVersioned(one) ? versionedName(one, spec, digest) : one.base
    if (name !== one.name) renames.set(`${one.kind} ${one.name}`, name)
    return { ...one, name }
  })
  if (renames.size === 0) return objects
  const renamed = (kind: Versionable['kind'], name: string): string => renames.get(`${kind} ${name}`) ?? name
  const service = (one: ServiceSpec): ServiceSpec => {
    const container = { ...one.TaskTemplate.ContainerSpec }
    if (container.Configs)
      container.Configs = container.Configs.map((each) => ({ ...each, ConfigName: renamed('config', each.ConfigName) }))
    if (container.Secrets)
      container.Secrets = container.Secrets.map((each) => ({ ...each, SecretName: renamed('secret', each.SecretName) }))
    return { ...one, TaskTemplate: { ...one.TaskTemplate, ContainerSpec: container } }
  }
  return {
    ...objects,
    versionable,
    services: objects.services.map(service),
    configs: objects.configs.map((one) => ({ ...one, Name: renamed('config', one.Name) })),
    secrets: objects.secrets.map((one) => ({ ...one, Name: renamed('secret', one.Name) })),
  }
}
