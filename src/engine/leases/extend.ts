/** Extends a lease's TTL. The backstop moves first, so that a lease never promises more time than its box has. */
import { iso } from '../../lib/iso-time.ts'
import { dueForTtlWarning } from '../../model/lease/ending.ts'
import { hardEnd } from '../../model/lease/clocks.ts'
import { LeaseholdError } from '../../model/errors.ts'
import { decideExtend, type Extension } from '../../model/lease/index.ts'
import type { LeaseView } from '../../model/wire/index.ts'
import type { Config, Provider } from '../../providers/contract.ts'
import { attemptById, identityOf } from '../../store/attempts.ts'
import { findBackend } from '../../store/backends.ts'
import { forgetCommitted } from '../../store/committed.ts'
import { lockRow, stillLocked, unlocked, type Locked } from '../../store/due.ts'
import { appendEvents } from '../../store/events.ts'
import { lockInstances, updateInstance, type InstanceRow } from '../../store/instances.ts'
import { lockLeases, updateLease, type LeaseRow } from '../../store/leases.ts'
import { findProject } from '../../store/projects.ts'
import type { Tx } from '../../store/store.ts'
import { requireFull, type Actor } from '../actor.ts'
import { holdBackstopSeconds, isOnHold } from '../keeping/deadline.ts'
import { providerOf, type EngineContext } from '../context.ts'
import { leaseFacts } from '../facts.ts'
import { auditOperator } from '../operator-audit.ts'
import { lockMs } from '../pipeline/index.ts'
import { backstopSeconds, rearm } from '../backends/rearm.ts'
import { event, leaseTarget } from '../record.ts'
import { withTiming } from '../backends/timing.ts'
import { getLease, requireManage } from './find.ts'
import { leaseNotFound, resolveLease } from './name.ts'
import { expiryTime } from '../../store/expiry-time.ts'

export const cannotExtend = ({ id }: LeaseRow, why: string): LeaseholdError =>
  new LeaseholdError('cannot_extend', `${id} was not extended: ${why}`)

export const hasFixedBackstop = (provider: Pick<Provider, 'backstop' | 'rearm'>): boolean =>
  provider.backstop !== 'none' && provider.rearm === undefined

export const recordExtension = async (tx: Tx, actor: Actor, lease: LeaseRow, ttlSeconds: number): Promise<void> => {
  const payload = {
    bySeconds: ttlSeconds - lease.ttl_seconds,
    ttlSeconds,
    endsAt: iso(hardEnd({ createdAt: lease.created_at, ttlSeconds })),
  }
  await auditOperator(tx, actor, { project: lease.project, scope: null }, { action: 'lease.extend', lease: lease.id, ...payload })
  await appendEvents(tx, [
    event(tx, 'lease.extended', payload, { project: lease.project, actor: actor.name, targets: [leaseTarget(lease)] }),
  ])
}

interface Plan {
  lease: LeaseRow
  instance: InstanceRow
  extension: Extension
}

const plan = async (tx: Tx, id: string, bySeconds: number): Promise<Plan | LeaseholdError> => {
  const [lease] = await lockLeases(tx, [id])
  const [instance] = await lockInstances(tx, lease ? [lease.instance_id] : [])
  if (!lease || !instance) return leaseNotFound(id)
  const maxTtlSeconds = (await findProject(tx, lease.project))?.max_ttl_seconds ?? null
  const extension = decideExtend(leaseFacts(lease), bySeconds, maxTtlSeconds, expiryTime(tx, tx.now, lease.created_at))
  if (extension.kind === 'refused') return new LeaseholdError(extension.code, `${id} was not extended: ${extension.message}`)
  return { lease, instance, extension }
}

