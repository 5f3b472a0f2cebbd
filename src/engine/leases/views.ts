/** API views of leases and instances. */
import { byId } from '../../lib/by-id.ts'
import { iso, isoOrNull } from '../../lib/iso-time.ts'
import { storedPrice } from '../../model/cost.ts'
import { baselineOf, failingOf, goneOf, isOutOfReach, refusalOf, remainingTexts, stoppedOf } from '../../model/removal/record.ts'
import { noBackstopText } from '../../model/keeping/backstop.ts'
import { abandonedByForkText, isAbandonedByFork } from '../../model/installation/stop.ts'
import { keepsFailing } from '../../model/removal/retry.ts'
import { cleanupState, isOrphanCause, isOverRemoval } from '../../model/removal/state.ts'
import { isLive } from '../../model/lease/index.ts'
import { fallbackKey } from '../../model/provision/machine.ts'
import { isSpotFallback } from '../../model/provision/spot.ts'
import type { AttemptView, CleanupView, InstanceView, LeaseView } from '../../model/wire/index.ts'
import { recordedMachine, attemptsOf, fixedBackstopAt, lacksBackstop, placementOf, type AttemptRow } from '../../store/attempts.ts'
import { rowsIn } from '../../store/bulk.ts'
import { waitsUntil } from '../../store/due.ts'
import { openUnderRefs } from '../../store/findings.ts'
import { leftByFork, readInstallation, type InstallationRow } from '../../store/installation.ts'
import { machineOf, servicesOf, instancesOf, type InstanceRow } from '../../store/instances.ts'
import type { LeaseRow } from '../../store/leases.ts'
import { listedDuplicates } from '../../store/running.ts'
import { readObstacles } from '../../store/obstacles.ts'
import { removalsOfInstances, type RemovalRow } from '../../store/removals.ts'
import type { Session } from '../../store/store.ts'
import { withStatus } from './status.ts'

const noCleanup: CleanupView = {
  state: 'none',
  removalID: null,
  reason: null,
  attempts: 0,
  error: null,
  failedAt: null,
  retryAt: null,
  startedAt: null,
  claimExpiresAt: null,
  goneAt: null,
  stuck: false,
  heldBy: null,
  closedBy: null,
  mayBeLeft: null,
  foundAgain: [],
  leftTo: null,
}

/**
 * The resources of a closed removal that are not verified as deleted. Null if the attempt is absent, or the provider showed none at
 * closing.
 */
const mayBeLeft = (removal: RemovalRow, attempt: AttemptRow | undefined): string[] | null => {
  if (removal.state !== 'closed' || attempt?.outcome === 'absent') return null
  const left = remainingTexts(removal, recordedMachine(attempt))
  return left.length === 0 && stoppedOf(removal)?.seen !== undefined ? null : left
}

/**
 * The removals of a lease's box that are not over, including those of its earlier create attempts. A fleet's box may have passed to another
 * lease, and orphans belong to the sweeps.
 */
export const unfinishedOf = (lease: LeaseRow, instance: InstanceRow | undefined, removals: readonly RemovalRow[]): RemovalRow[] =>
  removals.filter(
    (row) => !isOverRemoval(row.state) && (row.lease_id === lease.id || (instance?.lease_id === lease.id && !isOrphanCause(row.cause))),
  )

/** A lease's cleanup is not `gone` while any of its create attempts has a removal that is not over. */
const shownRemoval = (lease: LeaseRow, instance: InstanceRow | undefined, removals: readonly RemovalRow[]): RemovalRow | undefined => {
  const own = removals.findLast((row) => row.lease_id === lease.id)
  const isBoxGone = own ? own.state === 'gone' : instance?.state === 'terminating' && !isLive(lease.state)
  return isBoxGone ? (unfinishedOf(lease, instance, removals)[0] ?? own) : own
}

