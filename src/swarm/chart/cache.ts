/** Keeps the most recently used values in memory, up to a total size. */
export interface Cache<T> {
  get(key: string): T | undefined
  set(key: string, value: T, bytes: number): void
}

export const createCache = <T>(mostBytes: number): Cache<T> => {
  const entries = new Map<string, { value: T; bytes: number }>()
  let total = 0
  const remove = (key: string): void => {
    total -= entries.get(key)?.bytes ?? 0
    entries.delete(key)
  }
  const set = (key: string, value: T, bytes: number): void => {
    remove(key)
    entries.set(key, { value, bytes })
    total += bytes
    for (const oldest of entries.keys()) {
      if (total <= mostBytes) break
      remove(oldest)
    }
  }
  return {
    set,
    get(key) {
      const entry = entries.get(key)
      if (entry !== undefined) set(key, entry.value, entry.bytes)
      return entry?.value
    },
  }
}
