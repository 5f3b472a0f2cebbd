/** Swarm accepts a network whose subnet is in use, but never allocates it, so every service that moves to it stops. */
import { valueAt, type JsonMap } from '../../../lib/yaml/document.ts'
import { overlap } from './addresses.ts'
import type { NetworkSpec } from './types.ts'

/** Declared or live. */
type Network = { Name: string }

const at = (network: object, ...path: string[]): unknown => valueAt(network as JsonMap, path)

export const subnetsOf = (network: object): string[] => {
  const config = at(network, 'IPAM', 'Config')
  return (Array.isArray(config) ? config : []).map((one: object) => at(one, 'Subnet')).filter((one) => typeof one === 'string')
}

/** A node's own networks and those of other IPAM drivers have separate address spaces. */
const poolsOf = (network: Network): { name: string; subnet: string }[] =>
  at(network, 'Scope') === 'local' || (at(network, 'IPAM', 'Driver') || 'default') !== 'default'
    ? []
    : subnetsOf(network).map((subnet) => ({ name: network.Name, subnet }))

/** One sentence for each new subnet that overlaps another new one, or one of `others`. */
export const subnetRefusals = (created: readonly NetworkSpec[], others: readonly Network[]): string[] => {
  const wanted = created.flatMap(poolsOf)
  return wanted.flatMap(({ name, subnet }, index) => {
    const taken = [...wanted.slice(0, index), ...others.flatMap(poolsOf)].find((one) => overlap(one.subnet, subnet))
    if (taken === undefined) return []
    return `network ${name}: subnet ${subnet} overlaps ${taken.subnet} of network ${taken.name}: use a free subnet, or remove "ipam" to let Swarm choose one`
  })
}
