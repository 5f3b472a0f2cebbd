/** The live services that an application no longer declares, and how to get one of them out of an apply's way. */

export interface Dropped {
  /** When the application's policy prunes the service. */
  pruned: 'before-apply' | 'after-apply' | 'never'
  /** Its release, if all of that was dropped. */
  release?: string
  /** The volumes of the service, or of its dropped release, that no declared service mounts. */
  leftVolumes?: readonly string[]
  /** Prune will delete it without a person, and neither a restart nor its replacement costs data, so a successor may take its ports. */
  yieldsPorts?: boolean
}

/** By service name. */
export type DroppedServices = ReadonlyMap<string, Dropped>

export interface Refusal {
  text: string
  /** The live services whose deletion would end the refusal. */
  causedBy?: readonly string[]
}

export const removeCommand = (...services: string[]): string => `run "docker service rm ${services.join(' ')}"`

/** Advises `pruneFirst` only where pruning is already on, and names everything that it deletes. */
export const removalAdvice = (inTheWay: readonly string[], dropped: DroppedServices): string => {
  if (inTheWay.some((name) => dropped.get(name)?.pruned !== 'after-apply')) return removeCommand(...inTheWay)
  const pruned = [...dropped].filter(([, one]) => one.pruned === 'after-apply')
  const units = [...Map.groupBy(pruned, ([, one]) => one.release)].map(([release, services]) => {
    const names = services.map(([name]) => name).join(', ')
    return release === undefined ? names : `all of release ${release} (${names})`
  })
  return `set syncPolicy.pruneFirst to delete ${units.join(' and ')} before the apply, or ${removeCommand(...inTheWay)}`
}
