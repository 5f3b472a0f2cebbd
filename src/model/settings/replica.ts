/** Each replica decides by its own settings, and any of them may get a request or a row: where they differ, chance decides. */

/** By the names that `leasehold config` has for them; null: no bound. */
export type ReplicaSettings = Readonly<Record<string, string | number | boolean | null>>

/**
 * One sentence for each setting that is not the same on all. A replica that does not know a setting, as one of another version or without that provider, does not
 * differ in it.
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

/** A replica publishes each backend that it can serve as one of its settings, which replicas of older versions ignore. */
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