const remainingIn = (removals: readonly RemovalRow[], attempts: readonly AttemptRow[]): string[] =>
  removals.flatMap((row) => {
    const attempt = attempts.find((one) => one.id === row.attempt_id && one.outcome !== 'absent')
    const isUnverified = !isOverRemoval(row.state) || (row.state === 'closed' && attempt?.outcome === 'abandoned')
    return isUnverified ? remainingTexts(row, recordedMachine(attempt)) : []
  })

const cleanupOf = (
  lease: LeaseRow,
  instance: InstanceRow | undefined,
  attempts: readonly AttemptRow[],
  removal: RemovalRow | undefined,
): CleanupView => {
  const refusal = removal && refusalOf(removal)
  const leftBehind = removal && baselineOf(removal)?.leftBehind
  if (removal)
    return {
      state: cleanupState({ state: removal.state, failedAt: removal.failed_at, heldBy: removal.held_by }),
      removalID: removal.id,
      reason: removal.cause,
      attempts: removal.failures,
      error: removal.error,
      failedAt: isoOrNull(removal.failed_at),
      retryAt: isoOrNull(removal.retry_at),
      startedAt: isoOrNull(removal.started_at),
      claimExpiresAt: isoOrNull(removal.lock_until),
      goneAt: isoOrNull(removal.gone_at),
      stuck: keepsFailing(failingOf(removal)) || isOutOfReach(removal),
      heldBy: removal.held_by,
      closedBy: removal.closed_by,
      mayBeLeft: mayBeLeft(
        removal,
        attempts.find((one) => one.id === removal.attempt_id),
      ),
      foundAgain: [],
      leftTo: null,
      ...(refusal && { needsPerson: true, refusal }),
      ...(removal.closed_at === null && removal.closed_reason !== null && { hidden: removal.closed_reason }),
      ...(leftBehind && { leftBehind: [...leftBehind] }),
      ...(isOutOfReach(removal) && { accountUnreachable: true }),
    }
  if (lease.returned_at !== null) return { ...noCleanup, state: 'returned' }
  if (lease.state === 'released' && instance?.lease_id === lease.id && instance.wiping_since !== null)
    return { ...noCleanup, state: 'wiping', startedAt: iso(instance.wiping_since) }
  // No removal was needed, or the create is still being settled.
  if (isLive(lease.state) || lease.release_deletes === 0) return noCleanup
  // A fork ended the instance without verifying deletion, and this installation will not check.
  const left = instance?.state === 'terminated' ? attempts.find((one) => one.outcome !== 'absent') : undefined
  if (left) return { ...noCleanup, state: 'closed', error: left.error }
  if (instance?.state === 'terminated') return { ...noCleanup, state: 'gone', goneAt: isoOrNull(instance.terminated_at) }
  return { ...noCleanup, state: 'preparing' }
}

/** A lease from before a fork belongs to the other installation, where its box may be in use, unless only this copy knew the box. */
const withForkOwner = (
  lease: LeaseRow,
  attempts: readonly AttemptRow[],
  cleanup: CleanupView,
  own: InstallationRow | undefined,
): CleanupView => {
  const leftTo = leftByFork(own, lease.created_at)
  const isOver = cleanup.state === 'gone' || cleanup.state === 'returned' || attempts.every((one) => one.outcome === 'absent')
  if (leftTo === null || isOver || isLive(lease.state)) return cleanup
  const state = cleanup.state === 'none' ? 'closed' : cleanup.state
  const abandoned = attempts.filter((one) => isAbandonedByFork(one))
  if (abandoned.length === 0) return { ...cleanup, state, mayBeLeft: null, leftTo }
  return { ...cleanup, state, error: abandonedByForkText, mayBeLeft: abandoned.flatMap((one) => one.native_id ?? []) }
}

