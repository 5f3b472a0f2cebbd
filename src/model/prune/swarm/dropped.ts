/** The live services that an application no longer declares, and how to get one of them out of an apply's way. */

export interface Dropped {
  /** When the application's policy prunes the service. */
  pruned: 'before-apply' | 'after-apply' | 'never'
  /** Its release, if all of that was dropped. */
  release?: string
}

/** By service name. */
export type DroppedServices = ReadonlyMap<string, Dropped>

export interface Refusal {
  text: string
  /** The live service whose deletion would end the refusal. */
  causedBy?: string
}

export const removeCommand = (service: string): string => `run "docker service rm ${service}"`

/** Advises `pruneFirst` only where pruning is already on, and names everything that it deletes. */
export const removalAdvice = (service: string, dropped: DroppedServices): string => {
  if (dropped.get(service)?.pruned !== 'after-apply') return removeCommand(service)
  const pruned = [...dropped].filter(([, one]) => one.pruned === 'after-apply')
  const units = [...Map.groupBy(pruned, ([, one]) => one.release)].map(([release, services]) => {
    const names = services.map(([name]) => name).join(', ')
    return release === undefined ? names : `all of release ${release} (${names})`
  })
  return `set syncPolicy.pruneFirst to delete ${units.join(' and ')} before the apply, or ${removeCommand(service)}`
}
