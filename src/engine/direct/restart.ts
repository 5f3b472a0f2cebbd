/** Starts a stopped direct box again, if a heartbeat would renew it. */
import { claimUse, isReady } from '../../model/direct/claim-file.ts'
import { isKeptOnRecord } from '../../model/direct/expiry.ts'
import { movingLabels } from '../../model/direct/labels.ts'
import { decideTouch } from '../../model/direct/touch.ts'
import { hasStarted, notStarted, type Wake } from '../../model/lease/stopped.ts'
import { leaseFacts } from '../facts.ts'
import { type LeasedBox, readStopped } from '../leases/stopped.ts'
import { readBox, updateLabels } from './box.ts'
import { loadRecord, requireClaim } from './record.ts'
import { type DirectRuntime, timeOf, withClaim } from './runtime.ts'
import { lacksService, startDirect } from './start.ts'

/** Starts nothing if the box runs, or a heartbeat with this `intent` would be refused. */
export const restartDirect = async (runtime: DirectRuntime, box: LeasedBox, intent?: 'use' | 'reclaim'): Promise<Wake> => {
  const isRunning = (await readStopped(runtime.context, box)) === null
  if (isRunning && !(await lacksService(runtime, box))) return notStarted
  return withClaim(runtime, box.lease.id, async (file) => {
    const record = await loadRecord(runtime, file.leaseID)
    if (record.instance.state !== 'busy') return notStarted
    const [claim, facts] = [requireClaim(file, record), leaseFacts(record.lease)]
    const isRetained = facts.releaseDeletes === false
    if (!isReady(claim) || (intent && !isRetained && claimUse(claim, runtime.repoRoot, intent).kind === 'refused')) return notStarted
    const observed = await readBox(runtime, record)
    if (observed.kind === 'unreadable') return { outcome: 'failed', why: `it cannot be read: ${observed.why}` }
    // The tags of a box that is started must match. For one that is gone, the start gives the reason.
    if (observed.kind !== 'present' && !(await readStopped(runtime.context, record))?.why) return notStarted
    const labels = (observed.kind === 'present' ? observed.labels : null) ?? movingLabels({ ...facts, state: 'ready' })
    const decision = decideTouch(
      { ...facts, keep: isKeptOnRecord(facts) },
      labels,
      isRunning ? {} : { state: 'ready' },
      await timeOf(runtime),
    )
    if (decision.kind !== 'move') return notStarted
    const to = isRetained ? { ...decision.to, state: 'released' as const } : decision.to
    const wake = await startDirect(runtime, record, () => to)
    if (hasStarted(wake)) await updateLabels(runtime, await loadRecord(runtime, file.leaseID), to, to.lastTouchedAt)
    return wake
  })
}

/** For a command that names its box. A box that runs can be entered, even if its missing service could not be replaced. */
export const restartToEnter = async (runtime: DirectRuntime, box: LeasedBox, intent?: 'use' | 'reclaim'): Promise<Wake> => {
  const wake = await restartDirect(runtime, box, intent)
  const runs = 'why' in wake && (await readStopped(runtime.context, await loadRecord(runtime, box.lease.id))) === null
  return runs ? notStarted : wake
}