/** @returns why the backstop did not move; null if it did, or the provider has none */
const moveBackstop = async (
  context: EngineContext,
  provider: Provider,
  { lease, instance, extension }: Plan,
  lock: Locked,
): Promise<string | null> => {
  if (provider.backstop === 'none') return null
  const now = await context.store.now()
  const { attempt, backend, isHeld } = await context.store.read(async (session) => {
    const row = await attemptById(session, instance.attempt_id ?? '')
    const onHold = row !== undefined && (row.kept_since !== null || (await isOnHold(session, { lease, attempt: row }, now)))
    return { attempt: row, backend: await findBackend(session, lease.project, lease.backend), isHeld: onHold }
  })
  const identity = attempt && identityOf(attempt)
  if (!identity || !backend) return 'its box or backend is not on record'
  const remaining = Math.ceil(
    (hardEnd({ createdAt: lease.created_at, ...extension }) - expiryTime(context.store, now, lease.created_at)) / 1000,
  )
  let why = 'the provider is rate-limiting, or the box is being changed'
  const moved = await rearm(
    context,
    {
      provider,
      identity,
      config: JSON.parse(backend.config) as Config,
      instanceId: instance.id,
      madeAt: attempt.opened_at,
      lock: { ...lock, signal: new AbortController().signal },
      table: 'instances',
      onError: (error) => (why = error),
    },
    // A sign has postponed it further, and must not be undone.
    isHeld ? holdBackstopSeconds(provider) : remaining + backstopSeconds(provider),
  )
  if (moved === 'stopped') return 'another copy of this database may be using the box; see "leasehold admin installation"'
  return moved === 'moved' ? null : why
}

/**
 * The instance's row lock orders concurrent extensions, so that a shorter backstop never overwrites a longer one.
 * @param fromTtlSeconds extends only a lease that still has this TTL, and does not displace other work on its box
 * @throws LeaseholdError not_found, forbidden, lease_not_ready, lease_ended, lease_expired, cannot_extend, lease_state_changed
 */
export const extendLease = async (
  context: EngineContext,
  actor: Actor,
  key: string,
  bySeconds: number,
  fromTtlSeconds?: number,
): Promise<LeaseView> => {
  requireFull(actor)
  const { store } = context
  const now = await store.now()
  const found = await store.read((session) => resolveLease(session, actor, key, now))
  requireManage(actor, found)
  const backend = await store.read((session) => findBackend(session, found.project, found.backend))
  const provider = withTiming(providerOf(context, found.provider), backend ? (JSON.parse(backend.config) as Config) : null)
  if (hasFixedBackstop(provider))
    throw cannotExtend(found, `provider ${provider.name} fixes a machine's lifetime when it is created. Create a lease with a longer --ttl`)
  const { before, lock } = await store.write(async (tx) => {
    const planned = await plan(tx, found.id, bySeconds)
    if (planned instanceof LeaseholdError) throw planned
    if (fromTtlSeconds !== undefined && planned.lease.ttl_seconds !== fromTtlSeconds) throw cannotExtend(found, 'it was just extended')
    if (fromTtlSeconds !== undefined && (planned.instance.lock_until ?? 0) > tx.now)
      throw new LeaseholdError('lease_state_changed', `${found.id} was not extended: its box is being changed; try again`)
    const ms = lockMs + provider.callDeadlineSeconds * 1000
    return { before: planned, lock: (await lockRow(tx, 'instances', planned.instance.id, context.replicaId, ms)) as Locked }
  })
  const why = await moveBackstop(context, provider, before, lock)
  const refusal = await store.write(async (tx) => {
    await forgetCommitted(tx, found.project)
    const after = await plan(tx, found.id, bySeconds)
    const isLocked = (await stillLocked(tx, 'instances', [lock])).size > 0
    // Work that the lock displaced runs again, and a fleet records its box's new lifetime.
    const isDue = before.instance.due_at !== null || before.instance.fleet !== null
    if (isLocked) await updateInstance(tx, before.instance.id, unlocked(isDue ? tx.now : null))
    if (after instanceof LeaseholdError) return after
    if (!isLocked) return new LeaseholdError('lease_state_changed', `${found.id} was not extended: it changed meanwhile; try again`)
    if (why !== null) return cannotExtend(found, `its backstop could not be moved: ${why}`)
    const { ttlSeconds, idleSeconds, expiresAt } = after.extension
    const values = {
      ttl_seconds: ttlSeconds,
      idle_seconds: idleSeconds,
      expires_at: expiresAt,
      due_at: after.lease.due_at && dueForTtlWarning({ ...leaseFacts(after.lease), ttlSeconds }, after.lease.due_at),
      last_touched_at: tx.now,
      updated_at: tx.now,
    }
    await updateLease(tx, found.id, values)
    await recordExtension(tx, actor, after.lease, ttlSeconds)
    return null
  })
  context.signals.wake('provision')
  if (refusal !== null) throw refusal
  return getLease(context, actor, found.id)
}
