/** What keeps a group from being deleted, from a fresh read. */
export interface SignView {
  code: string
  text: string
  /** How to lift it. */
  remedy: string
  /** A discard overrides it. */
  discardable: boolean
}

export interface KeepingView {
  /** The box record's id. */
  instanceID: string
  name: string
  /** Each existing member, as `KIND NATIVE-ID`. */
  members: string[]
  signs: SignView[]
  /** If a single resource was named: the signs of the others, which stay in force. Older coordinators send neither this nor `deletes`. */
  remaining?: SignView[]
  /** What a discard deletes, once no remaining sign keeps the group. */
  deletes?: string[]
  /** Identifies exactly these members and signs. */
  fingerprint: string
  /** A sweep deletes the group, in `delete` mode and after a quarantine. Otherwise its removal does, at once. */
  isOrphan: boolean
}

/** Why a discard cannot delete the group; null if it can. */
export const discardRefusal = ({ name, signs, remaining: [other] = [] }: KeepingView): string | null => {
  if (signs.length === 0 && other) return `that resource has no sign to discard. ${name} is kept by another (${other.text}); name that one`
  if (signs.length === 0) return `nothing keeps ${name}, so there is nothing to discard; "leasehold explain" shows when it will be deleted`
  const firm = signs.find(({ discardable }) => !discardable)
  return firm ? `${name} is kept for a reason that a discard does not override (${firm.text}). First ${firm.remedy}` : null
}
