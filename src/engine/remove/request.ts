/** A request to delete an attempt's resources, with its cause and evidence. */
import type { FleetRemovalCause } from '../../model/fleet/index.ts'
import type { DirectEvidence, FoundEvidence, RemovalEvidence, VanishedEvidence } from '../../model/removal/evidence.ts'
import { resourcesOf } from '../../model/removal/record.ts'
import type { ReasonOf } from '../../model/sweep/verdict-reasons.ts'
import type { ResourceIdentity } from '../../providers/contract.ts'
import type { AttemptRow } from '../../store/attempts.ts'
import type { NewEvent } from '../../store/event-rows.ts'
import type { InstanceRow } from '../../store/instances.ts'
import type { LeaseRow } from '../../store/leases.ts'
import type { Tx } from '../../store/store.ts'
import { event, instanceTarget, leaseTarget, resourceTargets, systemActor } from '../record.ts'

export type RemovalCause =
  | 'released'
  | 'expired'
  | 'cancelled'
  | 'create-interrupted'
  | 'leftover'
  | 'vanished'
  | 'box-ended'
  | 'account-lost'
  | 'admin'
  | 'wipe-failed'
  | 'fleet-died'
  | 'host-idle'
  | 'host-released'
  | 'host-vanished'
  | FleetRemovalCause
  | ReasonOf<'orphan'>

export interface RemovalRequest {
  /** From its row, or from the ledger if the row is gone. */
  instance: Pick<InstanceRow, 'id' | 'name' | 'project' | 'provider' | 'ref' | 'state'>
  lease: LeaseRow | null
  attempt: AttemptRow
  cause: RemovalCause
  actor?: string
  reason?: string | undefined
  /** The resources to delete, in order; default: the attempt's machine. */
  members?: ResourceIdentity[]
  found?: FoundEvidence
  direct?: DirectEvidence
  vanished?: VanishedEvidence
}

/** The `evidence` column, which the receipt shows. */
export const evidenceOf = ({
  actor,
  reason,
  found,
  direct,
  vanished,
}: Pick<RemovalRequest, 'actor' | 'reason' | 'found' | 'direct' | 'vanished'>): string =>
  JSON.stringify({
    orderedBy: actor ?? systemActor,
    ...(reason ? { reason } : {}),
    ...(found ? { found } : {}),
    ...(direct ? { direct } : {}),
    ...(vanished ? { vanished } : {}),
  } satisfies RemovalEvidence)

/** @param identity the bound members of a resumed removal */
export const requestEvent = (
  tx: Tx,
  code: 'removal.opened' | 'removal.continued',
  request: RemovalRequest,
  identity: string | null = null,
): NewEvent => {
  const { instance, lease, attempt, members = [], cause, actor } = request
  const resources = resourceTargets(instance.provider, resourcesOf({ identity, planned: JSON.stringify(members) }, attempt))
  const targets = [...(lease ? [leaseTarget(lease)] : []), instanceTarget(instance), ...resources]
  return event(tx, code, { cause }, { project: instance.project, targets, ...(actor ? { actor } : {}) })
}
