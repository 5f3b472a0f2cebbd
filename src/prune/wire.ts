/** The API form of the service's views: times as ISO 8601 UTC and durations in seconds, as everywhere in the API. */
import type * as service from './loop/service.ts'
import type * as sweep from './sweep/view-types.ts'
import type * as volumes from './volumes/service.ts'

type IsTime<K> = K extends 'at' | 'holderUntil' | `${string}At` ? true : false
type Time<V> = V extends number ? string : V
type WireName<K> = K extends `${infer Name}Ms` ? `${Name}Seconds` : K

/** A view's JSON type. */
export type Wire<T> = T extends readonly (infer One)[]
  ? Wire<One>[]
  : T extends object
    ? { -readonly [K in keyof T as WireName<K>]: IsTime<K> extends true ? Time<T[K]> : Wire<T[K]> }
    : T

export type PruneStatusView = Wire<service.StatusView>
export type PruneSweepView = Wire<sweep.PruneSweepView>
export type PruneItemView = Wire<sweep.PruneItemView>
export type AppSetView = Wire<service.AppSetView>
export type SwarmView = Wire<service.SwarmView>
export type LeftoversView = Wire<service.LeftoversView>
export type ApplicationView = Wire<service.ApplicationView>
export type ReleaseView = Wire<service.ReleaseView>
export type ApplicationPlanView = Wire<service.PlanView>
export type ReleasePlanView = Wire<service.ReleasePlanView>
export type PlanAnswerView = Wire<service.PlanAnswer>
export type VolumeCoverageView = Wire<volumes.VolumeCoverageView>
export type DiffView = Wire<service.DiffView>
export type HistoryView = Wire<service.HistoryView>
export type RevisionView = Wire<service.RevisionView>
export type ApplyAnswerView = Wire<service.ApplyAnswer>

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
