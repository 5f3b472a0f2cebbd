/**
 * Refreshes access to a box after a heartbeat has committed. It holds no lock and never fails the heartbeat. An unreachable box becomes a
 * warning on the lease, shown by the next heartbeat or read.
 */
import { steadyNow } from '../../lib/clock.ts'
import { errorText } from '../../lib/redact.ts'
import { yieldToBursts } from '../../lib/turns.ts'
import { isOverRemoval } from '../../model/removal/state.ts'
import type { Access, LeaseView } from '../../model/wire/index.ts'
import { identityOf, updateAttempt, type AttemptRow, attemptsOf } from '../../store/attempts.ts'
import { findBackend } from '../../store/backends.ts'
import { removalsOfLeases } from '../../store/removals.ts'
import type { LeaseRow } from '../../store/leases.ts'
import type { RefreshOutcome, ResourceIdentity } from '../../providers/contract.ts'
import { WaitsForBudget } from '../budget/deferral.ts'
import { isSkipped, providerOf, type EngineContext } from '../context.ts'
import { remoteAccess } from '../backends/remote-access.ts'
import { timingOf } from '../backends/timing.ts'
import { callProvider } from '../backends/call.ts'

/** More frequent heartbeats cause no extra provider calls. */
const everyMs = 60_000
const atOnce = 16
/** How long the queue pauses for a burst of heartbeats. Under longer load it continues slowly. */
const burstMs = 2000
const remembered = 150_000

export const storedAccess = (attempt: AttemptRow): Access | undefined =>
  (JSON.parse(attempt.access ?? 'null') as Access | null) ?? undefined

/** What a Docker Engine warned of when it created the box, such as a limit that it cannot enforce. */
export const engineWarnings = async ({ providers, store }: EngineContext, { provider, instanceID }: LeaseView): Promise<string[]> => {
  if (!providers.get(provider)?.isEngine) return []
  const attempts = await store.read((session) => attemptsOf(session, [instanceID]))
  return attempts.slice(-1).flatMap((attempt) => identityOf(attempt)?.facts['warning'] ?? [])
}

const requestAccess = async (
  context: EngineContext,
  lease: LeaseRow,
  identity: ResourceIdentity,
  current?: Access,
): Promise<(RefreshOutcome & { failed?: true }) | undefined> => {
  const provider = providerOf(context, lease.provider)
  const refresh = provider.refreshAccess?.bind(provider)
  const backend = await context.store.read((session) => findBackend(session, lease.project, lease.backend))
  if (!refresh || !backend) return undefined
  const config = JSON.parse(backend.config) as Record<string, unknown>
  const failed = (why: string, error: unknown): (RefreshOutcome & { failed: true }) | undefined =>
    error instanceof WaitsForBudget ? undefined : { warning: `failed to refresh access to the box: ${why}`, failed: true }
  const what = `refreshing access to ${identity.nativeId}`
  const answer = await callProvider(timingOf(provider, config), what, { ifThrottled: 'fail', failed }, (call) =>
    refresh(identity, config, call, current),
  )
  return answer?.rate?.throttled === true ? undefined : answer
}

/** Writes only the warning, and only while the lease is active and has no open removal. */
const merge = (context: EngineContext, lease: LeaseRow, warning: string | null): Promise<void> =>
  context.store.write(async (tx) => {
    if ((await removalsOfLeases(tx, [lease.id])).some((row) => !isOverRemoval(row.state))) return
    await tx.db
      .updateTable('leases')
      .set({ access_warning: warning, updated_at: tx.now })
      .where('id', '=', lease.id)
      .where('state', '=', 'active')
      .execute()
  })

/** `renew` also replaces the box's access token, after a login with it was refused. */
export type Refresh = 'check' | 'renew'

/** Asks the provider now, and stores the box's address and any warning. @returns the access that is stored afterwards, and whether the provider answered */
export const refreshAccess = async (
  context: EngineContext,
  lease: LeaseRow,
  attempt: AttemptRow,
  how: Refresh = 'check',
): Promise<{ access: Access | undefined; answered: boolean }> => {
  const identity = identityOf(attempt)
  const current = storedAccess(attempt)
  const toRefresh = how === 'renew' && current?.kind === 'exec' ? { ...current, expiresAt: new Date(0).toISOString() } : current
  const answer = identity && !isSkipped(context, lease) && (await requestAccess(context, lease, identity, toRefresh))
  if (!answer) return { access: current, answered: false }
  const renewed = answer.address && remoteAccess(context, lease.provider, attempt, answer.address)
  const access = renewed ? JSON.stringify(renewed) : attempt.access
  if (access !== attempt.access) await context.store.write((tx) => updateAttempt(tx, attempt.id, { access }))
  if (answer.warning !== lease.access_warning) await merge(context, lease, answer.warning)
  return { access: renewed ?? current, answered: !answer.failed }
}

/** Never rejects, so it need not be awaited. A caller that finds the queue idle can await its own refresh. */
export type AccessRefresh = (lease: LeaseRow, attempt: AttemptRow | undefined) => Promise<void> | undefined

/** @returns a function that queues `refreshAccess` for a heartbeat. The queue yields to heartbeats, so a burst of them is answered first. */
export const createAccessRefresh = (context: EngineContext): AccessRefresh => {
  const lastRefreshed = new Map<string, number>()
  const queue = new Map<string, [LeaseRow, AttemptRow]>()
  const running = new Set<Promise<unknown>>()
  let isDraining = false

  const drain = async (): Promise<void> => {
    isDraining = true
    const giveWay = yieldToBursts(burstMs)
    for (const [id, [lease, attempt]] of queue) {
      queue.delete(id)
      lastRefreshed.delete(id)
      lastRefreshed.set(id, steadyNow())
      if (lastRefreshed.size > remembered) lastRefreshed.delete(lastRefreshed.keys().next().value as string)
      const refresh: Promise<unknown> = refreshAccess(context, lease, attempt)
        .catch((error: unknown) => context.log.debug({ lease: id, error: errorText(error) }, 'failed to record an access warning'))
        .finally(() => running.delete(refresh))
      running.add(refresh)
      if (running.size >= atOnce) await Promise.race(running)
      await giveWay()
    }
    isDraining = false
    await Promise.all(running)
  }

  return (lease, attempt) => {
    const isRecent = steadyNow() - (lastRefreshed.get(lease.id) ?? -Infinity) < everyMs
    if (isRecent || lease.state !== 'active' || !attempt || queue.size >= remembered) return undefined
    if (!queue.has(lease.id) && context.providers.get(lease.provider)?.refreshAccess === undefined) return undefined
    queue.set(lease.id, [lease, attempt])
    return isDraining ? undefined : drain()
  }
}
