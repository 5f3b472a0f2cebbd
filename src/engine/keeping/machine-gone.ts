/** Records that a machine ended while its removal was waiting. */
import { named } from '../../model/removal/identity.ts'
import type { ResourceIdentity } from '../../providers/contract.ts'
import type { AttemptRow } from '../../store/attempts.ts'
import { setMachineEnd } from '../../store/costs.ts'
import { appendEvents } from '../../store/events.ts'
import { instancesByIds } from '../../store/instances.ts'
import { leaseById } from '../../store/leases.ts'
import type { Tx } from '../../store/store.ts'
import { event, instanceTarget, leaseTarget } from '../record.ts'

export const recordMachineGone = async (tx: Tx, attempt: AttemptRow, machine: ResourceIdentity, endedAt = tx.now): Promise<void> => {
  await setMachineEnd(tx, attempt.id, endedAt)
  const [instance] = await instancesByIds(tx, [attempt.instance_id])
  const lease = instance?.lease_id ? await leaseById(tx, instance.lease_id) : undefined
  const targets = [instanceTarget({ id: attempt.instance_id, name: instance?.name ?? attempt.ref }), ...(lease ? [leaseTarget(lease)] : [])]
  await appendEvents(tx, [event(tx, 'keeping.machine-gone', { machine: named(machine) }, { project: attempt.project, targets })])
}
