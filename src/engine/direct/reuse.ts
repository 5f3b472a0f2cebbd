/** Reuse by name in direct mode, where the callers of one name take turns under a kernel lock. */
import { sha256 } from '../../lib/sha256.ts'
import type { AutoCleanup } from '../../model/direct/wait.ts'
import { isReady } from '../../model/direct/claim-file.ts'
import { movingLabels } from '../../model/direct/labels.ts'
import { decideTouch } from '../../model/direct/touch.ts'
import { isWakeable } from '../../model/direct/wake.ts'
import { isExpired } from '../../model/lease/clocks.ts'
import type { Life, Renewal } from '../../model/lease/reuse.ts'
import { notStarted, type Wake } from '../../model/lease/stopped.ts'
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
import { type NoWake, wakeDirect } from './wake.ts'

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
  const cannotRestart = stopped !== null && stopped.why !== null
  const guardHasEnded = stopped === null && present?.guard?.kind === 'ended'
  if (observed.kind === 'absent' || cannotRestart || guardHasEnded) return 'over'
  const decision = decideTouch(facts, present?.labels ?? movingLabels({ ...facts, state: 'ready' }), {}, await timeOf(runtime))
  if (decision.kind !== 'move') return 'over'
  return decision.to.keep ? 'endless' : 'limited'
}

export interface NamedOptions {
  intent: 'use' | 'reclaim'
  isForCommand: boolean
  autoCleanup: AutoCleanup
  /** Called with the lease that has lost the name. */
  onReplaced?: ((leaseID: string) => void) | undefined
}

const renew = async (
  runtime: DirectRuntime,
  box: LeasedBox,
  { ttlSeconds, idleSeconds, keep }: Renewal & { keep: boolean },
  { intent, isForCommand, autoCleanup }: NamedOptions,
): Promise<Wake> => {
  const { id, ttl_seconds: before } = box.lease
  const restarted = await restartDirect(runtime, box, intent)
  if ('why' in restarted) return restarted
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
  return restarted
}

const isNoWake = (wake: Wake | NoWake): wake is NoWake => wake.outcome === 'not-live' || wake.outcome === 'not-expired'

const wake = async (
  runtime: DirectRuntime,
  leaseID: string,
  { ttlSeconds, idleSeconds, keep }: Wanted,
  { intent, isForCommand, autoCleanup }: NamedOptions,
): Promise<Wake | NoWake> => {
  const state = isForCommand ? 'running' : 'ready'
  // The heartbeat adds `keep`, so that a failed start cannot leave a box that never expires.
  const woken = await wakeDirect(runtime, leaseID, { ttlSeconds, idleSeconds, keep: false, state }, intent)
  if (isNoWake(woken) || 'why' in woken) return woken
  try {
    await heartbeatDirect(runtime, leaseID, { intent, keep, autoCleanup, state, onlyIfDue: true })
    return woken
  } catch (error) {
    if (!hasCode(error, 'lease_expired', 'lease_ended')) throw error
    return { outcome: 'failed', why: 'it expired again right after its start, so it needs a longer idle timeout or TTL' }
  }
}

const isAsleep = async ({ context }: DirectRuntime, { lease }: LeasedBox): Promise<boolean> =>
  isWakeable(lease) && lease.keep === 0 && isExpired(lease.expires_at, await context.store.now())

/** For a command that needs the work tree's box and must not create one. */
export const wakeExisting = async (runtime: DirectRuntime, leaseID: string, wanted: Wanted, options: NamedOptions): Promise<Wake> => {
  const record = await loadRecord(runtime, leaseID)
  if (!(await isAsleep(runtime, record))) return notStarted
  const drift = await driftOf(runtime.context, record)
  if (drift.length > 0 && (await withClaim(runtime, leaseID, (file) => lifeOf(runtime, file))) === 'over')
    return { outcome: 'dead', why: `it has expired, and differs from a new box: ${drift.map(({ text }) => text).join('; ')}` }
  const woken = await wake(runtime, leaseID, wanted, options)
  return isNoWake(woken) ? notStarted : woken
}

export const namedDirectly = (runtime: DirectRuntime, options: NamedOptions): NamedBoxes => ({
  keepIsEndless: true,
  wakes: isWakeable,
  life: ({ lease }) => withClaim(runtime, lease.id, (file) => lifeOf(runtime, file)),
  async renew(box, renewal, wanted) {
    if (await isAsleep(runtime, box)) {
      const woken = await wake(runtime, box.lease.id, wanted, options)
      if (!isNoWake(woken)) return woken
    }
    try {
      return await renew(runtime, box, { ...renewal, keep: wanted.keep }, options)
    } catch (error) {
      if (!isWakeable(box.lease) || !hasCode(error, 'lease_expired', 'lease_ended')) throw error
      // It may have expired or stopped just now.
      const late = await wake(runtime, box.lease.id, wanted, options)
      if (late.outcome === 'not-live') throw error
      return late.outcome === 'not-expired' ? { outcome: 'failed', why: 'it stopped while it was being renewed' } : late
    }
  },
  leave({ lease }) {
    options.onReplaced?.(lease.id)
    return markReplaced(runtime, lease.id, options.autoCleanup)
  },
})
