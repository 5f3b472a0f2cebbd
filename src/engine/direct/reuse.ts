/** Reuse by name in direct mode, where the callers of one name take turns under a kernel lock. */
import { sha256 } from '../../lib/sha256.ts'
import { isReady } from '../../model/direct/claim-file.ts'
import { movingLabels } from '../../model/direct/labels.ts'
import { decideTouch } from '../../model/direct/touch.ts'
import type { Life } from '../../model/lease/reuse.ts'
import { ClaimLockTimeout } from '../../store/claim-lock.ts'
import type { LockedClaim } from '../../store/claims.ts'
import { isRemote } from '../backends/remote-access.ts'
import { providerOf } from '../context.ts'
import { leaseFacts } from '../facts.ts'
import { hasCode, type NamedBoxes } from '../leases/named-boxes.ts'
import { readStopped } from '../leases/stopped.ts'
import { spare } from './auto-cleanup.ts'
import { readBox } from './box.ts'
import { type DirectHeartbeat, heartbeatDirect } from './heartbeat.ts'
import { loadRecord } from './record.ts'
import { restartDirect } from './restart.ts'
import { type DirectRuntime, timeOf, withClaim } from './runtime.ts'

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

interface NamedOptions {
  intent: 'use' | 'reclaim'
  isForCommand: boolean
  /** Of automatic cleanup; null if that is off. */
  graceMs: number | null
}

export const namedDirectly = (runtime: DirectRuntime, { intent, isForCommand, graceMs }: NamedOptions): NamedBoxes => ({
  keepIsEndless: true,
  life: ({ lease }) => withClaim(runtime, lease.id, (file) => lifeOf(runtime, file)),
  async renew(box, { ttlSeconds, idleSeconds }, keep) {
    const { id, ttl_seconds: before } = box.lease
    const stopped = await restartDirect(runtime, box, intent)
    if (stopped?.outcome === 'dead') return stopped
    // One write of the box's labels claims, renews and extends it.
    const beat: DirectHeartbeat = { intent, keep, idleTimeoutSeconds: idleSeconds, onlyIfDue: true }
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
  },
  leave: ({ lease }) => spare(runtime, lease.id, 'replacedAt', graceMs),
})
