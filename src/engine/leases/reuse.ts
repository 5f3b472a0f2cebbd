/** Finds and renews the lease that has a reuse name. The create's transaction then takes it, or moves the name to a new lease. */
import { setTimeout as sleep } from 'node:timers/promises'
import { briefDuration } from '../../lib/duration.ts'
import { LeaseholdError } from '../../model/errors.ts'
import { withholdsToken } from '../../model/labels/index.ts'
import { isLive } from '../../model/lease/index.ts'
import { decideReuse, type NamedLease, type Renewal, type ReuseRequest } from '../../model/lease/reuse.ts'
import { attemptById } from '../../store/attempts.ts'
import { instancesByIds, machineOf } from '../../store/instances.ts'
import type { LeaseRow } from '../../store/leases.ts'
import { findProject } from '../../store/projects.ts'
import type { Session, Tx } from '../../store/store.ts'
import type { Actor } from '../actor.ts'
import type { EngineContext } from '../context.ts'
import { leaseFacts } from '../facts.ts'
import { extendLease } from './extend.ts'
import { accessTo, getLease } from './find.ts'
import { createHeartbeat } from './heartbeat.ts'

export interface Reuse extends ReuseRequest {
  name: string
  key: string
  scope: string
}

/** Renews the lease, and extends it if it can. A box that cannot be read is not `dead`. */
export type RenewNamed = (lease: LeaseRow, renewal: Renewal) => Promise<'renewed' | 'dead'>

const hasCode = (error: unknown, ...codes: string[]): boolean => error instanceof LeaseholdError && codes.includes(error.code)

const namedLease = async (session: Session, { key, backend, scope }: Reuse): Promise<{ row: LeaseRow; facts: NamedLease } | null> => {
  const row = await session.db.selectFrom('leases').selectAll().where('reuse_key', '=', key).executeTakeFirst()
  if (!row) return null
  const [instance] = await instancesByIds(session, [row.instance_id])
  const attempt = await attemptById(session, instance?.attempt_id ?? '')
  // The backend has moved on to a new Docker Engine.
  const wasReset = row.backend === backend && attempt !== undefined && attempt.scope !== scope
  const facts = {
    ...leaseFacts(row),
    isAlive: isLive(row.state) && instance?.state !== 'terminating' && !wasReset,
    backend: row.backend,
    machine: instance ? machineOf(instance) : {},
    withholdToken: withholdsToken(row.labels),
    sshKey: row.ssh_key,
    maxTtlSeconds: (await findProject(session, row.project))?.max_ttl_seconds ?? null,
  }
  return { row, facts }
}

const extendTries = 100
const extendPauseMs = 200

export const renewAtCoordinator =
  (context: EngineContext, actor: Actor): RenewNamed =>
  async (lease, { ttlSeconds, idleSeconds }) => {
    if (lease.state === 'provisioning') return 'renewed'
    const { refresh } = await accessTo(context, actor, lease.id, true)
    if (refresh === 'answered' && (await getLease(context, actor, lease.id)).accessWarning !== null) return 'dead'
    await createHeartbeat(context)(actor, lease.id, idleSeconds > lease.idle_seconds ? { idleTimeoutSeconds: idleSeconds } : {})
    // Of several callers, one extends the lease and the others wait for it.
    for (let tries = 0; tries < extendTries && ttlSeconds > lease.ttl_seconds; tries += 1) {
      try {
        await extendLease(context, actor, lease.id, ttlSeconds - lease.ttl_seconds, lease.ttl_seconds)
        break
      } catch (error) {
        if (hasCode(error, 'cannot_extend')) break
        if (!hasCode(error, 'lease_state_changed')) throw error
        await sleep(extendPauseMs)
      }
    }
    return 'renewed'
  }

/** @returns the id of the lease that has the name, if its box is dead */
export const renewNamed = async ({ store }: EngineContext, reuse: Reuse, renew: RenewNamed): Promise<string | null> => {
  const named = await store.read((session) => namedLease(session, reuse))
  const decision = named && decideReuse(named.facts, reuse, 'before', await store.now())
  if (!named || decision?.kind !== 'reuse') return null
  try {
    return (await renew(named.row, decision.renewal)) === 'dead' ? named.row.id : null
  } catch (error) {
    if (hasCode(error, 'lease_ended', 'lease_expired', 'lease_not_ready', 'cleanup_in_progress')) return named.row.id
    throw error
  }
}

/**
 * The transaction must exclude the project's other creates. A lease that loses its name is not changed otherwise.
 * @returns null if the name is free for a new lease. @throws LeaseholdError reuse_conflict
 */
export const takeNamed = async (tx: Tx, reuse: Reuse, deadId: string | null): Promise<{ row: LeaseRow; warning: string | null } | null> => {
  const named = await namedLease(tx, reuse)
  if (named === null) return null
  const { row, facts } = named
  const decision = decideReuse({ ...facts, isAlive: facts.isAlive && row.id !== deadId }, reuse, 'after', tx.now)
  if (decision.kind === 'replace') {
    await tx.db.updateTable('leases').set({ reuse_key: null }).where('id', '=', row.id).execute()
    return null
  }
  const box = `the box "${reuse.name}" (${row.id})`
  if (decision.kind === 'reuse')
    return { row, warning: decision.isShort ? `${box} could not be extended, and ends in ${briefDuration(decision.leftMs)}` : null }
  const { differences, onlyKeyDiffers } = decision
  const message = `${box} cannot be reused: ${differences.join('; ')}. Repeat its options, choose another name, or delete it with "leasehold stop ${row.id}"`
  throw new LeaseholdError('reuse_conflict', message, { leaseID: row.id, onlyKeyDiffers })
}
