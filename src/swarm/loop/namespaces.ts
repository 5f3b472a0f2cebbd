import type { Observation } from '../apply/observe.ts'
import { isMap, type JsonMap } from '../../lib/yaml/document.ts'
import { namespaceLabel } from '../model/objects/stamp.ts'

const namespaceOf = (spec: JsonMap): string[] => {
  const labels = spec['Labels']
  const name = isMap(labels) ? labels[namespaceLabel] : undefined
  return typeof name === 'string' && name !== '' ? [name] : []
}

/** The names of all stacks with a live object, whoever created them. A kind that could not be listed adds none. */
export const namespacesOn = ({ objects }: Observation): string[] => {
  const { services, networks, configs, secrets } = objects
  const named = [services, configs, secrets].flatMap((listed) => (listed.ok ? listed.list.flatMap((one) => namespaceOf(one.Spec)) : []))
  return [...new Set([...named, ...(networks.ok ? networks.list.flatMap(namespaceOf) : [])])].toSorted()
}
