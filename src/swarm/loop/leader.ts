/**
 * Leader election for a controller id: the active process is the one with the app set's lock in the database. All status is written under
 * that lock.
 */
import { type Holding, leaveAppSet, renewAppSet, takeAppSet, whileLocked } from '../../store/swarm/applications.ts'
import type { Tx } from '../../store/store.ts'
import type { LoopContext } from './context.ts'

const lockMs = 30_000
const renewMs = 10_000

export interface Leader {
  /** Whether this process is the leader, as far as it knows without a query. */
  isLeader(): boolean
  /**
   * Acquires or renews the lock when that is due.
   * @returns whether this process is the leader
   */
  tick(): Promise<boolean>
  /** @returns undefined if the lock was lost, in which case nothing was written */
  write<T>(body: (tx: Tx, holding: Holding) => Promise<T>): Promise<T | undefined>
  leave(): Promise<void>
}

export const createLeader = ({ store, replicaId, controllerId, time }: LoopContext): Leader => {
  let holding: Holding | null = null
  /** When the last renewal was sent, by the monotonic clock, so that a stalled process does not assume that it is still the leader. */
  let renewedMs = 0
  const isLeader = (): boolean => holding !== null && time.monotonic() - renewedMs < lockMs
  return {
    isLeader,
    async tick() {
      const sentMs = time.monotonic()
      if (isLeader() && sentMs - renewedMs < renewMs) return true
      const before = holding
      holding = await store.write(async (tx) => {
        const until = tx.now + lockMs
        if (before !== null && (await renewAppSet(tx, before, until))) return before
        return takeAppSet(tx, controllerId, replicaId, until)
      })
      renewedMs = sentMs
      return holding !== null
    },
    async write(body) {
      const current = holding
      if (current === null) return undefined
      return store.write((tx) => whileLocked(tx, current, () => body(tx, current)))
    },
    async leave() {
      const current = holding
      holding = null
      if (current !== null) await store.write((tx) => leaveAppSet(tx, current))
    },
  }
}
