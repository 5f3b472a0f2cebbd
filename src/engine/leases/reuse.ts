/** Finds and renews the lease that has a reuse name. The create's transaction then takes it, or moves the name to a new lease. */
import { briefDuration } from '../../lib/duration.ts'
import { iso } from '../../lib/iso-time.ts'
import { fixedLimitOf } from '../../model/direct/lifetime.ts'
import { LeaseholdError } from '../../model/errors.ts'
import { withholdsToken } from '../../model/labels/index.ts'
import { hardEnd } from '../../model/lease/clocks.ts'
import type { Drift } from '../../model/lease/drift.ts'
import { isLive } from '../../model/lease/index.ts'
import {
  type CreateOnly,
  decideReuse,
  endedByExpiry,
  longerTimers,
  type NamedLease,
  reuseKey,
  type ReuseRequest,
  unappliedOptions,
} from '../../model/lease/reuse.ts'
import { copyAdvice, hasStarted, notStarted, restartText, stopAdvice, type Wake } from '../../model/lease/stopped.ts'
import { isTreeName } from '../../model/lease/tree-name.ts'
import type { Job } from '../../model/oidc/job.ts'
import type { LeaseAnswer } from '../../model/wire/index.ts'
import type { Config } from '../../providers/contract.ts'
import { attemptsOf, identityOf } from '../../store/attempts.ts'
import { findBackend } from '../../store/backends.ts'
import { instancesByIds, machineOf, servicesOf } from '../../store/instances.ts'
import { updateLease, type LeaseRow } from '../../store/leases.ts'
import { findProject } from '../../store/projects.ts'
import type { Session, Tx } from '../../store/store.ts'
import type { EngineContext } from '../context.ts'
import { leaseFacts } from '../facts.ts'
import { driftOf } from './drift.ts'
import { type Deletion, hasCode, type NamedBoxes } from './named-boxes.ts'
import { canCopyFrom, isRenewable, type LeasedBox } from './stopped.ts'
import { expiryTime } from '../../store/expiry-time.ts'

export interface Reuse extends ReuseRequest {
  key: string
  scope: string
  keep: boolean
  asked: CreateOnly
  boxes: NamedBoxes
}

interface Named extends LeasedBox {
  /** By the ledger alone. */
  facts: NamedLease
  /** Neither being deleted, nor lost with an earlier Docker Engine. */
  exists: boolean
}

/** What was learnt about the named box before the transaction. */
export interface Examined extends Pick<NamedLease, 'life' | 'drift'> {
  id: string
  wake: Wake
}

const namedLease = async (session: Session, { key, backend, scope, boxes }: Reuse, now: number): Promise<Named | null> => {
  const lease = await session.db.selectFrom('leases').selectAll().where('reuse_key', '=', key).executeTakeFirst()
  if (!lease) return null
  const [instance] = await instancesByIds(session, [lease.instance_id])
  const attempts = await attemptsOf(session, [lease.instance_id])
  const attempt = attempts.find(({ id }) => id === instance?.attempt_id) ?? attempts.at(-1)
  if (!instance || !attempt) return null
  const config = JSON.parse((await findBackend(session, lease.project, lease.backend))?.config ?? '{}') as Config
  const box = { lease, instance, attempt, config }
  const wasReset = lease.backend === backend && attempt.scope !== scope
  const exists =
    (isLive(lease.state) || lease.release_deletes === 0) && !['terminating', 'terminated'].includes(instance.state) && !wasReset
  const facts: NamedLease = {
    ...leaseFacts(lease),
    life: exists && isRenewable(box, expiryTime(session, now)) ? 'limited' : 'over',
    drift: [],
    wakes: boxes.wakes(lease),
    backend: lease.backend,
    machine: machineOf(instance),
    services: servicesOf(instance),
    withholdToken: withholdsToken(lease.labels),
    sshKey: lease.ssh_key,
    maxTtlSeconds: (await findProject(session, lease.project))?.max_ttl_seconds ?? null,
  }
  return { ...box, facts, exists }
}

/**
 * The name moves when the new lease is reserved. If that lease never got a box, the name returns to the lease that had it before, so
 * that a failed create does not hide a box that still has the user's files.
 */
