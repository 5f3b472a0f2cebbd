/** What the decisions of a sweep stand on: what was read, or why it was not. A failed read never looks like emptiness, nor like "no". */
import type { ListedKind } from '../diff/plan.ts'

export type Read<T> = { read: true; value: T } | { read: false; why: string }

export const known = <T>(value: T): Read<T> => ({ read: true, value })
export const unread = (why: string): Read<never> => ({ read: false, why })

export const listedKinds: readonly ListedKind[] = ['service', 'network', 'config', 'secret']
export type ByKind<T> = Readonly<Record<ListedKind, T>>

/** An object that is on the Swarm now, by what a listing says of it. */
export interface RunningObject {
  kind: ListedKind
  /** The Swarm's own id: no other object ever has it. */
  id: string
  name: string
  /** Label `leasehold.uid`; null: it carries none. */
  uid: string | null
  /** Label `leasehold.created`: only on what this controller made itself (prune R64). */
  created: boolean
}

/** A node of the Swarm, as a manager lists it. */
export interface SwarmNode {
  id: string
  hostname: string
  state: 'ready' | 'down' | 'unknown' | 'disconnected'
  availability: 'active' | 'pause' | 'drain'
}

/** People know a node by its host's name; that is no key (prune R51). */
export const nodeText = ({ id, hostname }: { id: string; hostname: string | null }): string =>
  hostname === null || hostname === '' ? id : hostname

/**
 * How far a finding has come on its way to a removal, by the engine that all findings share.
 * - `watching`: in its quarantine, which only watches.
 * - `waiting`: eligible, and a limit, a hold or a person is in the way.
 * - `begun`: its removal has begun.
 * - `withdrawn`: it was begun, and is not to go on: it is declared again, or a person took it back.
 */
export type FindingStage =
  | { stage: 'watching'; eligibleAt: number }
  | { stage: 'waiting'; for: 'limit' | 'person' | 'hold'; why: string }
  | { stage: 'begun'; removal: string }
  | { stage: 'withdrawn'; removal: string; why: string }
