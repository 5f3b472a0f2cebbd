/** A backend whose account is a machine follows an adopted database to this machine. Cloud accounts are never switched automatically. */
import { findMachineId } from '../../lib/host.ts'
import { listBackends } from '../../store/backends.ts'
import { runningReplicas } from '../../store/replicas.ts'
import type { Tx } from '../../store/store.ts'
import { resolveAbout } from '../record.ts'

const recentlyAliveMs = 60_000

/**
 * Forgets the machine of each such backend that no live replica runs on, so that its next use reads the account afresh.
 * Boxes on the former machine cannot be verified from here: their removals wait until an operator closes them.
 * @returns the backends, as `project/name`
 */
export const moveLocalBackends = async (tx: Tx, stoppedAt: number): Promise<string[]> => {
  const alive = (await runningReplicas(tx)).filter((row) => row.alive_at > Math.max(stoppedAt, tx.now - recentlyAliveMs))
  const reachable = new Set([findMachineId(), ...alive.map((row) => row.machine_id)].map((id) => `machine:${id}`))
  const moved = (await listBackends(tx, null)).filter(({ scope }) => scope?.startsWith('machine:') === true && !reachable.has(scope))
  for (const { project, name } of moved)
    await tx.db.updateTable('backends').set({ scope: null }).where('project', '=', project).where('name', '=', name).execute()
  const ids = moved.map(({ project, name }) => `${project}/${name}`)
  await resolveAbout(tx, 'backend', ids, 'scope-stranded')
  return ids
}
