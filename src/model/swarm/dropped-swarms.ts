/** A Swarm that still has managed releases can be removed from the settings only with `--abandon`. */

/** The Swarm as it was last seen. */
export interface OwnedSwarm {
  clusterId: string
  /** Its name in the settings. */
  name: string
  releases: readonly string[]
}

/**
 * - `kept`: the settings still point to it, or may.
 * - `replaced`: its name now points to another Swarm. That can happen without a settings change, so it is reported, not refused.
 * - `dropped`: its name was removed, and no other name is known to point to it.
 * @param configured cluster ids by name; null if unknown
 */
export const classifySwarm = (one: OwnedSwarm, configured: ReadonlyMap<string, string | null>): 'kept' | 'replaced' | 'dropped' => {
  if (configured.get(one.name) === null || [...configured.values()].includes(one.clusterId)) return 'kept'
  return configured.has(one.name) ? 'replaced' : 'dropped'
}

export const strandedText = ({ name, clusterId, releases }: OwnedSwarm): string =>
  `the settings no longer point to Swarm ${name === '' ? clusterId : `${name} (${clusterId})`}, where this controller still has ${releases.join(', ')}: ` +
  `keep the Swarm in "swarms" until those releases are pruned, or start with --abandon ${clusterId} to leave them there`
