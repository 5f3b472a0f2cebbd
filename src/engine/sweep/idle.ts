/**
 * Reschedules idle backends, which are the majority in a large installation. Two statements read the gates and settings of all due backends,
 * and a third reschedules those with no reason to list. This takes no lock and no provider call.
 */
import { nextDue } from '../../model/sweep/index.ts'
import { rowsIn } from '../../store/bulk.ts'
import { deferCleanups } from '../../store/cleanups.ts'
import type { EngineContext } from '../context.ts'
import { type Placed, sweepMarginMs } from '../backends/timing.ts'
import { gateOf, readDueGates, type DueGate } from './gate.ts'

const batch = 200

/** False if a denied kind needs a probe, or this process cannot list the provider. */
const isIdle = (context: EngineContext, row: DueGate, backends: readonly Placed[], now: number): boolean => {
  const provider = context.providers.get(row.provider)
  const backend = backends.find(({ project, name }) => project === row.project && name === row.backend)
  if (provider?.list === undefined) return false
  const settings = context.sweepSettings(row.provider)
  if (settings.mode.value === 'off') return true
  const gate = gateOf({ cleanup: row, settings, marginMs: sweepMarginMs(provider, backend, backends) }, row, now)
  return gate.reasons.length === 0 && (!gate.denied || gate.circuitOpenUntil !== null)
}

export const settleIdle = async (context: EngineContext, now: number): Promise<'lock' | 'again' | 'done'> => {
  const due = await context.store.read((session) => readDueGates(session, now, batch))
  const projects = due.map((row) => row.project)
  const backends = await context.store.read((session) => rowsIn(session, 'backends', 'project', projects))
  const idle = due.filter((row) => isIdle(context, row, backends, now))
  if (idle.length > 0)
    await context.store.write((tx) =>
      deferCleanups(
        tx,
        idle.map((row) => ({
          id: row.id,
          lockFence: row.lock_fence,
          seenDueAt: row.due_at ?? 0,
          requestedAt: row.requested_at,
          dueAt: nextDue(tx.now, context.sweepSettings(row.provider).intervalMs.value, 0, Math.random(), null),
        })),
      ),
    )
  // If none was read, the due rows belong to a dead worker or a deleted backend, and the normal fetch finds them.
  if (due.length === 0 || idle.length < due.length) return 'lock'
  return due.length === batch ? 'again' : 'done'
}
