/**
 * What a write adds to the declared spec of a service with local volumes: a `node.id` constraint, called its binding, and `stop-first`.
 * Neither is in the manifest, so the live spec is their only record.
 */
import { labelOf } from '../diff/observed.ts'
import { valueAt, type JsonMap } from '../../../lib/yaml/document.ts'
import { constraintTextsOf, namesNode } from './constraints.ts'
import { sharingOf } from './sharing.ts'
import { volumeMountsOf, writableMountsOf } from './volume-mounts.ts'

export const localDataLabel = 'leasehold-local-data'

/** Null without the label, and for any value that does not let the service roam. */
export const localDataOf = (spec: JsonMap): 'disposable' | 'shared' | null => {
  const value = labelOf(spec, localDataLabel) ?? valueAt(spec, ['TaskTemplate', 'ContainerSpec', 'Labels', localDataLabel])
  return value === 'disposable' || value === 'shared' ? value : null
}

export const replicasOf = (spec: JsonMap): number => Number(valueAt(spec, ['Mode', 'Replicated', 'Replicas']) ?? 1)

export const isGlobal = (spec: JsonMap): boolean => ['Global', 'GlobalJob'].some((mode) => valueAt(spec, ['Mode', mode]) !== undefined)

/** Whether the service has at most one replica, and a local volume whose data it must not leave. */
export const staysWithData = (spec: JsonMap): boolean =>
  volumeMountsOf(spec).some((one) => one.isLocal) && localDataOf(spec) === null && replicasOf(spec) <= 1 && !isGlobal(spec)

const nodeIdIn = (constraint: string): string | undefined => /^\s*node\.id\s*==\s*(\S+)\s*$/i.exec(constraint)?.[1]

export const boundNode = (live: JsonMap): string | undefined => constraintTextsOf(live).map(nodeIdIn).find(Boolean)

const withConstraints = (spec: JsonMap, Constraints: string[]): JsonMap => {
  const task = spec['TaskTemplate'] as JsonMap
  return { ...spec, TaskTemplate: { ...task, Placement: { ...(task['Placement'] as JsonMap), Constraints } } }
}

/** Replaces the spec's binding, or removes it if there is no node. */
export const boundTo = (spec: JsonMap, node: string | undefined): JsonMap => {
  if (boundNode(spec) === node) return spec
  const others = constraintTextsOf(spec).filter((one) => nodeIdIn(one) === undefined)
  return withConstraints(spec, node === undefined ? others : [...others, `node.id==${node}`])
}

const orderedSections = (spec: JsonMap): string[] =>
  ['UpdateConfig', 'RollbackConfig'].filter((section) => valueAt(spec, [section, 'Order']) === 'start-first')

/** Whether `start-first` would run the old and the new task on one volume. */
export const overlapsItself = (spec: JsonMap): boolean =>
  orderedSections(spec).length > 0 &&
  writableMountsOf(spec).some((one) => !one.isRemote) &&
  replicasOf(spec) <= 1 &&
  localDataOf(spec) !== 'disposable' &&
  sharingOf(spec, spec) === 'none'

const stopFirst = (spec: JsonMap): JsonMap => {
  const sections = orderedSections(spec).map((section) => [section, { ...(spec[section] as JsonMap), Order: 'stop-first' }] as const)
  return { ...spec, ...Object.fromEntries(sections) }
}

export const withoutOverlap = (spec: JsonMap): JsonMap => (overlapsItself(spec) ? stopFirst(spec) : spec)

/** Adds both to the spec that a write of the declared service sends. A `node.id` constraint from git is no binding, and stays. */
export const asWritten = (spec: JsonMap, declared: JsonMap, node: string | undefined): JsonMap =>
  withoutOverlap(namesNode(declared) ? spec : boundTo(spec, node))

/** The live and the declared spec, changed so that neither the binding nor `stop-first` is a difference. */
export const withoutAdditions = (live: JsonMap, declared: JsonMap): [JsonMap, JsonMap] => {
  const binding = staysWithData(declared) && !namesNode(declared) ? constraintTextsOf(live).find(nodeIdIn) : undefined
  const bound = binding === undefined ? declared : withConstraints(declared, [...constraintTextsOf(declared), binding])
  return overlapsItself(declared) ? [stopFirst(live), stopFirst(bound)] : [live, bound]
}
