/** The interface through which the sync loop and prune reach their Swarms. */
import type { Swarm } from '../../providers/swarm/index.ts'
import type { RecordsContext } from '../records/write.ts'
import type { Looks } from './looks.ts'
import type { Slots } from './slots.ts'
import type { SwarmView } from './service.ts'

export interface SwarmPlace {
  name: string
  swarm: Swarm
  clusterId: string
  looks: Looks
  /** For releases that are written there at once. */
  slots: Slots
}

export type FoundSwarm =
  | { kind: 'found'; place: SwarmPlace }
  /** `asked`: it was asked, or is none. */
  | { kind: 'unknown'; why: string; asked: boolean }

/** `soon`: it may well be different in a moment. */
export type Writer = { kind: 'may'; context: RecordsContext } | { kind: 'may-not'; why: string; soon: boolean }

export interface Swarms {
  /** As it was found last, without a call. */
  found(name: string): FoundSwarm
  /** All that answer. */
  places(): SwarmPlace[]
  /** Asks those that are due; each for itself, and nobody is waited for. @param holding whether this process works: else none is worked with */
  tick(holding: boolean): void
  /** Asks one now, if it was never found: for a process that only shows. */
  find(name: string): Promise<FoundSwarm>
  /** May be written to, by whom, and as which epoch; with a renewal, if the last one is some time ago. */
  writer(place: SwarmPlace, holds: () => boolean, signal: AbortSignal): Promise<Writer>
  views(): SwarmView[]
  /** By name, for all in the settings; null: it has not answered yet. */
  clusterIds(): ReadonlyMap<string, string | null>
  /** ms of the monotonic clock: when the lease there was renewed last; null: it is not held. */
  renewedMs(place: SwarmPlace): number | null
  /** Records that the Swarm has no releases left from an earlier app set. */
  confirmAppSet(place: SwarmPlace): void
  /** Something is being written there: the lease is renewed more often meanwhile. */
  during<T>(place: SwarmPlace, work: () => Promise<T>): Promise<T>
  /** When nothing that was begun is under way any more. */
  settled(): Promise<void>
  /** The leases are given back: another process works now, or none. */
  leave(): Promise<void>
}
