/** A run's watch, and what it does for the lease. */
import type { Watchable } from '../../box/tree/index.ts'
import { type WatchEnd, type WatchOptions, watchTree } from '../../box/watch/index.ts'
import { ApiError, messageOf } from '../../client/errors.ts'
import { capSeconds, defaultTtlSeconds } from '../../model/lease/clocks.ts'
import { secondsToAdd } from '../../model/repo/watch.ts'
import type { LeaseHandle } from '../handle.ts'
import type { BoxUse } from '../use.ts'
import type { RunOptions, Watch } from './options.ts'

const leastSeconds = 30

/** Only the coordinator knows the project's cap, so a refused extension is tried again with half the time. */
const extendWithinCap = async (handle: LeaseHandle, bySeconds: number, signal: AbortSignal): Promise<'extended' | 'capped'> => {
  try {
    await handle.extend({ bySeconds, signal })
    return 'extended'
  } catch (error) {
    if (!(error instanceof ApiError) || error.code !== 'cannot_extend') throw error
    return bySeconds < 2 * leastSeconds ? 'capped' : extendWithinCap(handle, Math.floor(bySeconds / 2), signal)
  }
}

/** @returns what to call after each edit. Like a run, it renews only a box that was found by its reuse name */
const ttlRenewer = (handle: LeaseHandle, { ttlSeconds = defaultTtlSeconds }: Watch, signal: AbortSignal): (() => void) => {
  let state: 'idle' | 'renewing' | 'never' = handle.origin !== 'attached' && handle.lease.reuse !== undefined ? 'idle' : 'never'
  const renew = async (bySeconds: number): Promise<void> => {
    state = 'renewing'
    try {
      state = (await extendWithinCap(handle, bySeconds, signal)) === 'capped' ? 'never' : 'idle'
    } catch (error) {
      state = 'idle'
      if (!signal.aborted) handle.holder.reporter.warn(`could not renew the TTL of ${handle.lease.id}: ${messageOf(error)}`)
    }
  }
  return () => {
    const bySeconds = secondsToAdd(handle.endsAt() - Date.now(), Math.min(ttlSeconds, capSeconds))
    if (state === 'idle' && bySeconds > 0 && handle.endsByItself()) void renew(bySeconds)
  }
}

const reasonOf = (end: WatchEnd, job: string | undefined): string => {
  const again = job === undefined ? 'Repeat the run' : `Run "leasehold run --job ${job}" again`
  if (end.kind === 'other-branch') return `the checkout is now on ${end.head.branch}, which has another box. ${again} to use that one`
  if (end.kind === 'other-checkout') return `another checkout's sync has replaced the box's files. ${again} to send yours`
  return `--watch could not send your edits: ${end.why}. ${again} once that is fixed`
}

/** Never rejects. @returns why the command must end; null if `signal` has ended the watch */
export const watchRun = async (
  handle: LeaseHandle,
  use: BoxUse,
  synced: Watchable,
  { watch, install, sync, job, signal }: RunOptions & { watch: Watch },
): Promise<string | null> => {
  const options: WatchOptions = {
    install,
    limitBytes: sync?.limitBytes,
    call: (work) => use.call(signal, work),
    onSent: ttlRenewer(handle, watch, signal),
    tuning: watch.tuning,
    signal,
  }
  try {
    return reasonOf(await watchTree(handle.holder, use.connection, synced, options), job)
  } catch (error) {
    return signal.aborted ? null : reasonOf({ kind: 'failed', why: messageOf(error) }, job)
  }
}
