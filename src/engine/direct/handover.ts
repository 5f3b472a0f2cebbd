/** A deletion that the provider has accepted, and that its command has left to the watcher. */
import { setTimeout as sleep } from 'node:timers/promises'
import { errorText } from '../../lib/redact.ts'
import { canHandOver, needForRoom } from '../../model/direct/handover.ts'
import { directAddress } from '../../model/direct/claim-file.ts'
import { earlierDeletions } from '../../store/removals.ts'
import { sealAll } from '../background/seal.ts'
import { providerOf } from '../context.ts'
import { continueDirect } from './end.ts'
import { findRecord, isDeletionUnderWay, type LeaseRecord, loadRecord } from './record.ts'
import { deleteLeftovers, untilDue } from './run-steps.ts'
import { type DirectRuntime, hasWatcher } from './runtime.ts'

const longestWaitMs = 600_000
const recordPollMs = 250

/** @returns whether the watcher now finishes the lease's deletion */
export const handOverDeletion = async (runtime: DirectRuntime, leaseID: string): Promise<boolean> => {
  const { lease, attempt, removals, config } = await loadRecord(runtime, leaseID)
  const isPossible = canHandOver({
    removals,
    machineID: attempt.native_id,
    freeKinds: providerOf(runtime.context, lease.provider).topology?.(config).freeKinds,
    isOnDedicatedHost: attempt.host !== null,
    hasLastingWatcher: runtime.watchers.outlivesCaller() && hasWatcher(runtime, lease),
  })
  if (isPossible) await runtime.watchers.wake(runtime, lease.backend)
  return isPossible
}

/** Runs the removal's steps while it is under way. The claim is locked only during each step, so other commands can do the same. */
export const followDeletion = async (runtime: DirectRuntime, leaseID: string, signal?: AbortSignal): Promise<LeaseRecord> => {
  const end = performance.now() + longestWaitMs
  for (;;) {
    await continueDirect(runtime, leaseID)
    const record = await loadRecord(runtime, leaseID)
    if (!isDeletionUnderWay(record) || signal?.aborted || performance.now() > end) return record
    await untilDue(runtime, record, signal)
  }
}

/** Waits while the watcher verifies the lease's deletion. It calls no provider, so the caller needs no credentials. */
export const awaitWatcher = async (runtime: DirectRuntime, leaseID: string): Promise<'waited' | 'not-needed'> => {
  const isAwaited = (record: LeaseRecord | null): record is LeaseRecord =>
    record !== null && isDeletionUnderWay(record) && hasWatcher(runtime, record.lease)
  const first = await findRecord(runtime, leaseID)
  if (!isAwaited(first)) return 'not-needed'
  await runtime.watchers.wake(runtime, first.lease.backend)
  const end = performance.now() + longestWaitMs
  while (performance.now() < end && isAwaited(await findRecord(runtime, leaseID))) await sleep(recordPollMs)
  // The watcher seals its audit records only as it exits.
  await sealAll(runtime.context.store, directAddress)
  return 'waited'
}

/**
 * Before a create is repeated in the same placement, finishes the deletions that may still count against the account's quota.
 * @throws if the quota is full, and it can follow none of them
 */
export const makeRoom = async (runtime: DirectRuntime, record: LeaseRecord, signal: AbortSignal): Promise<void> => {
  const { lease, attempt, attempts } = record
  const need = needForRoom(attempts)
  if (lease.state !== 'provisioning' || need === 'none') return
  const { store } = runtime.context
  const query = { scope: attempt.scope, orderedBefore: lease.created_at, underWayAt: await store.now() }
  const leaseIDs = await store.read((session) => earlierDeletions(session, query))
  if (leaseIDs.length === 0) return
  await deleteLeftovers(runtime, record)
  const results = await Promise.allSettled(leaseIDs.map((id) => followDeletion(runtime, id, signal)))
  const causes = results.flatMap((result) => (result.status === 'rejected' ? [errorText(result.reason)] : []))
  if (need === 'certain' && causes.length === leaseIDs.length)
    throw new Error(`the account's quota is full, and an earlier deletion cannot be finished: ${causes.join('; ')}`)
}
