/** Records that a machine is gone or has ended although Leasehold did not delete it, and fails its lease. */
import { resourceKey } from '../../model/removal/identity.ts'
import { absenceCause, expiryCause, type Expiry } from '../../model/removal/missing-member.ts'
import type { SweepMode } from '../../model/settings/sweep.ts'
import type { MissingEvidence } from '../../model/findings/evidence.ts'
import { updateAttempt, type AttemptRow } from '../../store/attempts.ts'
import { unswept } from '../../store/findings.ts'
import { type InstanceRow, terminateInstances } from '../../store/instances.ts'
import type { LeaseRow } from '../../store/leases.ts'
import type { Tx } from '../../store/store.ts'
import { endMachine } from '../keeping/machine-gone.ts'
import { instanceTarget, leaseTarget, reportFinding, resolveAbout, type Target } from '../record.ts'
import { openRemovals } from '../remove/open.ts'
import { failLease } from '../fail-lease.ts'
import type { Leftovers } from './leftovers.ts'
import { resolveKept } from '../keeping/findings.ts'

export interface Lost {
  lease: LeaseRow | null
  instance: InstanceRow
  attempt: AttemptRow
  /** The provider's reason for terminating the machine, if it gave one. */
  reason: string | null
  /** The provider's time of the termination, in ms. */
  endedAt?: number | undefined
  expiry?: Expiry | null
}

/** What the machine left behind, where no removal is ordered for it. */
export interface LeftoversForSweeps {
  left: Leftovers | { unknown: string }
  mode: SweepMode
}

const leftoversText = ({ left, mode }: LeftoversForSweeps): string => {
  if ('unknown' in left) return `; its remaining resources could not be read: ${left.unknown}`
  const { tagged, untagged } = left
  const fates: Partial<Record<SweepMode, string>> = {
    delete: 'which sweeps will delete',
    approve: 'which sweeps will delete after an approval',
  }
  const fate = fates[mode] ?? `which sweeps only report in mode ${mode}`
  return [
    tagged.length === 0 ? '' : `; it left ${tagged.join(', ')}, ${fate}`,
    untagged.length === 0 ? '' : `; it left untagged resources that must be deleted manually: ${untagged.join(', ')}`,
  ].join('')
}

const targetsOf = ({ lease, instance }: Lost): Target[] => [...(lease ? [leaseTarget(lease)] : []), instanceTarget(instance)]

const failAsMissing = async (tx: Tx, lost: Lost, error: string): Promise<void> => {
  if (lost.lease) await failLease(tx, lost.lease, { code: 'resource_missing', error }, { targets: targetsOf(lost) })
}

const reportMissing = async (
  tx: Tx,
  lost: Lost,
  message: string,
  evidence: Pick<MissingEvidence, 'left' | 'untagged'> = {},
): Promise<void> => {
  const { instance, attempt } = lost
  await resolveAbout(tx, 'instance', [instance.id], 'not-seen')
  await resolveAbout(tx, 'instance', [instance.id], 'backstop-lost')
  await reportFinding(tx, {
    code: 'missing',
    project: instance.project,
    scope: attempt.scope,
    target: { type: 'resource', id: resourceKey(instance.provider, attempt.location, attempt.native_id ?? ''), name: instance.name },
    alsoTargets: targetsOf(lost),
    message,
    evidence: { ref: instance.ref, instance: instance.id, lease: instance.lease_id, ...evidence },
    // Without a backend, so that no later listing resolves it.
    sweep: { ...unswept, ref: instance.ref, attempt_id: attempt.id },
  })
}

/** The box still exists, so an ordinary removal deletes it, under the keep rule. The caller holds the locks of the lease and the instance. */
export const applyEnded = async (tx: Tx, ended: Lost): Promise<void> => {
  const { lease, instance, attempt, reason } = ended
  const message = `${attempt.kind} ${attempt.native_id} has ended and cannot run again: ${reason}`
  await failAsMissing(tx, ended, message)
  await updateAttempt(tx, attempt.id, { backstop: 'off' })
  await openRemovals(tx, [{ instance, lease, attempt, cause: 'box-ended', vanished: { reason } }])
  await reportMissing(tx, ended, message)
}

/**
 * A direct machine that has expired needs no review. The caller holds the locks of the lease and the instance.
 * @param forSweeps null orders a removal of the leftovers, as for any ended lease; its finding resolves when they are gone. A retained box
 * always gets that removal, which waits until the retention ends
 */
export const applyLost = async (tx: Tx, lost: Lost, forSweeps: LeftoversForSweeps | null): Promise<void> => {
  const { lease, instance, attempt, reason } = lost
  const toSweeps = lease?.release_deletes === 0 ? null : forSweeps
  const direct = { expiry: lost.expiry ?? null, endedAt: lost.endedAt, foundAt: tx.now }
  const cause = absenceCause({ providerReason: reason, unanswered: false, ttlFiredAt: null, direct })
  const hasExpired = reason === null && expiryCause(direct) !== null
  const message = `${attempt.kind} ${attempt.native_id} is gone${hasExpired ? '' : ', and Leasehold did not delete it'}: ${cause}`
  await failAsMissing(tx, lost, message)
  await endMachine(tx, attempt, lost.endedAt ?? tx.now)
  if (hasExpired && toSweeps === null) return openRemovals(tx, [{ instance, lease, attempt, cause: 'expired' }])
  if (toSweeps === null) await openRemovals(tx, [{ instance, lease, attempt, cause: 'vanished', vanished: { reason } }])
  else {
    await terminateInstances(tx, [instance])
    await updateAttempt(tx, attempt.id, { outcome: 'absent', ended_at: tx.now })
    await resolveKept(tx, [instance.id])
  }
  const left = toSweeps === null || 'unknown' in toSweeps.left ? {} : { left: toSweeps.left.tagged, untagged: toSweeps.left.untagged }
  await reportMissing(tx, lost, toSweeps === null ? message : message + leftoversText(toSweeps), left)
}
