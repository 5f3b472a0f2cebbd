/** Whether an object is still wanted. Declarations in git and live service specs are matched against it by the same rule. */
import { labelsIn, nameIn, type LiveObject, type LiveTask } from '../diff/observed.ts'
import { isMap, valueAt, type Json, type JsonMap } from '../../../lib/yaml/document.ts'
import type { SwarmKind } from '../../../model/swarm/names.ts'
import { keepLabelIn } from '../objects/keep-label.ts'
import { mayExpandTo } from '../../../model/swarm/templates.ts'
import type { ReleaseObjects } from '../objects/types.ts'
import type { Reference } from './verdict.ts'

export interface ObjectName {
  kind: SwarmKind | 'record'
  name: string
  /** A volume has none. */
  id?: string
}

/** Swarm names are case-insensitive. Volume names are not, and may be templates. */
const refersTo = (reference: string, { kind, name, id }: ObjectName, service?: string): boolean =>
  kind === 'volume' ? mayExpandTo(reference, name, service) : reference === id || reference.toLowerCase() === name.toLowerCase()

/** The names or ids by which a task template refers to objects of one kind. */
const referencesIn = (template: Json | undefined, kind: ObjectName['kind']): string[] => {
  const listAt = (...path: string[]): JsonMap[] => {
    const list = valueAt(template ?? null, path)
    return Array.isArray(list) ? list.filter(isMap) : []
  }
  const references = {
    network: () => listAt('Networks').map((one) => one['Target']),
    config: () => listAt('ContainerSpec', 'Configs').map((one) => one['ConfigID']),
    secret: () => listAt('ContainerSpec', 'Secrets').map((one) => one['SecretID']),
    volume: () => listAt('ContainerSpec', 'Mounts').map((one) => (one['Type'] === 'volume' ? one['Source'] : null)),
  }
  return kind === 'service' || kind === 'record' ? [] : references[kind]().filter((one) => typeof one === 'string')
}

/** Old clients write a service's networks beside its task template. */
export const specUses = (spec: JsonMap | undefined, object: ObjectName): boolean =>
  spec !== undefined &&
  [spec['TaskTemplate'], spec].some((part) => referencesIn(part, object.kind).some((one) => refersTo(one, object, nameIn(spec))))

/** The names of one kind that a release declares or uses as external. */
export const namesIn = (objects: ReleaseObjects, kind: ObjectName['kind']): string[] =>
  kind === 'record' ? [] : [...objects[`${kind}s`].map((one) => one.Name), ...(kind === 'service' ? [] : objects.external[`${kind}s`])]

/**
 * Whether a declared release wants an object of the release `owner`. A release that declares its own object under the same name waits for
 * the name instead, unless it is a volume: a node would mount the existing one.
 */
export const releaseWants = (objects: ReleaseObjects, object: ObjectName, owner: string): boolean => {
  const { kind } = object
  if (kind === 'volume') return objects.services.some((one) => specUses(one as unknown as JsonMap, object))
  const isOwner = objects.release.toLowerCase() === owner.toLowerCase()
  const names = isOwner ? namesIn(objects, kind) : kind === 'service' || kind === 'record' ? [] : objects.external[`${kind}s`]
  return names.some((one) => refersTo(one, object))
}

const ended: ReadonlySet<string> = new Set(['complete', 'shutdown', 'failed', 'rejected', 'orphaned', 'remove'])
export const hasEnded = ({ state }: LiveTask): boolean => ended.has(state)

/**
 * The users of an object: services at any scale, services that a rollback would point at it, and tasks that still run an older spec.
 * `id` is always the service's. Swarm does not protect objects that only a previous spec names.
 */
export const referencesTo = (object: ObjectName, services: readonly LiveObject[], tasks: readonly LiveTask[]): Reference[] => {
  const using = services.filter(({ Spec }) => specUses(Spec, object))
  const formerly = services.filter((one) => specUses(one.PreviousSpec, object) && !using.includes(one))
  const running = tasks.filter(
    (one) =>
      !hasEnded(one) &&
      referencesIn(one.spec, object.kind).some((reference) => refersTo(reference, object)) &&
      !using.some(({ ID }) => ID === one.serviceId),
  )
  return [
    ...using.map(({ ID, Spec }): Reference => ({ by: 'service', id: ID, name: nameIn(Spec) })),
    ...formerly.map(({ ID, Spec }): Reference => ({ by: 'previous spec of service', id: ID, name: nameIn(Spec) })),
    ...running.map((one): Reference => ({ by: 'task', id: one.serviceId, name: one.id })),
  ]
}

/** Why a keep label protects the object, with the way to delete it; null if it has none. A service's container labels count too. */
export const keptByLabel = (kind: SwarmKind, spec: JsonMap): string | null => {
  const own = keepLabelIn(labelsIn(spec))
  const key = own ?? keepLabelIn(valueAt(spec, ['TaskTemplate', 'ContainerSpec', 'Labels']))
  if (key === null) return null
  if (kind !== 'service') return `it has the keep label ${key}; to delete it, run "docker ${kind} rm ${nameIn(spec)}"`
  const flag = own === null ? '--container-label-rm' : '--label-rm'
  return `it has the keep label ${key}; to let prune delete it, run "docker service update ${flag} ${key} ${nameIn(spec)}"`
}
