/**
 * The sealer: gives committed audit records their number and hash, within seconds. Any number of replicas may run one; the chain's row names the replica
 * that does it, another takes over a few seconds after that one's last word, and its fence makes sure that of two at once exactly one writes (I3).
 * No deletion waits for it: what a deletion needs is its committed intent.
 */
import { errorText } from '../../lib/redact.ts'
import { sha256 } from '../../lib/sha256.ts'
import { giveWay } from '../../lib/turns.ts'
import { sealsFor, type Seal } from '../../model/audit-chain.ts'
import { chainRow, unsealedRecords, writeSeals, type ChainLock } from '../../store/audit-chain.ts'
import type { Store } from '../../store/store.ts'
import type { EngineContext } from '../context.ts'
import { periodic, type Periodic } from '../periodic.ts'

const everyMs = 1_000
const longestPauseMs = 30_000
/** So many are read, hashed and written without yielding: a few ms. */
const batch = 250
/** A sealer that says nothing for so long is followed by another. */
const lockMs = 5_000

export interface Batch {
  lock: ChainLock
  seals: Seal[]
}

/** What is to be sealed now, worked out outside of any transaction. Null: nothing, or another replica is at it. */
export const prepareSeals = (store: Store, owner: string, limit = batch): Promise<Batch | null> =>
  store.read(async (session) => {
    // The row before the records: whatever is sealed in between moves its fence.
    const row = await chainRow(session)
    const records = await unsealedRecords(session, limit)
    if (records.length === 0) return null
    if (row.lock_owner !== null && row.lock_owner !== owner && (row.lock_until ?? 0) > (await store.now())) return null
    const head = { seq: row.seq, hash: row.hash }
    return { lock: { fence: row.lock_fence, head }, seals: sealsFor(head, records, sha256) }
  })

/** @returns false: another sealer was faster, and nothing was written */
export const applySeals = (store: Store, { lock, seals }: Batch, owner: string): Promise<boolean> =>
  store.write((tx) => writeSeals(tx, lock, seals, owner, tx.now + lockMs))

/**
 * Seals what is committed, batch by batch.
 * @returns how many records it sealed
 */
export const sealAll = async (store: Store, owner: string, shouldContinue: () => boolean = () => true): Promise<number> => {
  let sealed = 0
  while (shouldContinue()) {
    const prepared = await prepareSeals(store, owner)
    if (prepared === null) break
    if (!(await applySeals(store, prepared, owner))) break
    sealed += prepared.seals.length
    if (prepared.seals.length < batch) break
    await giveWay()
  }
  return sealed
}

export const createSealer = ({ store, replicaId, log }: Pick<EngineContext, 'store' | 'replicaId' | 'log'>): Periodic => {
  let started = false
  const task: Periodic = periodic({
    everyMs,
    overlap: 'skip',
    backoffUpToMs: longestPauseMs,
    work: () => sealAll(store, replicaId, () => !task.signal.aborted),
    onError: (error) => log.error({ error: errorText(error) }, 'could not seal audit records; retrying'),
  })
  return {
    ...task,
    start() {
      started = true
      task.start()
    },
    async stop() {
      await task.stop()
      if (!started) return
      await sealAll(store, replicaId).catch((error: unknown) =>
        log.warn({ error: errorText(error) }, 'the latest audit records will be added to the hash chain at the next start'),
      )
    },
  }
}
