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
    for (const [key, value] of Object.entries(values)) {
      const configured = (config as Record<string, number | undefined>)[key] ?? (defaults as Record<string, number>)[key] ?? value
      values[key] = first ? configured : Math.max(value, configured)
    }
    first = false
  }
  return { timing, include }
}
