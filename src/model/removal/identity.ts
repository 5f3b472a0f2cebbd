/** How resources are identified and compared. A provider may give resources of two kinds the same id, so an id alone is not enough. */
import type { ScopeId } from '../ids.ts'

export interface MemberId {
  scope: string
  location: string
  kind: string
  immutableId: string
}

export interface Identity extends MemberId {
  nativeId: string
}

/** A resource of a removal. It has the shape of the provider contract's `ResourceIdentity`. */
export interface Member extends Identity {
  scope: ScopeId
  facts: Record<string, string>
}

export const identityKey = ({ scope, location, kind, immutableId }: MemberId): string =>
  JSON.stringify([scope, location, kind, immutableId])

export const isSameMember = (a: MemberId, b: MemberId): boolean =>
  a.immutableId === b.immutableId && a.kind === b.kind && a.location === b.location && a.scope === b.scope

export const sameResource = (a: Identity, b: Identity): boolean => isSameMember(a, b) && a.nativeId === b.nativeId

export const uniqueMembers = <M extends MemberId>(members: readonly M[]): M[] => [
  ...new Map(members.map((one) => [identityKey(one), one])).values(),
]

/**
 * How a removal's stored progress names these members: by immutable id, or by `identityKey` if two share that id. An older record that
 * has the shared id matches neither, so both are verified again.
 */
export const memberNames = (members: readonly MemberId[]): ((member: MemberId) => string) => {
  const byId = Map.groupBy(members, (one) => one.immutableId)
  return (member) => (byId.get(member.immutableId)?.every((one) => isSameMember(one, member)) ? member.immutableId : identityKey(member))
}

/** `provider/location/native-id`, as holds, findings and users name a resource. */
export const resourceKey = (provider: string, location: string, nativeId: string): string => `${provider}/${location}/${nativeId}`

export const named = (member: Pick<Identity, 'kind' | 'nativeId'>): string => `${member.kind} ${member.nativeId}`

export const memberText = (member: Identity): string => `${named(member)} in ${member.location}`
