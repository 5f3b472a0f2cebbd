import { compare, eachGroup, identityKey, leader, type Group } from '../../../src/model/sweep/group.ts'
import type { ObservedResource } from '../../../src/model/sweep/observed-resource.ts'

/** All groups, in an order that is independent of the listing's. */
export const formGroups = (resources: readonly ObservedResource[], ownerKind: string): Group[] =>
  [...eachGroup(resources, ownerKind)]
    .filter((group) => group !== null)
    .map((group): [string, Group] => [identityKey(leader(group)), group])
    .toSorted(([a], [b]) => compare(a, b))
    .map(([, group]) => group)
