/** Name rules and length limits. They are checked before any change, because a Swarm would reject a name only midway through a deploy. */
import { sampleOf } from './templates.ts'

export const applicationName = /^[a-z0-9][a-z0-9._-]*$/
/** A Swarm's name in the settings and in an app set. It cannot be mistaken for an address. */
export const swarmName = /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/
/** A release's name is a label and the prefix of its objects' names. Every release has a service, and service names allow no dot. */
export const releaseName = /^[A-Za-z0-9](?:[A-Za-z0-9_-]*[A-Za-z0-9])?$/

export type SwarmKind = 'service' | 'network' | 'config' | 'secret' | 'volume'
export const swarmKinds: readonly SwarmKind[] = ['service', 'network', 'config', 'secret', 'volume']

const limits: Readonly<Record<SwarmKind, { most: number; pattern: RegExp; of: string }>> = {
  service: { most: 63, pattern: /^[a-zA-Z0-9](?:[-_]*[A-Za-z0-9])*$/, of: 'letters, digits, - and _' },
  network: { most: 63, pattern: /^[a-zA-Z0-9](?:[-_]*[A-Za-z0-9])*$/, of: 'letters, digits, - and _' },
  config: { most: 64, pattern: /^[a-zA-Z0-9](?:[-_.]*[A-Za-z0-9])*$/, of: 'letters, digits, -, _ and .' },
  secret: { most: 64, pattern: /^[a-zA-Z0-9](?:[-_.]*[A-Za-z0-9])*$/, of: 'letters, digits, -, _ and .' },
  volume: { most: 255, pattern: /^[a-zA-Z0-9][a-zA-Z0-9_.-]+$/, of: 'at least two letters, digits, -, _ and .' },
}

/** Why a Swarm would reject the name; null if it is valid. Each repeated group takes one letter or digit, which keeps matching linear. */
export const nameProblem = (kind: SwarmKind, name: string): string | null => {
  const { most, pattern, of } = limits[kind]
  if (name.length > most) return `the ${kind} name "${name}" has ${name.length} characters; Swarm allows at most ${most}`
  // Of all names, Swarm expands templates only in those of volumes.
  return pattern.test(kind === 'volume' ? sampleOf(name) : name)
    ? null
    : `the ${kind} name "${name}" is invalid: Swarm allows only ${of}, starting and ending with a letter or digit`
}

/** Finds names that differ from an earlier one at most in case. Swarm names are case-insensitive. */
export const caseTwins = (names: readonly string[]): { name: string; twin: string }[] => {
  const first = new Map<string, string>()
  return names.flatMap((name) => {
    const twin = first.get(name.toLowerCase())
    if (twin === undefined) first.set(name.toLowerCase(), name)
    return twin === undefined ? [] : [{ name, twin }]
  })
}

/** The explicit name if set, otherwise `<release>_<key>`. */
export const scopedName = (release: string, key: string, own: string | undefined): string => own ?? `${release}_${key}`
