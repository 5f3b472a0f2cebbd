/** A Swarm on which we have releases may leave the settings only if a person abandons it (prune 7.2). */

/** As it was seen last. */
export interface OwnedSwarm {
  clusterId: string
  /** What the settings called it. */
  name: string
  releases: readonly string[]
}

/**
 * - `kept`: the settings still lead to it, or may.
 * - `replaced`: its name leads to another Swarm now. That can happen without anybody changing a setting, so it is reported and not refused.
 * - `dropped`: its name is gone, and no other is known to lead to it.
 * @param configured cluster ids by name; null: not known
 */
export const standingOfSwarm = (one: OwnedSwarm, configured: ReadonlyMap<string, string | null>): 'kept' | 'replaced' | 'dropped' => {
  if (configured.get(one.name) === null || [...configured.values()].includes(one.clusterId)) return 'kept'
  return configured.has(one.name) ? 'replaced' : 'dropped'
}

export const strandedText = ({ name, clusterId, releases }: OwnedSwarm): string =>
  `the settings no longer point to Swarm ${name === '' ? clusterId : `${name} (${clusterId})`}, where this controller still has ${releases.join(', ')}: ` +
  `keep the Swarm in "swarms" until those releases are pruned, or start with --abandon ${clusterId} to leave them there`
