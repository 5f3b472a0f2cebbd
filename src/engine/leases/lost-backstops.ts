/** Keeps a finding open for each leased machine that the periodic listing shows without a working backstop. */
import type { ReadMember } from '../../model/keeping/member.ts'
import { openAmong } from '../../store/findings.ts'
import { lockInstances } from '../../store/instances.ts'
import type { LeasedMachine } from '../../store/lease-checks.ts'
import { leaseById } from '../../store/leases.ts'
import type { Tx } from '../../store/store.ts'
import type { EngineContext } from '../context.ts'
import { instanceTarget, leaseTarget, reportFinding, resolveAbout } from '../record.ts'
import type { Checked } from './check-machine.ts'

export type ListedMachine = ReadMember & { backstopLost: string | undefined; isStopped: boolean }

const code = 'backstop-lost'

const record = async (
  tx: Tx,
  { provider }: Checked,
  row: LeasedMachine,
  { resource, backstopLost: why, isStopped }: ListedMachine,
): Promise<void> => {
  if (why === undefined) return resolveAbout(tx, 'instance', [row.instance_id], code)
  const [instance] = await lockInstances(tx, [row.instance_id])
  const lease = instance?.lease_id ? await leaseById(tx, instance.lease_id) : undefined
  if (instance?.state !== 'busy' || !lease) return
  const rearm =
    provider.rearm && lease.state === 'active' && !isStopped ? `; "leasehold extend ${lease.id} --by 1m" writes a new deadline` : ''
  await reportFinding(tx, {
    code,
    project: instance.project,
    scope: instance.scope,
    target: instanceTarget(instance),
    alsoTargets: [leaseTarget(lease)],
    message: `${resource.nativeId} of lease ${lease.id} has no backstop, because ${why}. Without a coordinator it would never be deleted, and stay billed. Undo the change at the provider${rearm}`,
    evidence: { ref: row.ref, why },
  })
}

export const reportLostBackstops = async (
  { store }: EngineContext,
  checked: Checked,
  machines: ReadonlyMap<LeasedMachine, ListedMachine>,
): Promise<void> => {
  if (machines.size === 0) return
  const subjects = [...machines.keys()].map((row) => ({ code, targetType: 'instance', targetId: row.instance_id }) as const)
  const open = await store.read((session) => openAmong(session, subjects))
  const reported = new Set(open.map(({ targetId }) => targetId))
  for (const [row, machine] of machines) {
    const isLost = machine.backstopLost !== undefined
    if (isLost !== reported.has(row.instance_id)) await store.write((tx) => record(tx, checked, row, machine))
  }
}
