/** The API form of the service's views: times as ISO 8601 UTC and durations in seconds, as everywhere in the API. */

export type * from '../model/wire/prune.ts'
export type * from '../model/wire/swarm.ts'

type IsTime<K> = K extends 'at' | 'holderUntil' | `${string}At` ? true : false
type Time<V> = V extends number ? string : V
type WireName<K> = K extends `${infer Name}Ms` ? `${Name}Seconds` : K

/** A view's JSON type. */
export type Wire<T> = T extends readonly (infer One)[]
  ? Wire<One>[]
  : T extends object
    ? { -readonly [K in keyof T as WireName<K>]: IsTime<K> extends true ? Time<T[K]> : Wire<T[K]> }
    : T

type Ms<V> = V extends string ? number : V
type InternalName<K> = K extends `${infer Name}Seconds` ? `${Name}Ms` : K

/** The view that `wire` converts to a JSON type. A forecast and a rival have ISO times in both forms. */
export type Internal<T> = T extends readonly (infer One)[]
  ? readonly Internal<One>[]
  : T extends object
    ? { [K in keyof T as InternalName<K>]: K extends 'forecast' | 'rival' ? T[K] : IsTime<K> extends true ? Ms<T[K]> : Internal<T[K]> }
    : T

const isTime = (key: string): boolean => key === 'at' || key === 'holderUntil' || key.endsWith('At')

const field = ([key, value]: [string, unknown]): [string, unknown] => {
  if (typeof value !== 'number') return [key, wire(value)]
  if (isTime(key)) return [key, new Date(value).toISOString()]
  return key.endsWith('Ms') ? [`${key.slice(0, -2)}Seconds`, value / 1000] : [key, value]
}

export const wire = <T>(view: T): Wire<T> => {
  if (Array.isArray(view)) return view.map(wire) as Wire<T>
  if (typeof view !== 'object' || view === null) return view as Wire<T>
  return Object.fromEntries(Object.entries(view).map(field)) as Wire<T>
}
