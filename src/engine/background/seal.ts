/**
 * Adds committed audit records to the hash chain, within seconds. Every replica runs a sealer. The chain's row names the active one,
 * another takes over when its lock expires, and the fence lets only one write at a time (I3). Deletions wait only for their committed
 * intent, not for sealing.
 */
import { errorText } from '../../lib/redact.ts'
import { sha256 } from '../../lib/sha256.ts'
import { giveWay } from '../../lib/turns.ts'
import { sealsFor, type Seal } from '../../model/audit-chain.ts'
import { chainRow, unsealedRecords, writeSeals, type ChainLock } from '../../store/audit-chain.ts'
import type { Store } from '../../store/store.ts'
import type { EngineContext } from '../context.ts'
import { periodic, type Periodic } from '../pipeline/periodic.ts'

const everyMs = 1_000
const longestPauseMs = 30_000
/** Records per batch. A batch takes a few ms without yielding. */
const batch = 250
/** Another replica takes over after this long without a write. */
const lockMs = 5_000

export interface Batch {
  lock: ChainLock
  seals: Seal[]
}

/** Computes the next batch outside any transaction. Null: nothing is unsealed, or another replica is sealing. */
export const prepareSeals = (store: Store, owner: string, limit = batch): Promise<Batch | null> =>
  store.read(async (session) => {
    // Read the row before the records, so that any sealing in between invalidates the fence.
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

/** @returns the number of sealed records */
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
