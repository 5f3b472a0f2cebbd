/** The Swarm objects that an Engine reports, as far as a plan needs them. Unknown fields are kept, because they may be a difference. */
import { isMap, valueAt, type JsonMap } from '../../../lib/yaml/document.ts'
import type { PortConfig } from '../objects/types.ts'

/** '' if the spec has no name. */
export const nameIn = (spec: JsonMap): string => (typeof spec['Name'] === 'string' ? spec['Name'] : '')
export const labelsIn = (spec: JsonMap): JsonMap => (isMap(spec['Labels']) ? spec['Labels'] : {})

export const labelOf = (spec: JsonMap, key: string): string | null => {
  const value = labelsIn(spec)[key]
  return typeof value === 'string' ? value : null
}

/** A list that could not be read is not an empty one (I5). */
export type Listing<T> = { ok: true; list: readonly T[] } | { ok: false; why: string }

/** A service, config or secret. */
export interface LiveObject {
  ID: string
  Spec: JsonMap
  /** An update is conditional on this version. */
  Version?: { Index: number }
  /** The status of a service's last update; missing if it had none. */
  UpdateStatus?: { State: string; Message: string }
  /** The spec that a rollback of the service restores. */
  PreviousSpec?: JsonMap
  /** The ports that Swarm has allocated to a service, including those that it chose. */
  Ports?: readonly Partial<PortConfig>[]
}

export interface LiveNetwork extends JsonMap {
  Id: string
  Name: string
}

/** One task of a service. */
export interface LiveTask {
  id: string
  serviceId: string
  nodeId: string
  /** Missing: it has no container yet. */
  containerId?: string
  /** The replica number in a replicated service; otherwise 0. */
  slot: number
  /** `running`, `failed`, `pending`, … */
  state: string
  desiredState: string
  /** The node's status message, for display. */
  message: string
  /** Which run of a job the task belongs to. */
  jobIteration: number | null
  /** In ms of the manager's clock, so it must never shorten a wait; 0 if unknown. */
  createdMs: number
  /** The service's task template when the task was created. */
  spec: JsonMap
}

export interface Observed {
  services: Listing<LiveObject>
  networks: Listing<LiveNetwork>
  configs: Listing<LiveObject>
  secrets: Listing<LiveObject>
}

/** The ids of the networks that a service spec is attached to. */
export const networksIn = (spec: JsonMap): string[] => {
  const networks = valueAt(spec, ['TaskTemplate', 'Networks'])
  return (Array.isArray(networks) ? networks : []).flatMap((one) =>
    isMap(one) && typeof one['Target'] === 'string' ? [one['Target']] : [],
  )
}
