/**
 * The inputs of a sweep's decisions: each is a value or the reason why it could not be read. A failed read never looks like empty or false.
 */
import type { ListedKind } from '../../../model/swarm/stored.ts'

export type Read<T> = { read: true; value: T } | { read: false; why: string }

export const known = <T>(value: T): Read<T> => ({ read: true, value })
export const unread = (why: string): Read<never> => ({ read: false, why })

export const listedKinds: readonly ListedKind[] = ['service', 'network', 'config', 'secret']
export type ByKind<T> = Readonly<Record<ListedKind, T>>

/** A live object, as a listing reports it. */
export interface RunningObject {
  kind: ListedKind
  /** The Swarm's id, which is never reused. */
  id: string
  name: string
  /** The label `leasehold.uid`; null if it is missing. */
  uid: string | null
  /** The label `leasehold.created`, which marks objects that this controller created. */
  created: boolean
  /** Why an explicit keep label protects it; null if it has none. */
  kept: string | null
}

/** A node of the Swarm, as a manager lists it. */
export interface SwarmNode {
  id: string
  hostname: string
  state: 'ready' | 'down' | 'unknown' | 'disconnected'
  availability: 'active' | 'pause' | 'drain'
  /** It is down, and the newer entry with this id has its hostname. That may be another machine, so prune never relies on it. */
  rejoinedAs?: string | undefined
}

/** A machine that leaves the Swarm and joins again gets a new id, and its old entry stays listed as down. */
export const rejoinedAs = <Node extends { id: string; hostname: string; state: string; createdAt: string }>(
  node: Node,
  nodes: readonly Node[],
): string | undefined => {
  if (node.state !== 'down') return undefined
  const namesakes = nodes.filter(({ hostname }) => hostname === node.hostname)
  const newest = namesakes.toSorted((a, b) => Date.parse(a.createdAt) - Date.parse(b.createdAt)).at(-1)
  return newest === node ? undefined : newest?.id
}

/** Shows a node by its hostname, which is never used as a key. */
export const nodeText = ({ id, hostname }: { id: string; hostname: string | null }): string =>
  hostname === null || hostname === '' ? id : hostname

/** How to end a wait for tasks on nodes that are down. */
export const removeNodeAdvice = (nodes: readonly SwarmNode[]): string =>
  `bring the node back, or, to continue without the data on it, power it off and run "docker node rm ${nodes.map(({ id }) => id).join(' ')}"`

/**
 * A finding's progress towards a removal.
 * - `watching`: in quarantine; nothing is modified.
 * - `waiting`: eligible, but blocked by a limit, a hold or a pending approval.
 * - `begun`: its removal has started.
 * - `withdrawn`: its removal was cancelled, by an operator or because it is declared again.
 */
export type FindingStage =
  | { stage: 'watching'; eligibleAt: number }
  | { stage: 'waiting'; for: 'limit' | 'person' | 'hold'; why: string }
  | { stage: 'begun'; removal: string }
  | { stage: 'withdrawn'; removal: string; why: string }
