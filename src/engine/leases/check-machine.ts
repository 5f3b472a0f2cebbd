/** Reads leased and retained machines by id, and fails the leases whose machine is gone or has ended for good. */
import { eachBounded } from '../../lib/bounded.ts'
import { admit } from '../budget/admit.ts'
import { errorText, redact } from '../../lib/redact.ts'
import { confirmAfterMs, decideCheck, type MachineRead } from '../../model/lease/check.ts'
import { backendPolicy } from '../../model/removal/missing-member.ts'
import type { Provider, ResourceIdentity } from '../../providers/contract.ts'
import { attemptById, identityOf, notFoundCountsFrom } from '../../store/attempts.ts'
import { findBackend, type BackendRow } from '../../store/backends.ts'
import { findInstance, lockInstances, updateInstance } from '../../store/instances.ts'
import { checkBy } from '../../store/lease-checks.ts'
import { lockLeases, type LeaseRow } from '../../store/leases.ts'
import { WaitsForBudget } from '../budget/deferral.ts'
import { providerOf, type EngineContext } from '../context.ts'
import { withTiming } from '../backends/timing.ts'
import { callProvider, unknownOutcome } from '../backends/call.ts'
import { readLeftovers } from './leftovers.ts'
import { applyEnded, applyLost } from './lost.ts'
import { directExpiry } from '../keeping/deadline.ts'

const concurrentReads = 8

export interface Checked {
  backend: BackendRow
  provider: Provider
  config: Record<string, unknown>
}

/** The account is verified after a not-found: in another account it would prove nothing. */
export const readMachine = async (
  { provider, config }: Pick<Checked, 'provider' | 'config'>,
  identity: ResourceIdentity,
  signal: AbortSignal,
): Promise<{ read: MachineRead; reason: string | null; endedAt?: number | undefined; error?: string }> => {
  const what = `checking ${identity.nativeId}`
  const options = { signal, ifThrottled: 'defer', failed: unknownOutcome } as const
  const answer = await callProvider(provider, what, options, (call) => provider.read(identity, config, { ...call, skipsDependents: true }))
  // A machine that its provider is reclaiming does not come back.
  if (answer.kind === 'present' && answer.found.existence === 'going' && answer.found.endReason !== undefined)
    return { read: 'terminated', reason: redact(answer.found.endReason) }
  if (answer.kind === 'present' && answer.found.ended !== undefined) return { read: 'ended', reason: redact(answer.found.ended) }
  if (answer.kind === 'unknown') return { read: 'unknown', reason: null, error: answer.error }
  if (answer.kind !== 'absent') return { read: answer.kind === 'present' ? 'present' : 'unknown', reason: null }
  const account = await callProvider(provider, what, options, (call) => provider.scope(config, call))
  if (account.kind !== 'known' || account.scope !== identity.scope) return { read: 'unknown', reason: null }
  const reason = answer.terminated?.reason ?? null
  return {
    read: answer.terminated ? 'terminated' : 'not-found',
    reason: reason === null ? null : redact(reason),
    endedAt: answer.terminated?.at,
  }
}

/** How the reads by id went. */
export interface Reads {
  answered: number
  /** Of the first that failed. */
  error: string | undefined
}

const checkMachine = async (context: EngineContext, checked: Checked, ref: string, reads: Reads, signal: AbortSignal): Promise<void> => {
  const { store, signals } = context
  const { backend, provider, config } = checked
  const known = await store.read((session) => findInstance(session, ref))
  const attempt = known && (await store.read((session) => attemptById(session, known.attempt_id ?? '')))
  const identity = attempt && identityOf(attempt)
  if (!known?.lease_id || !attempt || !identity) return
  const leaseId = known.lease_id
  await admit(context, provider, identity, 'read')
  const askedAt = await store.now()
  const { read, reason, endedAt, error } = await readMachine(checked, identity, signal)
  if (error === undefined) reads.answered++
  reads.error ??= error
  const { visibilitySeconds } = provider
  const countsFrom = notFoundCountsFrom(attempt, provider, known.changed_at)
  const decision = decideCheck(read, { askedAt, countsFrom, notFoundSince: known.not_found_since, visibilitySeconds })
  if (decision === 'unchanged' || (decision === 'present' && known.not_found_since === null)) return
  const stops = decision === 'lost' && backendPolicy(config) === 'stop'
  const leftovers = stops ? await readLeftovers(checked, attempt, identity, signal) : null
  const lost = await store.write(async (tx) => {
    const [lease] = await lockLeases(tx, [leaseId])
    const [instance] = await lockInstances(tx, [known.id])
    // Another check or a release may have come first.
    const isSame = instance?.state === 'busy' && instance.lease_id === leaseId && instance.not_found_since === known.not_found_since
    if (!lease || !(lease.state === 'active' || lease.release_deletes === 0) || !isSame) return false
    if (decision === 'lost') {
      await applyLost(
        tx,
        { lease, instance, attempt, reason, endedAt, expiry: directExpiry(context, provider, { lease, attempt }) },
        leftovers && { left: leftovers, mode: context.sweepSettings(provider.name).mode.value },
      )
      return true
    }
    // The remains of a retained box stay until its lease is stopped, and those of a direct box are left to its claim.
    if (decision === 'ended' && lease.state === 'active' && !context.direct) {
      await applyEnded(tx, { lease, instance, attempt, reason })
      return true
    }
    const since = decision === 'suspect' ? (instance.not_found_since ?? tx.now) : null
    await updateInstance(tx, instance.id, { not_found_since: since })
    if (since !== null) await checkBy(tx, backend, since + confirmAfterMs(visibilitySeconds))
    return false
  })
  if (!lost) return
  signals.changed(leaseId)
  signals.wake('remove')
}

/** Checks a lease's machine at once if its provider has warned of it, so that the holder learns why it is gone. */
export const checkIfWarned = async (context: EngineContext, lease: LeaseRow, ref: string): Promise<void> => {
  const backend = await context.store.read(async (session) => {
    const now = await session.db.selectFrom('leases').select('access_warning').where('id', '=', lease.id).executeTakeFirst()
    return now?.access_warning ? findBackend(session, lease.project, lease.backend) : undefined
  })
  if (!backend) return
  const config = JSON.parse(backend.config) as Record<string, unknown>
  const checked = { backend, provider: withTiming(providerOf(context, lease.provider), config), config }
  await checkMachines(context, checked, [ref], new AbortController().signal)
}

/** Checks these refs, a few at a time. When the account's rate budget runs out, the rest wait for the next check. */
export const checkMachines = async (
  context: EngineContext,
  checked: Checked,
  refs: readonly string[],
  signal: AbortSignal,
): Promise<Reads> => {
  const reads: Reads = { answered: 0, error: undefined }
  let isOverBudget = false
  await eachBounded(refs, concurrentReads, async (ref) => {
    if (signal.aborted || isOverBudget) return
    try {
      await checkMachine(context, checked, ref, reads, signal)
    } catch (error) {
      if (!(error instanceof WaitsForBudget))
        return context.log.warn({ ref, error: errorText(error) }, 'could not check the machine of a lease')
      isOverBudget = true
      await context.store.write((tx) => checkBy(tx, checked.backend, error.until))
    }
  })
  return reads
}
