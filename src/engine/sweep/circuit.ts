/** The circuit breaker of an account. After three consecutive failed listings, through any of its backends, its scheduled sweeps pause. */
import { nothingListed } from '../../model/sweep/inventory.ts'
import { circuitAfterFailure, circuitOpenUntil } from '../../model/sweep/index.ts'
import { closeCircuit, lockCircuit, saveCircuit, type CircuitRow } from '../../store/circuits.ts'
import type { Tx } from '../../store/store.ts'
import type { ScopeId } from '../../model/ids.ts'
import type { SweepWork } from './load.ts'
import type { Inspection } from './run.ts'

/**
 * Only listing failures count. A failed deletion or credentials for another account say nothing about this account's health.
 * @returns until when the circuit is open; null: it is closed
 */
export const recordCircuit = async (tx: Tx, work: SweepWork, inspection: Inspection): Promise<number | null> => {
  const { provider } = work.backend
  // If the account was never read, the backend's own backoff is enough.
  const scope = inspection.kind === 'inspected' ? inspection.scope : work.backend.scope
  if (scope === null || inspection.kind === 'stranded') return null
  const error = inspection.kind === 'raised' ? inspection.error : nothingListed(inspection.inventory)
  if (error === null) {
    await closeCircuit(tx, provider, scope)
    return null
  }
  const startedAt = inspection.kind === 'raised' ? inspection.startedAt : inspection.listing.startedAt
  const row = await lockCircuit(tx, provider, scope)
  const before = row ? { failures: row.failures, failedAt: row.failed_at, openUntil: row.open_until } : null
  const after = circuitAfterFailure(before, startedAt, tx.now)
  if (after !== before) {
    const { failures, failedAt, openUntil } = after
    const saved: CircuitRow = {
      provider,
      scope: scope as ScopeId,
      failures,
      failed_at: failedAt,
      open_until: openUntil,
      error,
    }
    await saveCircuit(tx, saved)
  }
  return circuitOpenUntil(after, tx.now)
}
