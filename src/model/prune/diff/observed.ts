/** What an Engine tells of the objects of a Swarm, as far as a plan needs it. Unknown fields are kept: they may be a difference. */
import { isMap, valueAt, type JsonMap } from '../document.ts'

/** What an Engine calls it; '': it does not say. */
export const nameIn = (spec: JsonMap): string => (typeof spec['Name'] === 'string' ? spec['Name'] : '')
export const labelsIn = (spec: JsonMap): JsonMap => (isMap(spec['Labels']) ? spec['Labels'] : {})

export const labelOf = (spec: JsonMap, key: string): string | null => {
  const value = labelsIn(spec)[key]
  return typeof value === 'string' ? value : null
}

/** A list that could not be read is not an empty one (I5). */
export type Seen<T> = { ok: true; list: readonly T[] } | { ok: false; why: string }

/** A service, config or secret. */
export interface SeenObject {
  ID: string
  Spec: JsonMap
  /** What an update of it is bound to. */
  Version?: { Index: number }
  /** Of a service: how its last update went; missing where there was none. */
  UpdateStatus?: { State: string; Message: string }
  /** The spec that a rollback of the service restores. */
  PreviousSpec?: JsonMap
}

export interface SeenNetwork extends JsonMap {
  Id: string
  Name: string
}

/** One task of a service. */
export interface SeenTask {
  id: string
  serviceId: string
  nodeId: string
  /** Missing: it has no container yet. */
  containerId?: string
  /** Of a replicated service: which of its replicas; 0: it has none. */
  slot: number
  /** `running`, `failed`, `pending`, … */
  state: string
  desiredState: string
  /** What the node says of it; for people. */
  message: string
  /** Of a job: which run of it. */
  jobIteration: number | null
  /** What it was made of: the task template of its service, as that was then. */
  spec: JsonMap
}

export interface Observed {
  services: Seen<SeenObject>
  networks: Seen<SeenNetwork>
  configs: Seen<SeenObject>
  secrets: Seen<SeenObject>
}

/** The ids of the networks that a service spec is attached to. */
export const networksIn = (spec: JsonMap): string[] => {
  const networks = valueAt(spec, ['TaskTemplate', 'Networks'])
  return (Array.isArray(networks) ? networks : []).flatMap((one) =>
    isMap(one) && typeof one['Target'] === 'string' ? [one['Target']] : [],
  )
}
