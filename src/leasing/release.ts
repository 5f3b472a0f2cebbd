/** Releases a lease, and follows the deletion of its box. */
import { ApiError } from '../client/errors.ts'
import { type CallOptions, patiently } from '../client/index.ts'
import { releaseLease } from '../client/leases.ts'
import { waitForRemoval } from '../client/removal.ts'
import { closeShared } from '../lib/remote/shared-ssh.ts'
import type { LeaseView } from '../model/wire/index.ts'
import { isCloud } from '../providers/registry.ts'
import type { Holder } from './holder.ts'

/** How long a caller waits for a deletion to be verified. */
export const proofMs = (provider: string): number => (isCloud(provider) ? 600_000 : 30_000)
/** How long a caller waits for a cloud to accept the delete. */
const acceptMs = 30_000

/** A local box is deleted within milliseconds, so the coordinator answers the release when that is done. Older ones ignore the header. */
export const releaseOptions = ({ provider }: LeaseView, wait: boolean): CallOptions =>
  wait && !isCloud(provider) ? { ...patiently, headers: { prefer: 'wait=1' } } : patiently

export interface ReleaseOptions {
  /** `as-leased` retains a box that is marked keep, and returns a fleet's box to its pool. */
  box: 'as-leased' | 'delete'
  /** What happens if another caller with this data folder is using a direct box. */
  ifInUse: 'leave' | 'release'
  /** `if-needed` waits only if nothing else would finish the deletion. */
  wait: 'always' | 'if-needed' | 'never'
  /** Ends the wait. */
  signal?: AbortSignal | undefined
  /** Called with each new error after which the deletion is retried. */
  onRetry?: (lease: LeaseView) => void
}

export type ReleaseOutcome =
  /** The deletion is verified, or the box is back in its pool. */
  | { code: 'deleted' | 'retained' | 'not_awaited' | 'blocked' | 'needs_review' | 'closed'; lease: LeaseView }
  /** The cloud has accepted the delete, and the coordinator verifies it. */
  | { code: 'handed_over'; lease: LeaseView }
  | { code: 'in_use' | 'unverified'; lease: LeaseView; why: string }

const awaitDeletion = async (holder: Holder, before: LeaseView, released: LeaseView, options: ReleaseOptions): Promise<ReleaseOutcome> => {
  const { signal, onRetry: onError = () => {} } = options
  const handsOver = !holder.direct && isCloud(released.provider)
  const isAccepted = ({ cleanup }: LeaseView): boolean => handsOver && cleanup.state === 'verifying'
  const limitMs = handsOver ? acceptMs : proofMs(released.provider)
  const { lease, final, held, over } = await waitForRemoval(holder.client, released, limitMs, signal, isAccepted, { before, onError })
  if (final) {
    await holder.keeper.settle(lease)
    return { code: 'deleted', lease }
  }
  if (isAccepted(lease)) {
    await holder.keeper.forget(lease)
    return { code: 'handed_over', lease }
  }
  if (held) return { code: 'blocked', lease }
  if (over) return { code: lease.cleanup.needsPerson || lease.cleanup.state === 'gave-up' ? 'needs_review' : 'closed', lease }
  const why = lease.cleanup.error ?? (signal?.aborted ? 'the wait was interrupted' : `timed out after ${limitMs / 1000} s`)
  return { code: 'unverified', lease, why }
}

/** It is safe to repeat. @throws if the lease may still be active */
export const release = async (holder: Holder, before: LeaseView, options: ReleaseOptions): Promise<ReleaseOutcome> => {
  const { client, direct, claims, keeper, reporter } = holder
  const waits = options.wait === 'always' || (options.wait === 'if-needed' && direct !== undefined && isCloud(before.provider))
  const body = { ...(options.box === 'delete' && { delete: true }), ...(direct && { ifInUse: options.ifInUse }) }
  const mayStay = direct !== undefined && options.ifInUse === 'leave'
  // Another caller's command may be running on the shared connection.
  closeShared(claims.privateFiles(before.id).folder, mayStay ? 'stop' : 'exit')
  try {
    const { lease, warnings = [] } = await releaseLease(client, before.id, body, releaseOptions(before, waits))
    for (const warning of warnings) reporter.warn(warning)
    if (direct && lease.releaseDeletesServer === false) return { code: 'retained', lease }
    if (waits) return await awaitDeletion(holder, before, lease, options)
    return { code: (await keeper.settle(lease)) ? 'deleted' : 'not_awaited', lease }
  } catch (error) {
    // The box stays, and this may have been its last command.
    await direct?.touch(before.id, { state: 'ready' }).catch(() => {})
    if (error instanceof ApiError && error.answer['inUse']) return { code: 'in_use', lease: before, why: error.answer.message }
    throw error
  }
}
