import type { KeepingView } from '../wire/keeping.ts'

/** Why a discard cannot delete the group; null if it can. */
export const discardRefusal = ({ name, signs, remaining: [other] }: KeepingView): string | null => {
  if (signs.length === 0 && other) return `that resource has no sign to discard. ${name} is kept by another (${other.text}); name that one`
  if (signs.length === 0) return `nothing keeps ${name}, so there is nothing to discard; "leasehold explain" shows when it will be deleted`
  const firm = signs.find(({ discardable }) => !discardable)
  return firm ? `${name} is kept for a reason that a discard does not override (${firm.text}). First ${firm.remedy}` : null
}
