/** The claims that a release is about to write: one for each declared object, by kind and name. */
import type { Claim } from '../../model/prune/claims.ts'
import { swarmKinds } from '../../model/prune/names.ts'
import { claimId } from '../../model/prune/swarm/stamp.ts'
import type { ReleaseObjects } from '../../model/prune/swarm/types.ts'
import type { NamedObject } from '../../model/prune/twins.ts'

export const plannedNames = (objects: ReleaseObjects): NamedObject[] =>
  swarmKinds.flatMap((kind) => objects[`${kind}s`].map(({ Name: name }) => ({ kind, name })))

export const plannedClaims = (objects: ReleaseObjects, uid: string): Claim[] =>
  plannedNames(objects).map(({ kind, name }) => ({ id: claimId(uid, kind, name), kind, name }))
