/** One worker's pass over a removal, and what its transactions share: locks, event targets and findings. */
import { isLive } from '../../model/lease/index.ts'
import { resourcesOf } from '../../model/removal/record.ts'
import type { Facts } from '../../model/removal/steps.ts'
import type { RemovalFindingEvidence } from '../../model/findings/evidence.ts'
import type { Provider } from '../../providers/contract.ts'
import { lockIn, updateEach } from '../../store/bulk.ts'
import { stillLocked } from '../../store/due.ts'
import type { NewEvent } from '../../store/event-rows.ts'
import { lockLeases, type LeaseRow } from '../../store/leases.ts'
import type { RemovalRow } from '../../store/removals.ts'
import type { Tx } from '../../store/store.ts'
import { type EngineContext, missingProvider } from '../context.ts'
import type { RowLock } from '../pipeline/index.ts'
import type { Reach } from '../backends/reachability.ts'
import { event, instanceTarget, leaseTarget, reportFinding, resourceTargets, type Target } from '../record.ts'
import type { RemovalWork } from './load.ts'

export interface Pass extends RemovalWork {
  context: EngineContext
  reach: Reach
  lock: RowLock
  provider: Provider | undefined
  facts: Facts
  /** The rate budget has admitted this pass. */
  isAdmitted: boolean
}

/** Throws if this process has not loaded the removal's provider. */
export const providerOfPass = ({ provider, removal }: Pass): Provider => {
  if (!provider) throw new Error(missingProvider(removal.provider))
  return provider
}

/** Runs `write` only if the row lock is still this worker's (I3). */
export const ifLocked = <T>({ context, lock }: Pick<Pass, 'context' | 'lock'>, write: (tx: Tx) => Promise<T>): Promise<T | undefined> =>
  context.store.write(async (tx) => ((await stillLocked(tx, 'removals', [lock])).size === 0 ? undefined : write(tx)))

/**
 * Locks leases, instances and removals. Every transaction uses this order, so none deadlock.
 * @returns the passes that still have their row lock, each with its lease
 */
export const lockAll = async (tx: Tx, passes: readonly Pass[]): Promise<Map<Pass, LeaseRow | undefined>> => {
  const leaseIds = passes.flatMap(({ removal }) => removal.lease_id ?? [])
  const leases = new Map((await lockLeases(tx, leaseIds)).map((row) => [row.id as string, row]))
  await lockIn(
    tx,
    'instances',
    passes.map(({ removal }) => removal.instance_id),
  )
  const locked = await stillLocked(
    tx,
    'removals',
    passes.map(({ lock }) => lock),
  )
  return new Map(passes.filter(({ lock }) => locked.has(lock.id)).map((pass) => [pass, leases.get(pass.removal.lease_id ?? '')]))
}

/** Wakes the requests that wait for a change of the lease. */
export const notifyLease = ({ context, removal }: Pass): void => {
  if (removal.lease_id) context.signals.changed(removal.lease_id)
}

export const about = (
  { removal, attempt }: Pick<Pass, 'removal' | 'attempt'>,
  lease?: LeaseRow,
): { project: string; targets: Target[] } => ({
  project: removal.project,
  targets: [
    ...(lease ? [leaseTarget(lease)] : []),
    instanceTarget({ id: removal.instance_id, name: removal.name }),
    ...resourceTargets(removal.provider, resourcesOf(removal, attempt)),
  ],
})

export const reportOnInstance = (
  tx: Tx,
  removal: RemovalRow,
  code: 'removal-stuck' | 'removal-needs-person' | 'unexplained-absence',
  message: string,
  evidence: Omit<RemovalFindingEvidence, 'ref' | 'removal'> = {},
): Promise<void> =>
  reportFinding(tx, {
    code,
    project: removal.project,
    scope: removal.scope,
    target: { type: 'instance', id: removal.instance_id, name: removal.name },
    message,
    evidence: { ref: removal.ref, removal: removal.id, ...evidence },
  })

/** Only an expiry ends the lease itself. Other removals delete what an ended lease left, or a leftover beside its box. */
export const endsLease = ({ removal }: Pass, lease: LeaseRow | undefined): lease is LeaseRow =>
  lease !== undefined && removal.cause === 'expired' && isLive(lease.state)

/**
 * Marks live leases as `expired` once their deletion cannot be undone. An ended lease keeps its state (I9).
 * @returns the events, for the caller to append
 */
export const expireLive = async (tx: Tx, passes: Iterable<readonly [Pass, LeaseRow | undefined]>): Promise<NewEvent[]> => {
  const ending = [...passes].flatMap(([pass, lease]) => (endsLease(pass, lease) ? [lease] : []))
  await updateEach(
    tx,
    'leases',
    [
      ['id', 'text'],
      ['state', 'text'],
      ['ended_at', 'bigint'],
      ['updated_at', 'bigint'],
      ['due_at', 'bigint'],
      ['may_exist', 'bigint'],
    ],
    ending.map((lease) => [lease.id, 'expired', tx.now, tx.now, null, 0]),
  )
  return ending.map((lease) => {
    const clock = lease.expires_at >= lease.created_at + lease.ttl_seconds * 1000 ? 'ttl' : 'idle'
    return event(tx, 'lease.expired', { clock }, { project: lease.project, targets: [leaseTarget(lease)] })
  })
}
