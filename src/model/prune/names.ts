/** What may be called what, and how long a name may be: held before any change, because a Swarm refuses only after some of it was made. */

/** prune R3. */
export const applicationName = /^[a-z0-9][a-z0-9._-]*$/
/** Of a Swarm, in the settings and in an app set: letters or digits first, and nothing that an address has. */
export const swarmName = /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/
/** A stack's name becomes a label and the beginning of every name: what Swarm takes at the beginning of each of them. */
export const releaseName = /^[A-Za-z0-9](?:[A-Za-z0-9_.-]*[A-Za-z0-9])?$/

export type SwarmKind = 'service' | 'network' | 'config' | 'secret' | 'volume'
export const swarmKinds: readonly SwarmKind[] = ['service', 'network', 'config', 'secret', 'volume']

const limits: Readonly<Record<SwarmKind, { most: number; pattern: RegExp; of: string }>> = {
  service: { most: 63, pattern: /^[a-zA-Z0-9](?:[-_]*[A-Za-z0-9]+)*$/, of: 'letters, digits, - and _' },
  network: { most: 64, pattern: /^[a-zA-Z0-9](?:[-_.]*[A-Za-z0-9]+)*$/, of: 'letters, digits, -, _ and .' },
  config: { most: 64, pattern: /^[a-zA-Z0-9](?:[-_.]*[A-Za-z0-9]+)*$/, of: 'letters, digits, -, _ and .' },
  secret: { most: 64, pattern: /^[a-zA-Z0-9](?:[-_.]*[A-Za-z0-9]+)*$/, of: 'letters, digits, -, _ and .' },
  volume: { most: 255, pattern: /^[a-zA-Z0-9][a-zA-Z0-9_.-]+$/, of: 'at least two letters, digits, -, _ and .' },
}

/** Why a Swarm would refuse the name; null: it would take it. The patterns cannot run away: each run ends in a letter or digit. */
export const nameProblem = (kind: SwarmKind, name: string): string | null => {
  const { most, pattern, of } = limits[kind]
  if (name.length > most) return `the ${kind} name "${name}" has ${name.length} characters; Swarm allows at most ${most}`
  return pattern.test(name)
    ? null
    : `the ${kind} name "${name}" is invalid: Swarm allows only ${of}, starting and ending with a letter or digit`
}

/** Names that a Swarm takes for one, because it compares without case (prune R80): each with the earlier one. */
export const caseTwins = (names: readonly string[]): { name: string; twin: string }[] => {
  const first = new Map<string, string>()
  return names.flatMap((name) => {
    const twin = first.get(name.toLowerCase())
    if (twin === undefined) first.set(name.toLowerCase(), name)
    return twin === undefined ? [] : [{ name, twin }]
  })
}

/** Its own name as it is, or the release before the key (prune R55). */
export const scopedName = (release: string, key: string, own: string | undefined): string => own ?? `${release}_${key}`
