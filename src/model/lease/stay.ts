/** Whether a box that the user did not name may be deleted. `stop --reuse .`, automatic cleanup and `explain` all decide with this. */

export const stayReasons = {
  kept: 'is kept',
  in_use: 'is in use',
  detached: 'is running a detached command',
  unread: 'could not be checked for a detached command',
  unsaved: 'may have results that were not saved',
  waiting: 'is not due for automatic cleanup',
} as const

/** Times are in ms. */
export interface StayFacts {
  isKept: boolean
  /** `in_use`: by a command or program on this computer. */
  activity: 'none' | 'in_use' | 'detached' | 'unread'
  unsavedUntil: number
  /** The end of its wait after the expiry. */
  waitsUntil: number
}

export interface Stay {
  reason: keyof typeof stayReasons
  /** The box may be deleted from this time, in ms. It is `Infinity` if only a change of the facts allows that. */
  until: number
}

/** The reason that lasts longest. Holds, freezes and keep labels are not among them, because every removal checks those. */
export const decideStay = ({ isKept, activity, unsavedUntil, waitsUntil }: StayFacts): Stay => {
  if (isKept) return { reason: 'kept', until: Infinity }
  if (activity !== 'none') return { reason: activity, until: Infinity }
  return unsavedUntil > waitsUntil ? { reason: 'unsaved', until: unsavedUntil } : { reason: 'waiting', until: waitsUntil }
}
