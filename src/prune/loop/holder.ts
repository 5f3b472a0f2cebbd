/** Which process works for a controller id: the one that has the lock of its app set in the database. All status is written under it. */
import { type Holding, leaveAppSet, renewAppSet, takeAppSet, whileLocked } from '../../store/prune/applications.ts'
import type { Tx } from '../../store/store.ts'
import type { LoopContext } from './context.ts'

/** decisions: a lock of 30 s, renewed while working. */
const lockMs = 30_000
const renewMs = 10_000

export interface Holder {
  /** Whether this process works, as far as it knows without asking. */
  holds(): boolean
  /** Takes or renews, if it is time for it. @returns as `holds` */
  tick(): Promise<boolean>
  /** @returns undefined: it does not hold it any more, and nothing was written */
  write<T>(body: (tx: Tx, holding: Holding) => Promise<T>): Promise<T | undefined>
  leave(): Promise<void>
}

export const createHolder = ({ store, replicaId, controllerId, time }: LoopContext): Holder => {
  let holding: Holding | null = null
  /** When the last renewal was sent, by our own clock: a process that stood still does not take itself for the holder. */
  let renewedMs = 0
  const holds = (): boolean => holding !== null && time.monotonic() - renewedMs < lockMs
  return {
    holds,
    async tick() {
      const sentMs = time.monotonic()
      if (holds() && sentMs - renewedMs < renewMs) return true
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
      const mine = holding
      if (mine === null) return undefined
      return store.write((tx) => whileLocked(tx, mine, () => body(tx, mine)))
    },
    async leave() {
      const mine = holding
      holding = null
      if (mine !== null) await store.write((tx) => leaveAppSet(tx, mine))
    },
  }
}
