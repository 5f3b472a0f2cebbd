/** Reuse by name in direct mode, where the callers of one name take turns under a kernel lock. */
import { sha256 } from '../../lib/sha256.ts'
import type { AutoCleanup } from '../../model/direct/auto-cleanup.ts'
import { isReady } from '../../model/direct/claim-file.ts'
import { movingLabels } from '../../model/direct/labels.ts'
import { decideTouch } from '../../model/direct/touch.ts'
import { isWakeable } from '../../model/direct/wake.ts'
import { isExpired } from '../../model/lease/clocks.ts'
import type { Life, Renewal } from '../../model/lease/reuse.ts'
import type { Stopped } from '../../model/lease/stopped.ts'
import { ClaimLockTimeout } from '../../store/claim-lock.ts'
import type { LockedClaim } from '../../store/claims.ts'
import { isRemote } from '../backends/remote-access.ts'
import { providerOf } from '../context.ts'
import { leaseFacts } from '../facts.ts'
import { driftOf } from '../leases/drift.ts'
import { hasCode, type NamedBoxes, type Wanted } from '../leases/named-boxes.ts'
import { type LeasedBox, readStopped } from '../leases/stopped.ts'
import { markReplaced } from './auto-cleanup.ts'
import { readBox } from './box.ts'
import { type DirectHeartbeat, heartbeatDirect } from './heartbeat.ts'
import { loadRecord } from './record.ts'
import { restartDirect } from './restart.ts'
import { type DirectRuntime, timeOf, withClaim } from './runtime.ts'
import { wakeDirect } from './wake.ts'

/** The lock is that of a claim which never exists. A create can hold it for minutes. */
export const withName = async <T>(runtime: DirectRuntime, name: string, signal: AbortSignal, work: () => Promise<T>): Promise<T> => {
  for (;;) {
    signal.throwIfAborted()
    try {
      return await runtime.claims.locked(`lh_${sha256(name).slice(0, 12)}`, work, 1000)
    } catch (error) {
      if (!(error instanceof ClaimLockTimeout)) throw error
    }
  }
}

/** What a heartbeat would find. */
const lifeOf = async (runtime: DirectRuntime, file: LockedClaim): Promise<Life> => {
  const record = await loadRecord(runtime, file.leaseID)
  const [facts, read] = [leaseFacts(record.lease), file.read()]
  if (record.instance.state !== 'busy' || (read.kind === 'claim' && !isReady(read.claim))) return 'over'
  const [observed, stopped] = [await readBox(runtime, record), await readStopped(runtime.context, record)]
  const present = observed.kind === 'present' ? observed : null
  if (observed.kind === 'absent' || (stopped ? stopped.why !== null : present?.guard?.kind === 'ended')) return 'over'
  const decision = decideTouch(facts, present?.labels ?? movingLabels({ ...facts, state: 'ready' }), {}, await timeOf(runtime))
  if (decision.kind !== 'move') return 'over'
  return decision.to.keep ? 'endless' : 'limited'
}

export interface NamedOptions {
  intent: 'use' | 'reclaim'
  isForCommand: boolean
  autoCleanup: AutoCleanup
}

const renew = async (
  runtime: DirectRuntime,
  box: LeasedBox,
  { ttlSeconds, idleSeconds, keep }: Renewal & { keep: boolean },
  { intent, isForCommand, autoCleanup }: NamedOptions,
): Promise<Stopped | null> => {
  const { id, ttl_seconds: before } = box.lease
  const stopped = await restartDirect(runtime, box, intent)
  if (stopped?.outcome === 'dead') return stopped
  // One write of the box's labels claims, renews and extends it.
  const beat: DirectHeartbeat = { intent, keep, autoCleanup, idleTimeoutSeconds: idleSeconds, onlyIfDue: true }
  // A cloud's machine is marked after the sync, because a client that dies leaves it the long grace period, which is billed.
  const marks = isForCommand && !isRemote(providerOf(runtime.context, box.lease.provider))
  const whole: DirectHeartbeat = {
    ...beat,
    ...(marks && { state: 'running' }),
    ...(ttlSeconds > before && { bySeconds: ttlSeconds - before }),
  }
  await heartbeatDirect(runtime, id, whole).catch((error: unknown) => {
    // The box may now be replaced, so it is not marked.
    if (hasCode(error, 'cannot_extend')) return heartbeatDirect(runtime, id, beat)
    throw error
  })
  return stopped
}

const wake = async (
  runtime: DirectRuntime,
  leaseID: string,
  { ttlSeconds, idleSeconds, keep }: Wanted,
  { intent, isForCommand, autoCleanup }: NamedOptions,
): ReturnType<typeof wakeDirect> => {
  const state = isForCommand ? 'running' : 'ready'
  // The heartbeat adds `keep`, so that a failed start cannot leave a box that never expires.
  const woken = await wakeDirect(runtime, leaseID, { ttlSeconds, idleSeconds, keep: false, state }, intent)
  if (woken && woken.stopped?.outcome !== 'dead')
    await heartbeatDirect(runtime, leaseID, { intent, keep, autoCleanup, state, onlyIfDue: true })
  return woken
}

const isAsleep = async ({ context }: DirectRuntime, { lease }: LeasedBox): Promise<boolean> =>
  isWakeable(lease) && lease.keep === 0 && isExpired(lease.expires_at, await context.store.now())

/** For a command that needs the work tree's box and must not create one. Null unless the box had stopped. */
export const wakeExisting = async (
  runtime: DirectRuntime,
  leaseID: string,
  wanted: Wanted,
  options: NamedOptions,
): Promise<Stopped | null> => {
  const record = await loadRecord(runtime, leaseID)
  if (!(await isAsleep(runtime, record))) return null
  const drift = await driftOf(runtime.context, record)
  if (drift.length > 0 && (await withClaim(runtime, leaseID, (file) => lifeOf(runtime, file))) === 'over')
    return { outcome: 'dead', why: `it has expired, and differs from a new box: ${drift.map(({ text }) => text).join('; ')}` }
  return (await wake(runtime, leaseID, wanted, options))?.stopped ?? null
}

export const namedDirectly = (runtime: DirectRuntime, options: NamedOptions): NamedBoxes => ({
  keepIsEndless: true,
  wakes: isWakeable,
  life: ({ lease }) => withClaim(runtime, lease.id, (file) => lifeOf(runtime, file)),
  async renew(box, renewal, wanted) {
    const woken = (await isAsleep(runtime, box)) && (await wake(runtime, box.lease.id, wanted, options))
    if (woken) return woken.stopped
    try {
      return await renew(runtime, box, { ...renewal, keep: wanted.keep }, options)
    } catch (error) {
      // It may have expired just now.
      const mayWake = isWakeable(box.lease) && hasCode(error, 'lease_expired', 'lease_ended')
      const late = mayWake && (await wake(runtime, box.lease.id, wanted, options))
      if (!late) throw error
      return late.stopped
    }
  },
  leave: ({ lease }) => markReplaced(runtime, lease.id, options.autoCleanup),
})
