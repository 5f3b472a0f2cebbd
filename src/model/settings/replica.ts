/** Compares the settings of replicas. Any replica may get a request or a row, so different settings make the behaviour depend on chance. */

/** Keyed by the names that `leasehold config` shows. Null means no limit. */
export type ReplicaSettings = Readonly<Record<string, string | number | boolean | null>>

/**
 * One sentence for each setting that differs. A replica that lacks a setting, because of its version or its providers, does not count as
 * differing.
 */
export const disagreements = (replicas: readonly { name: string; settings: ReplicaSettings }[]): string[] =>
  [...new Set(replicas.flatMap(({ settings }) => Object.keys(settings)))].flatMap((key) => {
    const byValue = Map.groupBy(
      replicas.filter(({ settings }) => key in settings),
      ({ settings }) => settings[key] ?? 'not set',
    )
    const sides = [...byValue].map(([value, who]) => `${value} on ${who.map(({ name }) => name).join(', ')}`)
    return sides.length > 1 ? [`${key} is ${sides.join(' and ')}`] : []
  })

/** A replica publishes each backend that it can serve as one of its settings. */
const servesPrefix = 'serves.'

export const withServed = (settings: ReplicaSettings, backends: readonly string[]): ReplicaSettings => ({
  ...settings,
  ...Object.fromEntries(backends.map((id) => [servesPrefix + id, true])),
})

export const servedBy = (settings: ReplicaSettings): string[] =>
  Object.keys(settings).flatMap((key) => (key.startsWith(servesPrefix) ? [key.slice(servesPrefix.length)] : []))

/** A backend that no replica serves is not skipped, so that its failures are still retried and reported. */
export const leftToOthers = (own: readonly string[], others: readonly (readonly string[])[]): string[] =>
  [...new Set(others.flat())].filter((id) => !own.includes(id))