const restoreName = async (tx: Tx, { key, name }: Reuse, failed: LeaseRow): Promise<void> => {
  const earlier = await tx.db
    .selectFrom('leases')
    .selectAll()
    .where('project', '=', failed.project)
    .where('owner', '=', failed.owner)
    .where('reuse', '=', name)
    .orderBy('created_at', 'desc')
    .limit(100)
    .execute()
  const hadKey = ({ project, owner, job }: LeaseRow): boolean =>
    reuseKey(project, owner, name, job === null ? undefined : (JSON.parse(job) as Job)) === key
  const previous = earlier.find((lease) => !neverHadBox(lease) && hadKey(lease))
  if (previous?.state !== 'active') return
  const free = tx.db.updateTable('leases').set({ reuse_key: null }).where('id', '=', failed.id).where('reuse_key', '=', key)
  if (await free.returning('id').executeTakeFirst()) await updateLease(tx, previous.id, { reuse_key: key })
}

const neverHadBox = (lease: LeaseRow): boolean =>
  lease.cancelled_at !== null || (lease.state === 'failed' && lease.failure_code !== 'resource_missing')

const findNamed = async ({ store }: EngineContext, reuse: Reuse, now: number): Promise<Named | null> => {
  const named = await store.read((session) => namedLease(session, reuse, now))
  if (named === null || !neverHadBox(named.lease)) return named
  return store.write(async (tx) => {
    await restoreName(tx, reuse, named.lease)
    return namedLease(tx, reuse, now)
  })
}

const boxName = ({ name }: Reuse, id: string): string => `the box ${isTreeName(name) ? 'of this work tree' : `"${name}"`} (${id})`

const deletionOf = ({ lease, instance }: LeasedBox): string => stopAdvice({ id: lease.id, services: instance.services })

const notWoken = (reuse: Reuse, box: LeasedBox, why: string): LeaseholdError =>
  new LeaseholdError(
    'backend_unavailable',
    `${boxName(reuse, box.lease.id)} could not be reused: ${why}. It keeps its files, so retry. For a new box, delete this one with ${deletionOf(box)}`,
  )

/**
 * Renews the named box if the request can have it. The box itself is read before the request is refused or the name moves.
 * @throws LeaseholdError backend_unavailable if a retry may start the box
 */
export const renewNamed = async (context: EngineContext, reuse: Reuse): Promise<Examined | null> => {
  const { boxes } = reuse
  const now = await context.store.now()
  const named = await findNamed(context, reuse, now)
  if (!named?.exists || !isLive(named.lease.state)) return null
  const unkept = named.facts.wakes ? 'limited' : named.facts.life
  const life = boxes.keepIsEndless && named.lease.keep === 1 ? 'endless' : unkept
  const examined: Examined = { id: named.lease.id, life, drift: await driftOf(context, named), wake: notStarted }
  const decide = () => decideReuse({ ...named.facts, ...examined }, reuse, 'before', now)
  try {
    if (decide().kind !== 'reuse') examined.life = await boxes.life(named)
    const decision = decide()
    if (decision.kind !== 'reuse') return examined
    examined.wake = await boxes.renew(named, decision.renewal, reuse)
    if (examined.wake.outcome === 'failed') throw notWoken(reuse, named, examined.wake.why)
    if (examined.wake.outcome === 'dead') return { ...examined, life: 'over' }
    return boxes.keepIsEndless && reuse.keep ? { ...examined, life: 'endless' } : examined
  } catch (error) {
    if (hasCode(error, 'lease_ended', 'lease_expired', 'lease_not_ready', 'cleanup_in_progress')) return { ...examined, life: 'over' }
    throw error
  }
}

const optionsOf = (lease: LeaseRow, reuse: Reuse, now: number): CreateOnly => {
  const ttlSeconds = (hardEnd(leaseFacts(lease)) - now) / 1000
  return {
    slug: reuse.asked.slug === lease.asked_slug ? lease.asked_slug : lease.slug,
    fleet: lease.fleet,
    labels: JSON.parse(lease.labels) as Record<string, string>,
    idleSeconds: Math.min(lease.idle_seconds, ttlSeconds),
    ttlSeconds,
  }
}

const differencesOf = ({ attempt }: Named, has: CreateOnly, reuse: Reuse, drift: readonly Drift[]): string[] => {
  const limit = reuse.keep ? fixedLimitOf(identityOf(attempt)?.facts) : null
  const unkept = limit === null ? [] : [`the cloud ${limit.action} it at ${limit.at}, although it is kept`]
  return [...drift.map(({ text }) => text), ...unappliedOptions(has, reuse.asked), ...unkept]
}

