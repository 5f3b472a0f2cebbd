/** The interface through which the sync loop and prune reach their Swarms. */
import type { Swarm } from '../docker/index.ts'
import type { RecordsContext } from '../records/write.ts'
import type { Snapshots } from './snapshots.ts'
import type { Slots } from '../../lib/slots.ts'
import type { SwarmView } from './service.ts'
import type { VolumeLocks } from './volume-locks.ts'

export interface SwarmPlace {
  name: string
  swarm: Swarm
  clusterId: string
  snapshots: Snapshots
  /** Limits how many releases are applied there concurrently. */
  slots: Slots
  volumeLocks: VolumeLocks
}

export type FoundSwarm =
  | { kind: 'found'; place: SwarmPlace }
  /** `asked`: it was contacted, or is not configured. */
  | { kind: 'unknown'; why: string; asked: boolean }

/** `soon`: the cause is probably temporary. */
export type Writer = { kind: 'may'; context: RecordsContext } | { kind: 'may-not'; why: string; soon: boolean }

export interface Swarms {
  /** The last known result, without a call. */
  found(name: string): FoundSwarm
  /** All reachable Swarms. */
  places(): SwarmPlace[]
  /**
   * Contacts the Swarms that are due, independently and without waiting.
   * @param holding whether this process is the leader; otherwise it takes no lease
   */
  tick(holding: boolean): void
  /** Contacts the Swarm now if it has not been reached, for a process that only reads. */
  find(name: string): Promise<FoundSwarm>
  /** Whether this process may write there, and with which epoch. Renews the lease if the last renewal is not recent. */
  writer(place: SwarmPlace, isLeader: () => boolean, signal: AbortSignal): Promise<Writer>
  views(): SwarmView[]
  /** By name, for all configured Swarms; null for one that was not reached yet. */
  clusterIds(): ReadonlyMap<string, string | null>
  /** When the lease there was last renewed, in ms of the monotonic clock; null if this process does not own it. */
  renewedMs(place: SwarmPlace): number | null
  /** Records that the Swarm has no releases left from an earlier app set. */
  confirmAppSet(place: SwarmPlace): void
  /** Runs a write, and renews the lease more often meanwhile. */
  during<T>(place: SwarmPlace, work: () => Promise<T>): Promise<T>
  /** Resolves when no work is in progress. */
  settled(): Promise<void>
  /** Releases the leases, because this process is no longer the leader. */
  leave(): Promise<void>
}
