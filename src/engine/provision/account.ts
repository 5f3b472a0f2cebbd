/** Fails a new create whose account no longer exists, or is not the one that its backend reaches. */
import { accountChangedRemedy, failsInOtherAccount, accountChangedText } from '../../model/account.ts'
import type { CreateOutcome } from '../../providers/contract.ts'
import type { AttemptRow } from '../../store/attempts.ts'
import { liveSettings } from '../../store/replicas.ts'
import type { Tx } from '../../store/store.ts'
import type { Unreached } from '../backends/reachability.ts'
import type { EngineContext } from '../context.ts'
import { lockMs } from '../pipeline/index.ts'

/** Null: the create waits, because the cause may pass. */
export const accountRejection = async (
  tx: Tx,
  { replicaId }: EngineContext,
  attempt: AttemptRow,
  { why, reached, missing, advice }: Unreached,
): Promise<(CreateOutcome & { kind: 'rejected' }) | null> => {
  if (missing !== undefined) return { kind: 'rejected', code: missing, message: why }
  if (reached === null) return null
  const replicas = tx.dialect === 'sqlite' ? [] : await liveSettings(tx, tx.now - lockMs)
  const otherReplicas = replicas.filter(({ id }) => id !== replicaId).length
  if (!failsInOtherAccount({ otherReplicas, ageMs: tx.now - attempt.opened_at })) return null
  const backend = { project: attempt.project, name: attempt.backend }
  const message = `${accountChangedText(backend, reached, attempt.scope)}${advice ? ` (${advice})` : ''}; ${accountChangedRemedy(backend)}`
  return { kind: 'rejected', code: 'account_changed', message }
}