/** The box that has lost the name. Without `why`, it had expired, and its deletion was ordered. */
type Left = LeasedBox & { why?: string }

export type Taken =
  | { kind: 'reused'; row: LeaseRow; warnings: string[]; started: LeaseAnswer['started'] }
  | { kind: 'free'; left: Left | null }

/**
 * The transaction must exclude the project's other creates. A lease that loses its name is not changed otherwise.
 * @throws LeaseholdError reuse_conflict
 */
export const takeNamed = async (tx: Tx, reuse: Reuse, examined: Examined | null): Promise<Taken> => {
  const named = await namedLease(tx, reuse, tx.now)
  const known = named?.exists && isLive(named.lease.state) && examined?.id === named.lease.id ? examined : null
  const decision = named && decideReuse({ ...named.facts, ...known }, reuse, 'after', tx.now)
  if (!named || !decision || decision.kind === 'replace') {
    await tx.db.updateTable('leases').set({ reuse_key: null }).where('reuse_key', '=', reuse.key).execute()
    const ending = known && known.life !== 'over' ? 'it has less than half of the TTL left' : 'it has expired or ended'
    const changes = decision?.kind === 'replace' ? decision.differences?.join('; ') : undefined
    const why = known?.wake.outcome === 'dead' ? known.wake.why : (changes ?? ending)
    if (named?.exists && named.instance.state === 'busy') return { kind: 'free', left: { ...named, why } }
    return { kind: 'free', left: named && endedByExpiry(leaseFacts(named.lease), tx.now) ? named : null }
  }
  const { id } = named.lease
  const box = boxName(reuse, id)
  const next = `For a new box, ${isTreeName(reuse.name) ? '' : 'choose another name, or '}delete this one with ${deletionOf(named)}`
  if (decision.kind === 'conflict') {
    const { differences, onlyKeyDiffers } = decision
    throw new LeaseholdError('reuse_conflict', `${box} cannot be reused: ${differences.join('; ')}. ${next}`, {
      leaseID: id,
      onlyKeyDiffers,
    })
  }
  if (reuse.keep) await updateLease(tx, id, { keep: 1, updated_at: tx.now })
  const has = optionsOf(named.lease, reuse, tx.now)
  const differences = differencesOf(named, has, reuse, known?.drift ?? [])
  // A work tree's box routinely has longer timers, as after `run --detach`.
  const timers = isTreeName(reuse.name) ? [] : longerTimers(has, reuse.asked)
  const started = known && hasStarted(known.wake) ? { ...known.wake, warning: restartText(id, known.wake) } : undefined
  const warnings = [
    ...(started ? [started.warning] : []),
    ...(decision.isShort ? [`${box} could not be extended, and ends in ${briefDuration(decision.leftMs)}`] : []),
    ...(differences.length > 0 ? [`${box} differs from a new one: ${differences.join('; ')}. ${next}`] : []),
    ...(timers.length > 0 ? [`${box} keeps its longer ${timers.join(' and ')}`] : []),
  ]
  return { kind: 'reused', row: reuse.keep ? { ...named.lease, keep: 1 } : named.lease, warnings, started }
}

const endText = (left: LeasedBox, deletion: Deletion | null): string => {
  if (deletion === null) return `It stays until you delete it, as with ${deletionOf(left)}`
  if (deletion.by === 'automatic') return `Unless it is held, it is deleted after ${iso(deletion.at)}`
  return `Unless it is held, any cleanup after ${iso(deletion.at)} deletes it. It may be billed until then; ${deletionOf(left)} deletes it now`
}

/** Says what becomes of the box that has lost the name. */
export const leaveNamed = async (context: EngineContext, { name, boxes }: Reuse, left: Left): Promise<string> => {
  const { id } = left.lease
  const opening = `${isTreeName(name) ? 'this work tree has' : `"${name}" is`} a new box. The earlier one, ${id},`
  if (left.why === undefined) return `${opening} has expired, which deletes a box unless it is held`
  // The new lease is committed, so this must not fail its request.
  const deletion = await boxes.leave(left).catch(() => null)
  const files = (await canCopyFrom(context, left)) ? ` ${copyAdvice(id)}.` : ''
  return `${opening} was not reused: ${left.why}.${files} ${endText(left, deletion)}`
}
