/** Starts a stopped direct box again, if a heartbeat would renew it. */
import { claimUse, isReady } from '../../model/direct/claim-file.ts'
import { isKeptOnRecord } from '../../model/direct/expiry.ts'
import { movingLabels } from '../../model/direct/labels.ts'
import { decideTouch } from '../../model/direct/touch.ts'
import type { Stopped } from '../../model/lease/stopped.ts'
import { leaseFacts } from '../facts.ts'
import { type LeasedBox, readStopped, startBox } from '../leases/stopped.ts'
import { readBox, updateLabels } from './box.ts'
import { loadRecord, requireClaim } from './record.ts'
import { type DirectRuntime, timeOf, withClaim } from './runtime.ts'

/** Null if the box runs, or a heartbeat with this `intent` would be refused. */
export const restartDirect = async (runtime: DirectRuntime, box: LeasedBox, intent?: 'use' | 'reclaim'): Promise<Stopped | null> => {
  const { context } = runtime
  if ((await readStopped(context, box)) === null) return null
  return withClaim(runtime, box.lease.id, async (file) => {
    const record = await loadRecord(runtime, file.leaseID)
    if (record.instance.state !== 'busy') return null
    const [claim, facts] = [requireClaim(file, record), leaseFacts(record.lease)]
    const isRetained = facts.releaseDeletes === false
    if (!isReady(claim) || (intent && !isRetained && claimUse(claim, runtime.repoRoot, intent).kind === 'refused')) return null
    const [stopped, observed] = [await readStopped(context, record), await readBox(runtime, record)]
    if (stopped === null || (observed.kind !== 'present' && stopped.why === null)) return null
    const labels = (observed.kind === 'present' ? observed.labels : null) ?? movingLabels({ ...facts, state: 'ready' })
    const decision = decideTouch({ ...facts, keep: isKeptOnRecord(facts) }, labels, { state: 'ready' }, await timeOf(runtime))
    if (decision.kind !== 'move') return null
    const to = isRetained ? { ...decision.to, state: 'released' as const } : decision.to
    const direct = { labels: movingLabels(to), nowMs: to.lastTouchedAt }
    const result = await startBox(context, record, stopped.why, { direct, secretEnvironment: {} })
    if (result?.outcome !== 'dead') await updateLabels(runtime, record, to, to.lastTouchedAt)
    return result
  })
}
