/** Reads of one resource and of an attempt's group. */
import { ownerTag } from '../cloud/tags.ts'
import type { CallContext, FoundResource, InspectRequest, ReadOutcome, ResourceIdentity } from '../contract.ts'
import { orMissing, type Gcp } from './client.ts'
import { regionOf, regionsOf, zoneFormat } from './config.ts'
import { guardProblem } from './guest.ts'
import { search } from './list.ts'
import { describe, kinds, nameOf, zoneOf, type Described, type Kind } from './resources.ts'

export interface Place {
  kind: Kind
  zone: string
  path: string
}

/** @param key a name or a numeric id */
export const placeOf = (gcp: Gcp, kind: Kind, zone: string, key: string): Place => ({
  kind,
  zone,
  path: `${gcp.root}/zones/${zone}/${kind}s/${key}`,
})

/** Addresses a resource by its numeric id. Throws for an identity of another project, in which a "not found" would prove nothing. */
export const locate = (gcp: Gcp, resource: ResourceIdentity): Place => {
  const { scope, location, kind, nativeId, immutableId } = resource
  const zone = zoneOf(resource)
  if (scope !== gcp.scope) throw new Error(`${nativeId} is in ${scope}, but the backend's project is ${gcp.scope}`)
  const known = kinds.find((one) => one === kind)
  if (!known || !/^[1-9]\d*$/.test(immutableId) || !zoneFormat[0].test(zone) || regionOf(zone) !== location)
    throw new Error(`${nativeId} is not a Compute Engine ${kind} in ${location}`)
  return placeOf(gcp, known, zone, immutableId)
}

export const get = (gcp: Gcp, { kind, path }: Place, context: CallContext): Promise<Described | null> =>
  orMissing<Described>(gcp, { permission: `compute.${kind}s.get`, path }, context)

export const renamed = ({ kind, immutableId, nativeId }: ResourceIdentity, { name }: Described): string | null =>
  name === nativeId ? null : `${kind} ${immutableId} is named ${name}, not ${nativeId}`

export const readResource = async (gcp: Gcp, resource: ResourceIdentity, context: CallContext): Promise<ReadOutcome> => {
  const place = locate(gcp, resource)
  const item = await get(gcp, place, context)
  if (!item) return { kind: 'absent', proof: `Compute Engine has no ${place.path}`, contradictions: [] }
  const mismatch = renamed(resource, item)
  if (mismatch !== null) return { kind: 'replaced', why: mismatch }
  const found = describe(gcp, place.kind, item)
  const why = found.guard?.kind === 'armed' ? await guardProblem(gcp, place.path, context) : null
  return { kind: 'present', found: why === null ? found : { ...found, guard: { kind: 'unarmed', why } }, contradictions: [] }
}

export const readDisk = async (gcp: Gcp, machine: ResourceIdentity, name: string, context: CallContext): Promise<FoundResource | null> => {
  const item = await get(gcp, placeOf(gcp, 'disk', locate(gcp, machine).zone, name), context)
  return item && describe(gcp, 'disk', item)
}

type Attempt = Omit<InspectRequest, 'ref'>

/** Finds an attempt's resource by its name, whatever its labels are. */
const byToken = async (
  gcp: Gcp,
  kind: Kind,
  { attemptToken, location, known }: Attempt,
  context: CallContext,
): Promise<FoundResource[]> => {
  if (known[0] === undefined) {
    const named = await search(gcp, kind, `name eq leasehold-${attemptToken}-.*`, [location], context)
    return named.filter(({ fixedAttemptToken }) => fixedAttemptToken === attemptToken)
  }
  const { zone } = locate(gcp, known[0])
  const item = await get(gcp, placeOf(gcp, kind, zone, nameOf(kind, attemptToken, zone)), context)
  return item ? [describe(gcp, kind, item)] : []
}

export const findInstances = async (
  gcp: Gcp,
  ref: string,
  attempt: Attempt | undefined,
  context: CallContext,
): Promise<FoundResource[]> => {
  const found = await Promise.all([
    search(gcp, 'instance', `labels.${ownerTag.ref} = ${JSON.stringify(ref)}`, regionsOf(gcp.config), context),
    attempt ? byToken(gcp, 'instance', attempt, context) : [],
  ])
  return [...new Map(found.flat().map((one) => [one.resource.immutableId, one])).values()]
}

/** Recorded members are read by id, so a later resource with the same name is not a member. */
export const inspectGroup = async (gcp: Gcp, group: InspectRequest, context: CallContext): Promise<FoundResource[]> => {
  const members: FoundResource[] = []
  for (const kind of kinds) {
    const known = group.known.filter((one) => one.kind === kind)
    if (known.length === 0) members.push(...(await byToken(gcp, kind, group, context)))
    for (const one of known) {
      const item = await get(gcp, locate(gcp, one), context)
      if (item) members.push(describe(gcp, kind, item))
    }
  }
  // A deletion may finish between the two reads. A disk that appeared after the group was bound would stop its removal.
  const [owner] = members
  const boot = owner?.resource.kind === 'instance' ? nameOf('disk', group.attemptToken, owner.resource.facts['zone'] ?? '') : ''
  if (members.length === 1 && owner?.takesAlong?.includes(boot)) throw new Error(`disk ${boot} is being created or deleted`)
  return members
}