/** The flat `cleanup*` fields, each present only when it has a value. */
const flat = (cleanup: CleanupView): Partial<LeaseView> => ({
  ...(cleanup.attempts > 0 ? { cleanupAttempts: cleanup.attempts } : {}),
  ...(cleanup.error !== null ? { cleanupError: cleanup.error } : {}),
  ...(cleanup.failedAt !== null ? { cleanupFailedAt: cleanup.failedAt } : {}),
  ...(cleanup.retryAt !== null ? { cleanupRetryAt: cleanup.retryAt } : {}),
  ...(cleanup.startedAt !== null && cleanup.state !== 'gone' ? { cleanupStartedAt: cleanup.startedAt } : {}),
  ...(cleanup.claimExpiresAt !== null ? { cleanupClaimExpiresAt: cleanup.claimExpiresAt } : {}),
})

export const leaseView = (
  lease: LeaseRow,
  instance: InstanceRow | undefined,
  attempts: readonly AttemptRow[],
  removals: readonly RemovalRow[],
  own?: InstallationRow,
): LeaseView => {
  const removal = shownRemoval(lease, instance, removals)
  const attempt = attempts.find((one) => one.id === instance?.attempt_id) ?? attempts.at(-1)
  const cleanup = withForkOwner(lease, attempts, cleanupOf(lease, instance, attempts, removal), own)
  const remaining = removal && cleanup.leftTo === null ? [...new Set(remainingIn(removals, attempts))] : []
  const isMachineGone = removals.some((row) => goneOf(row).some((one) => one.immutableId === attempt?.immutable_id))
  const destroyedAt = instance?.lease_id === lease.id && !isMachineGone ? fixedBackstopAt(attempt) : null
  const placement = attempt !== undefined && attempt.id === instance?.attempt_id ? placementOf(attempt) : undefined
  const hasFallenBack = placement !== undefined && isSpotFallback(placement)
  const machineType = placement?.choice['type']
  const fallbackFrom = placement?.choice[fallbackKey]
  const making = lease.state === 'provisioning' ? instance : undefined
  const waiting = removal ?? making
  const waits = waiting === undefined ? null : waitsUntil(waiting)
  return {
    id: lease.id,
    slug: lease.slug,
    state: lease.state,
    project: lease.project,
    owner: lease.owner,
    ...(lease.reuse ? { reuse: lease.reuse } : {}),
    ...(lease.owner_name ? { ownerName: lease.owner_name } : {}),
    provider: lease.provider,
    backend: lease.backend,
    scope: attempt?.scope ?? instance?.scope ?? null,
    location: attempt?.location ?? instance?.location ?? null,
    instanceID: lease.instance_id,
    ref: instance?.ref ?? '',
    cloudID: attempt?.native_id ?? null,
    cloudImmutableID: attempt?.immutable_id ?? null,
    createdAt: iso(lease.created_at),
    updatedAt: iso(lease.updated_at),
    lastTouchedAt: iso(lease.last_touched_at),
    expiresAt: iso(lease.expires_at),
    ttlSeconds: lease.ttl_seconds,
    idleTimeoutSeconds: lease.idle_seconds,
    keep: lease.keep === 1,
    labels: JSON.parse(lease.labels) as Record<string, string>,
    createAttemptID: lease.request_key,
    releasedAt: isoOrNull(lease.released_at),
    endedAt: isoOrNull(lease.ended_at),
    retainedAt: isoOrNull(lease.retained_at),
    retainUntil: isoOrNull(lease.retain_until),
    releaseDeletesServer: lease.release_deletes === null ? null : lease.release_deletes === 1,
    failureCode: lease.failure_code,
    failureError: lease.failure_error,
    provisioningResourceMayExist: lease.may_exist === 1,
    accessWarning: lease.access_warning,
    price: attempt?.id === instance?.attempt_id ? storedPrice(attempt) : null,
    ...(lease.state === 'provisioning' && lease.progress !== null ? { progress: lease.progress } : {}),
    fleet: lease.fleet,
    ...(instance?.machine ? { machine: machineOf(instance) } : {}),
    ...(machineType !== undefined && { machineType }),
    ...(fallbackFrom !== undefined && { fallbackFrom }),
    ...(hasFallenBack && { spotFallback: true }),
    ...(instance?.services ? { services: Object.keys(servicesOf(instance)) } : {}),
    cleanup: remaining.length === 0 ? cleanup : { ...cleanup, remaining },
    ...(destroyedAt === null ? {} : { destroyedAt: iso(destroyedAt) }),
    ...(lease.state === 'active' && attempt && lacksBackstop(attempt) ? { warning: noBackstopText(attempt.native_id ?? lease.id) } : {}),
    ...flat(cleanup),
    ...(waits === null ? {} : { waitsUntil: iso(waits) }),
  }
}

