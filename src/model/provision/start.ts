/** Decides whether a stopped container whose start failed can start on a later try. */

export interface FailedStart {
  /** `program`: it is missing or not executable. `missing`: the container or its network is gone. */
  cause: 'program' | 'missing' | 'other'
  /** Only a direct box is repaired. */
  mode: 'direct' | 'coordinated'
  /** An earlier version named the network by its id, and Engine 26 still asks for that id after a repair. */
  needsRemovedNetwork: boolean
}

export const decideFailedStart = ({ cause, mode, needsRemovedNetwork }: FailedStart): 'refuse' | 'retry' => {
  if (cause === 'program') return 'refuse'
  const isRepairable = mode === 'direct' && !needsRemovedNetwork
  return cause === 'missing' && !isRepairable ? 'refuse' : 'retry'
}
