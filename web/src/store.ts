/** A value that components can subscribe to. */
import { useEffect, useState } from 'preact/hooks'

export interface Store<T> {
  get: () => T
  set: (value: T) => void
  use: () => T
}

export const createStore = <T>(initial: T): Store<T> => {
  let value = initial
  const listeners = new Set<(value: T) => void>()
  return {
    get: () => value,
    set(next) {
      value = next
      for (const listener of listeners) listener(next)
    },
    use() {
      const [, show] = useState(value)
      useEffect(() => {
        listeners.add(show)
        show(value)
        return () => listeners.delete(show)
      }, [])
      return value
    },
  }
}