/** The views of many leases in at most eight statements, in the order given. */
export const leaseViews = async (session: Session, leases: readonly LeaseRow[], now: number): Promise<LeaseView[]> => {
  const instances = byId(await instancesOf(session, leases))
  const attempts = Map.groupBy(await attemptsOf(session, [...instances.keys()]), (row) => row.instance_id)
  const instanceIds = [...new Set(leases.map((lease) => lease.instance_id))]
  const removals = Map.groupBy(await removalsOfInstances(session, instanceIds), (row) => row.instance_id)
  // A fork ends all live leases, so a live lease always belongs to this installation.
  const own = leases.every((lease) => isLive(lease.state)) ? undefined : await readInstallation(session)
  const ended = leases.flatMap((lease) => (isLive(lease.state) ? [] : (instances.get(lease.instance_id) ?? [])))
  // Only terminated instances count: a box that is idle in its fleet or leased again no longer belongs to this lease.
  const refs = ended.filter((row) => row.state === 'terminated').map((row) => row.ref)
  const again = await openUnderRefs(session, refs)
  const unbound = [...attempts.values()]
    .flat()
    .filter((one) => one.outcome !== 'open' && one.id !== instances.get(one.instance_id)?.attempt_id)
  const listed = await listedDuplicates(session, unbound)
  const obstacles = await readObstacles(session, now)
  return leases.map((lease) => {
    const instance = instances.get(lease.instance_id)
    const duplicates = listed.get(lease.instance_id)
    const plain = leaseView(lease, instance, attempts.get(lease.instance_id) ?? [], removals.get(lease.instance_id) ?? [], own)
    const view = duplicates ? { ...plain, duplicates } : plain
    const found = instance?.state === 'terminated' && !isLive(lease.state) ? again.get(instance.ref) : undefined
    return withStatus(found === undefined ? view : { ...view, cleanup: { ...view.cleanup, foundAgain: found } }, obstacles, now)
  })
}

const attemptView = (row: AttemptRow): AttemptView => ({
  id: row.id,
  number: row.number,
  outcome: row.outcome,
  openedAt: iso(row.opened_at),
  endedAt: isoOrNull(row.ended_at),
  deadlineAt: iso(row.deadline_at),
  error: row.error,
  ...(row.rejection !== null && { rejection: row.rejection }),
})

export const instanceViews = async (session: Session, instances: readonly InstanceRow[]): Promise<InstanceView[]> => {
  const ids = instances.map((row) => row.id)
  const attempts = Map.groupBy(await attemptsOf(session, ids), (row) => row.instance_id)
  const errors = new Map(
    (await rowsIn(session, 'removals', 'instance_id', ids, { order: ['opened_at', 'id'] })).map((row) => [row.instance_id, row.error]),
  )
  return instances.map((row) => {
    const own = attempts.get(row.id) ?? []
    const bound = own.find((one) => one.id === row.attempt_id) ?? own.at(-1)
    return {
      id: row.id,
      ref: row.ref,
      name: row.name,
      state: row.state,
      project: row.project,
      backend: row.backend,
      provider: row.provider,
      scope: row.scope,
      location: row.location,
      leaseID: row.lease_id,
      fleet: row.fleet,
      cloudID: bound?.native_id ?? null,
      cloudImmutableID: bound?.immutable_id ?? null,
      createdAt: iso(row.created_at),
      changedAt: iso(row.changed_at),
      terminatedAt: isoOrNull(row.terminated_at),
      gaveUpAt: isoOrNull(row.gave_up_at),
      removalError: errors.get(row.id) ?? null,
      attempts: own.map(attemptView),
    }
  })
}
