/** Renews the expired box of a work tree, and starts it again if its guard has stopped it. */
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { claimRefusal, claimUse, isReady } from '../../model/direct/claim-file.ts'
import type { MovingFacts, MovingLabels } from '../../model/direct/labels.ts'
import { decideTouch } from '../../model/direct/touch.ts'
import { type WakeRequest, wokenFacts } from '../../model/direct/wake.ts'
import { LeaseholdError } from '../../model/errors.ts'
import { hasStarted, type Wake } from '../../model/lease/stopped.ts'
import { retakeSlug } from '../../store/slugs.ts'
import { leaseFacts } from '../facts.ts'
import { hasCode } from '../leases/named-boxes.ts'
import { callOnBox, readStopped } from '../leases/stopped.ts'
import { readBox, updateLabels } from './box.ts'
import { type LeaseRecord, loadRecord, requireClaim } from './record.ts'
import { type DirectRuntime, timeOf, withClaim } from './runtime.ts'
import { startDirect } from './start.ts'

const pollMs = 100
/** How long a guard may take to stop its box. Other commands wait longer than this for the claim's lock. */
const endingMs = 60_000

/** A box that its guard is ending refuses new labels, so this waits until it has stopped. */
const renewOrStart = async (runtime: DirectRuntime, record: LeaseRecord, request: WakeRequest): Promise<Wake> => {
  const factsAt = (nowMs: number): MovingFacts => wokenFacts(leaseFacts(record.lease), request, nowMs)
  const deadline = performance.now() + endingMs
  while (performance.now() < deadline) {
    const wake = await startDirect(runtime, record, factsAt)
    if ('why' in wake) return wake
    try {
      const to = factsAt(await runtime.context.store.now())
      await updateLabels(runtime, await loadRecord(runtime, record.lease.id), to, to.lastTouchedAt)
      return wake
    } catch (error) {
      if (!hasCode(error, 'lease_ended')) throw error
      if (hasStarted(wake) && wake.outcome !== 'resumed') return { outcome: 'failed', why: 'it stopped again right after its start' }
    }
    await sleep(pollMs)
  }
  return { outcome: 'failed', why: 'its guard is still stopping it' }
}

/** After a failed start the box is expired again, so that `cleanup` deletes it at the time that was printed. */
const restoreLabels = async (runtime: DirectRuntime, leaseID: string, labels: Record<string, string>): Promise<void> => {
  const { context } = runtime
  const record = await loadRecord(runtime, leaseID)
  const observed = await readBox(runtime, record)
  const wasRenewed = observed.kind === 'present' && !isDeepStrictEqual(observed.labels, labels)
  if (!wasRenewed || (await readStopped(context, record)) === null) return
  const request = { labels: labels as MovingLabels, nowMs: await context.store.now() }
  await callOnBox(context, record, ({ stopped }, identity, call) => stopped?.relabel?.(identity, request, record.config, call))
}

/** The box was left as it is. */
export type NoWake = { outcome: 'not-live' } | { outcome: 'not-expired' }

/**
 * The caller has checked that the box is what a new one would be. An expired box that still runs is only renewed.
 * @throws LeaseholdError claim_refused, backend_unavailable
 */
export const wakeDirect = (
  runtime: DirectRuntime,
  leaseID: string,
  request: WakeRequest,
  intent: 'use' | 'reclaim',
): Promise<Wake | NoWake> =>
  withClaim(runtime, leaseID, async (file) => {
    const { context } = runtime
    const record = await loadRecord(runtime, leaseID)
    if (record.lease.state !== 'active' || record.instance.state !== 'busy') return { outcome: 'not-live' }
    const claim = requireClaim(file, record)
    if (!isReady(claim)) return { outcome: 'not-live' }
    const use = claimUse(claim, runtime.repoRoot, intent)
    if (use.kind === 'refused') throw new LeaseholdError('claim_refused', claimRefusal(leaseID, use.owner))
    const observed = await readBox(runtime, record)
    if ('why' in observed) return { outcome: 'failed', why: `it cannot be read: ${observed.why}` }
    if (observed.kind !== 'present') return { outcome: 'dead', why: 'it has expired, and no longer exists' }
    const { labels } = observed
    if (labels === null) return { outcome: 'failed', why: 'its labels cannot be read' }
    if (decideTouch(leaseFacts(record.lease), labels, {}, await timeOf(runtime)).kind === 'move') return { outcome: 'not-expired' }
    const wake = await renewOrStart(runtime, record, request)
    // Renewed labels only delay a cleanup, and the reason of the failed wake is the more useful error.
    if ('why' in wake) await restoreLabels(runtime, leaseID, labels).catch(() => {})
    else if (record.lease.slug_ceded_at !== 0) await context.store.write((tx) => retakeSlug(tx, record.lease))
    return wake
  })
