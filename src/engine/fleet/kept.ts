/** The boxes that left a pool unleased and that signs at the provider keep running. */
import { keptLimit, type MemberFacts } from '../../model/fleet/index.ts'
import { refusalOf } from '../../model/removal/record.ts'
import { isOverRemoval } from '../../model/removal/state.ts'
import { findingsAbout } from '../../store/findings.ts'
import type { FleetRow } from '../../store/fleets.ts'
import type { InstanceRow } from '../../store/instances.ts'
import { removalsOfInstances } from '../../store/removals.ts'
import type { Session, Tx } from '../../store/store.ts'
import { fleetTarget, reportFinding, resolveAbout } from '../record.ts'

/** By instance id. */
export const keptBoxes = async (session: Session, living: readonly InstanceRow[]): Promise<Map<string, MemberFacts['keeping']>> => {
  const ids = living.filter((row) => row.state === 'terminating' && row.lease_id === null).map((row) => row.id)
  const kept = new Map<string, MemberFacts['keeping']>()
  for (const row of ids.length === 0 ? [] : await removalsOfInstances(session, ids)) {
    if (isOverRemoval(row.state)) continue
    const refusal = refusalOf(row)
    if (refusal === 'protected' || refusal === 'blocked') kept.set(row.instance_id, 'kept')
    else if (row.cause === 'fleet-died' && row.started_at === null) kept.set(row.instance_id, 'unread')
  }
  return kept
}

export const reportKeptBoxes = async (tx: Tx, fleet: FleetRow, members: readonly MemberFacts[]): Promise<void> => {
  const ids = members.filter(({ keeping }) => keeping === 'kept').map(({ id }) => id)
  const open = (await findingsAbout(tx, 'fleet', fleet.id)).find(({ state, code }) => state === 'open' && code === 'fleet-kept')
  if (ids.length <= keptLimit || fleet.deleted_at !== null) return open && resolveAbout(tx, 'fleet', [fleet.id], 'fleet-kept')
  const message = `fleet ${fleet.name}: signs at the provider keep ${ids.length} of its unleased boxes, and it replaces only ${keptLimit}. Stop whatever sets the signs, then end the boxes that "leasehold machines --kind held" lists`
  if (open?.message === message) return
  const about = { project: fleet.project, scope: null, target: fleetTarget(fleet) }
  await reportFinding(tx, { ...about, code: 'fleet-kept', message, evidence: { fleet: fleet.id, boxes: ids.toSorted() } })
}
