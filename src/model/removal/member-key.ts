/**
 * How the members of a removal are told apart: by all that makes a resource itself (scope, location, kind and immutable id), because a provider may give things
 * of two kinds one id. Their record names each by its immutable id where only one member has that, as it always did, and else by all of it.
 */

export interface Itself {
  scope: string
  location: string
  kind: string
  immutableId: string
}

/** Two resources are the same iff these are equal. */
export const wholeKey = ({ scope, location, kind, immutableId }: Itself): string => JSON.stringify([scope, location, kind, immutableId])

/** Are these one resource? */
export const isItself = (a: Itself, b: Itself): boolean => wholeKey(a) === wholeKey(b)

/**
 * The names of these in their removal's record. An immutable id that two of them have names neither: what was written before they were told apart proves nothing
 * of either, and is asked for anew.
 */
export const memberNames = (members: readonly Itself[]): ((member: Itself) => string) => {
  const wholes = new Set(members.map(wholeKey))
  const counts = new Map<string, Set<string>>()
  for (const one of members) counts.set(one.immutableId, (counts.get(one.immutableId) ?? new Set()).add(wholeKey(one)))
  return (member) => {
    const isOnly = counts.get(member.immutableId)?.size === 1 && wholes.has(wholeKey(member))
    return isOnly ? member.immutableId : wholeKey(member)
  }
}

export const uniqueMembers = <M extends Parameters<typeof wholeKey>[0]>(members: readonly M[]): M[] => [
  ...new Map(members.map((one) => [wholeKey(one), one])).values(),
]
