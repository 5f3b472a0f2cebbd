/** Finds releases on one Swarm that declare the same object. The later one would fail midway or take over the earlier one's object. */
import { swarmKinds, type SwarmKind } from '../../../model/swarm/names.ts'
import type { ReleaseObjects } from './types.ts'

export interface Collision {
  kind: SwarmKind
  name: string
  /** The first release that declares it. */
  first: string
  second: string
}

export const collisions = (releases: readonly ReleaseObjects[]): Collision[] => {
  const owners = new Map<string, string>()
  return releases.flatMap((objects) =>
    swarmKinds.flatMap((kind) =>
      objects[`${kind}s`].flatMap(({ Name: name }) => {
        // Swarm names are case-insensitive. Volume names are local to a node and case-sensitive.
        const key = `${kind} ${kind === 'volume' ? name : name.toLowerCase()}`
        const first = owners.get(key)
        if (first === undefined) owners.set(key, objects.release)
        return first === undefined || first === objects.release ? [] : [{ kind, name, first, second: objects.release }]
      }),
    ),
  )
}
