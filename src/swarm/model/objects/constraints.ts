/** Evaluates placement constraints as Swarm does. Keys and values ignore case, but the names of labels do not. */
import { valueAt, type JsonMap } from '../../../lib/yaml/document.ts'

interface Node {
  /** By constraint key, such as `node.role` or `node.labels.disk`. */
  attributes: ReadonlyMap<string, string>
}

interface Constraint {
  key: string
  operator: string
  value: string
}

export const constraintTextsOf = (service: JsonMap): string[] =>
  (valueAt(service, ['TaskTemplate', 'Placement', 'Constraints']) ?? []) as string[]

const constraintsOf = (service: JsonMap): Constraint[] =>
  constraintTextsOf(service).flatMap((text) => {
    const [, name, operator = '', value = ''] = /^([^=!]+)(==|!=)(.*)$/.exec(text) ?? []
    if (name === undefined) return []
    const key = name.trim().replace(/^(?:(?:node|engine)\.labels\.|.*)/i, (prefix) => prefix.toLowerCase())
    return [{ key, operator, value: value.trim().toLowerCase() }]
  })

const admits = ({ key, operator, value }: Constraint, { attributes }: Node): boolean => {
  // An address range is not evaluated, so it excludes no node.
  if (key === 'node.ip' && value.includes('/')) return true
  const isEqual = (attributes.get(key) ?? '').toLowerCase() === value
  return operator === '==' ? isEqual : !isEqual
}

/** Includes nodes that are down or drained, because they may return. */
export const admittedNodes = (service: JsonMap, nodes: readonly Node[]): Node[] => {
  const constraints = constraintsOf(service)
  return nodes.filter((node) => constraints.every((one) => admits(one, node)))
}

/** Equal for equal constraints in any order; empty if the service has none. */
export const constraintsKey = (service: JsonMap): string =>
  constraintsOf(service)
    .map(({ key, operator, value }) => `${key}${operator}${value}`)
    .toSorted()
    .join()

/** Whether a constraint selects a node by its hostname or id. */
export const namesNode = (service: JsonMap): boolean =>
  constraintsOf(service).some(({ key, operator }) => operator === '==' && (key === 'node.hostname' || key === 'node.id'))

const labelConstraintsOf = (service: JsonMap): Constraint[] =>
  constraintsOf(service).filter(({ key, operator }) => operator === '==' && /^(?:node|engine)\.labels\./.test(key))

export const selectsByLabel = (service: JsonMap): boolean => labelConstraintsOf(service).length > 0

/**
 * Whether git chooses the service's node: by hostname, by id, or by labels that at most one node has. A role is no pin.
 * @param nodes empty if they could not be listed
 */
export const isPinned = (service: JsonMap, nodes: readonly Node[]): boolean => {
  const labels = labelConstraintsOf(service)
  const labelled = nodes.filter((node) => labels.every((one) => admits(one, node)))
  return namesNode(service) || (labels.length > 0 && nodes.length > 0 && labelled.length <= 1)
}
