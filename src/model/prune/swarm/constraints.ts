/** Evaluates placement constraints as Swarm does. Keys and values ignore case, but the names of labels do not. */
import { valueAt, type JsonMap } from '../document.ts'
import type { SwarmNode } from '../sweep/facts.ts'

export interface PlacementNode extends SwarmNode {
  /** By constraint key, such as `node.role` or `node.labels.disk`. */
  attributes: ReadonlyMap<string, string>
}

interface Constraint {
  key: string
  operator: string
  value: string
}

const constraintsOf = (service: JsonMap): Constraint[] => {
  const texts = valueAt(service, ['TaskTemplate', 'Placement', 'Constraints'])
  return (Array.isArray(texts) ? texts : []).flatMap((text) => {
    const [, name, operator = '', value = ''] = (typeof text === 'string' && /^([^=!]+)(==|!=)(.*)$/.exec(text)) || []
    if (name === undefined) return []
    const key = name.trim().replace(/^(?:(?:node|engine)\.labels\.|.*)/i, (prefix) => prefix.toLowerCase())
    return [{ key, operator, value: value.trim().toLowerCase() }]
  })
}

const admits = ({ key, operator, value }: Constraint, { attributes }: PlacementNode): boolean => {
  // An address range is not evaluated, so it excludes no node.
  if (key === 'node.ip' && value.includes('/')) return true
  const isEqual = (attributes.get(key) ?? '').toLowerCase() === value
  return operator === '==' ? isEqual : !isEqual
}

/** Includes nodes that are down or drained, because they may return. */
export const admittedNodes = (service: JsonMap, nodes: readonly PlacementNode[]): PlacementNode[] => {
  const constraints = constraintsOf(service)
  return nodes.filter((node) => constraints.every((one) => admits(one, node)))
}

export const isPinnedTo = (service: JsonMap, ids: readonly string[], nodes: readonly PlacementNode[]): boolean => {
  const admitted = admittedNodes(service, nodes)
  return admitted.length > 0 && admitted.every(({ id }) => ids.includes(id))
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

/** The quoted constraints that together admit only the wanted nodes. Swarm has no "or", so several nodes need the others excluded. */
export const constraintsFor = (wanted: readonly PlacementNode[], all: readonly PlacementNode[]): string[] => {
  const text = (node: PlacementNode, operator: string): string => {
    const isUnique = node.hostname !== '' && all.every((one) => one === node || one.hostname.toLowerCase() !== node.hostname.toLowerCase())
    return isUnique ? `"node.hostname ${operator} ${node.hostname}"` : `"node.id ${operator} ${node.id}"`
  }
  if (wanted.length === 1) return wanted.map((one) => text(one, '=='))
  return all.filter((one) => !wanted.includes(one)).map((one) => text(one, '!='))
}
