import type { Timing } from '../contract.ts'

/**
 * The timing of a provider whose backends each configure their own. One provider serves all its backends, so `timing` has the longest value
 * of any configuration passed to `include`, and the defaults before the first.
 */
export const slowestTiming = <T extends Partial<Timing>>(defaults: Required<T>): { timing: Required<T>; include: (config: T) => void } => {
  const timing = { ...defaults }
  const values = timing as Record<string, number>
  let first = true
  const include = (config: T): void => {
    for (const [key, fallback] of Object.entries(defaults as Record<string, number>)) {
      const configured = (config as Record<string, number | undefined>)[key] ?? fallback
      values[key] = first ? configured : Math.max(values[key] ?? 0, configured)
    }
    first = false
  }
  return { timing, include }
}
