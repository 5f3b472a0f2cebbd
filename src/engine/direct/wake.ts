/** Renews the expired box of a work tree, and starts it again if its guard has stopped it. */
import { setTimeout as sleep } from 'node:timers/promises'
import { claimRefusal, claimUse, isReady } from '../../model/direct/claim-file.ts'
import { type MovingFacts, type MovingLabels, movingLabels } from '../../model/direct/labels.ts'
import { decideTouch } from '../../model/direct/touch.ts'
import { type WakeRequest, wokenFacts } from '../../model/direct/wake.ts'
import { LeaseholdError } from '../../model/errors.ts'
import type { Stopped } from '../../model/lease/stopped.ts'
import { retakeSlug } from '../../store/slugs.ts'
import { leaseFacts } from '../facts.ts'
import { isOnHold } from '../keeping/deadline.ts'
import { hasCode } from '../leases/named-boxes.ts'
import { callOnBox, readStopped, startBox } from '../leases/stopped.ts'
import { labelsNotUpdated, readBox, updateLabels } from './box.ts'
import { type LeaseRecord, loadRecord, requireClaim } from './record.ts'
import { type DirectRuntime, timeOf, withClaim } from './runtime.ts'

const pollMs = 100
/** How long a guard may take to stop its box. Other commands wait longer than this for the claim's lock. */
const endingMs = 60_000

/** Null if the box is gone or has lost its labels. @throws LeaseholdError backend_unavailable */
const readLabels = async (runtime: DirectRuntime, record: LeaseRecord): Promise<Record<string, string> | null> => {
  const observed = await readBox(runtime, record)
  if ('why' in observed) throw labelsNotUpdated(record.lease.id, observed.why)
  return observed.kind === 'present' ? observed.labels : null
}

/** A box that its guard is ending refuses new labels, so this waits until it has stopped. Null if it was still running. */
const renewOrStart = async (runtime: DirectRuntime, record: LeaseRecord, request: WakeRequest): Promise<Stopped | null> => {
  const { context } = runtime
  const deadline = performance.now() + endingMs
  while (performance.now() < deadline) {
    const stopped = await readStopped(context, record)
    const to: MovingFacts = wokenFacts(leaseFacts(record.lease), request, await context.store.now())
    const direct = { labels: movingLabels(to), nowMs: to.lastTouchedAt }
    const started = stopped && (await startBox(context, record, stopped.why, { direct, secretEnvironment: {} }))
    if (started?.outcome === 'dead') return started
    try {
      await updateLabels(runtime, record, to, to.lastTouchedAt)
      return started
    } catch (error) {
      if (!hasCode(error, 'lease_ended')) throw error
      if (started?.outcome === 'restarted') return { outcome: 'dead', why: 'it stopped again right after its start' }
    }
    await sleep(pollMs)
  }
  throw labelsNotUpdated(record.lease.id, 'its guard is still stopping it')
}

/** After a failed start the box is expired again, so that `cleanup` deletes it at the time that was printed. */
const restoreLabels = async (runtime: DirectRuntime, record: LeaseRecord, labels: Record<string, string>): Promise<void> => {
  const { context } = runtime
  if ((await readLabels(runtime, record)) === null || (await readStopped(context, record))?.why !== null) return
  const request = { labels: labels as MovingLabels, nowMs: await context.store.now() }
  await callOnBox(context, record, ({ stopped }, identity, call) => stopped?.relabel?.(identity, request, record.config, call))
}

/**
 * The caller has checked that the box is what a new one would be.
 * @returns null if it has not expired, or is not a live lease's. `stopped` is null if it was still running
 * @throws LeaseholdError claim_refused; backend_unavailable if the Engine cannot be read
 */
export const wakeDirect = (
  runtime: DirectRuntime,
  leaseID: string,
  request: WakeRequest,
  intent: 'use' | 'reclaim',
): Promise<{ stopped: Stopped | null } | null> =>
  withClaim(runtime, leaseID, async (file) => {
    const { store } = runtime.context
    const record = await loadRecord(runtime, leaseID)
    if (record.lease.state !== 'active' || record.instance.state !== 'busy') return null
    const claim = requireClaim(file, record)
    if (!isReady(claim)) return null
    const use = claimUse(claim, runtime.repoRoot, intent)
    if (use.kind === 'refused') throw new LeaseholdError('claim_refused', claimRefusal(leaseID, use.owner))
    const labels = await readLabels(runtime, record)
    if (labels === null) return { stopped: { outcome: 'dead', why: 'it has expired, and it or its labels no longer exist' } }
    const time = await timeOf(runtime)
    if (decideTouch(leaseFacts(record.lease), labels, {}, time).kind === 'move') return null
    if (await store.read((session) => isOnHold(session, record, time.recorded)))
      return { stopped: { outcome: 'dead', why: 'it has expired, and a hold or freeze preserves it as it is' } }
    const stopped = await renewOrStart(runtime, record, request)
    if (stopped?.outcome === 'dead') await restoreLabels(runtime, record, labels)
    else if (record.lease.slug_ceded_at !== 0) await store.write((tx) => retakeSlug(tx, record.lease))
    return { stopped }
  })
