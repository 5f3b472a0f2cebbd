/** The claims that a release is about to write: one for each declared object, by kind and name. */
import type { Claim } from '../model/claims.ts'
import { swarmKinds } from '../../model/swarm/names.ts'
import { claimId } from '../model/objects/stamp.ts'
import type { ReleaseObjects } from '../model/objects/types.ts'
import type { NamedObject } from '../model/twins.ts'

export const plannedNames = (objects: ReleaseObjects): NamedObject[] =>
  swarmKinds.flatMap((kind) => objects[`${kind}s`].map(({ Name: name }) => ({ kind, name })))

export const plannedClaims = (objects: ReleaseObjects, uid: string): Claim[] =>
  plannedNames(objects).map(({ kind, name }) => ({ id: claimId(uid, kind, name), kind, name }))
