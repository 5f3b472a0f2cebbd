/**
 * Shared snapshots of one Swarm. Applications that are planned at about the same time share one listing of each kind, and its records are
 * verified once. An apply never relies on a shared snapshot: it takes its own.
 */
import type { Swarm } from '../docker/index.ts'
import { observe, recordsIn, type Observation } from '../apply/observe.ts'
import type { KnownKey } from '../records/keys.ts'

export interface Snapshot {
  /** In ms of the monotonic clock. */
  begunMs: number
  observation: Observation
  records: ReturnType<typeof recordsIn>
}

export interface Snapshots {
  /** A snapshot that began at most this long ago; 0 takes a new one. */
  within(ms: number): Promise<Snapshot>
  /** A snapshot that began after this monotonic time, for a request that needs the current state. */
  after(ms: number): Promise<Snapshot>
  /** The latest finished snapshot. */
  last(): Snapshot | null
}

export interface SnapshotsOptions {
  swarm: Swarm
  clusterId: string
  trustedKeys(): Promise<readonly KnownKey[]>
  /** Called with every observation before any caller receives it. */
  observed(observation: Observation): Promise<void>
  /** Called with every snapshot that a newer one has not superseded. */
  ended(snapshot: Snapshot): Promise<void>
  monotonic(): number
  signal: AbortSignal
}

export const createSnapshots = (options: SnapshotsOptions): Snapshots => {
  const { swarm, clusterId, signal } = options
  let newest: { begunMs: number; snapshot: Promise<Snapshot> } | null = null
  let last: Snapshot | null = null
  const begin = async (begunMs: number): Promise<Snapshot> => {
    const observation = await observe(swarm, signal)
    await options.observed(observation)
    const snapshot = { begunMs, observation, records: recordsIn(observation, clusterId, await options.trustedKeys()) }
    if (last === null || last.begunMs <= begunMs) last = snapshot
    if (last === snapshot) await options.ended(snapshot)
    return snapshot
  }
  const share = (isRecent: (begunMs: number) => boolean): Promise<Snapshot> => {
    if (newest !== null && isRecent(newest.begunMs)) return newest.snapshot
    const now = options.monotonic()
    const snapshot = begin(now)
    newest = { begunMs: now, snapshot }
    snapshot.catch(() => {
      if (newest?.snapshot === snapshot) newest = null
    })
    return snapshot
  }
  return {
    within: (ms) => share((begunMs) => ms > 0 && options.monotonic() - begunMs <= ms),
    after: (ms) => share((begunMs) => begunMs > ms),
    last: () => last,
  }
}
