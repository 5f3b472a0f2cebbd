import type { Fault } from '../lib/yaml/fault.ts'

export type Loaded<T> = { ok: true; value: T; digest: string } | { ok: false; faults: readonly Fault[] }

/** The last good value, and the result of the latest load. */
export interface LoadState<T> {
  /** Null if no load has succeeded yet. */
  good: { value: T; digest: string; loadedAtMs: number } | null
  /** The errors of the latest load; empty if it succeeded. */
  faults: readonly Fault[]
  /** An older value is in use, because the latest load failed. */
  stale: boolean
  /** Whether the latest load changed the value. */
  changed: boolean
}

/**
 * Keeps the last good value when a load fails, so that a broken file or an unreachable repository changes nothing and is never read as
 * empty. A sweep must also check `faults`, which shows whether the latest load succeeded.
 */
export const keepLastGood = <T>(
  load: () => Promise<Loaded<T>>,
): { refresh: (nowMs: number) => Promise<LoadState<T>>; standing: () => LoadState<T> } => {
  let standing: LoadState<T> = { good: null, faults: [], stale: false, changed: false }
  return {
    standing: () => standing,
    refresh: async (nowMs) => {
      const { good } = standing
      const loaded = await load()
      if (!loaded.ok) standing = { good, faults: loaded.faults, stale: good !== null, changed: false }
      else {
        const changed = good?.digest !== loaded.digest
        standing = {
          good: changed ? { value: loaded.value, digest: loaded.digest, loadedAtMs: nowMs } : good,
          faults: [],
          stale: false,
          changed,
        }
      }
      return standing
    },
  }
}
