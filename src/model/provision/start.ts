/** Decides whether a stopped container whose start failed can start on a later try. */

export interface FailedStart {
  /** `program`: it is missing or not executable. `missing`: the container or its network is gone. */
  cause: 'program' | 'missing' | 'other'
  /** The provider's own words. */
  reason: string
  /** An earlier version named the network by its id, and Engine 26 still asks for that id after a repair. */
  needsRemovedNetwork: boolean
}

/** @param mode only a direct box is repaired */
export const decideFailedStart = ({ cause, needsRemovedNetwork }: FailedStart, mode: 'direct' | 'coordinated'): 'refuse' | 'retry' => {
  if (cause === 'program') return 'refuse'
  const isRepairable = mode === 'direct' && !needsRemovedNetwork
  return cause === 'missing' && !isRepairable ? 'refuse' : 'retry'
}
