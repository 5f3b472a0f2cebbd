/** Postpones the backstop of a machine that became active under a hold. The hold's own request covers the machines that existed then. */
import type { Provider } from '../../providers/contract.ts'
import { identityOf } from '../../store/attempts.ts'
import { holdBackstopSeconds, isOnHold, postponeBackstop } from '../backstop.ts'
import type { EngineContext } from '../context.ts'
import { reschedule } from './reschedule.ts'
import type { RowLock } from '../pipeline.ts'
import { backstopOf, type ProvisionWork } from './load.ts'

const retryMs = 30_000

export const needsPostponing = async (context: EngineContext, { lease, attempt }: ProvisionWork, provider: Provider): Promise<boolean> => {
  if (context.direct || provider.backstop !== 'destroys' || lease?.state !== 'active' || !attempt) return false
  const now = await context.store.now()
  return context.store.read((session) => isOnHold(session, { lease, attempt }, now))
}

export const postponeOnHold = async (context: EngineContext, lock: RowLock, work: ProvisionWork, provider: Provider): Promise<void> => {
  const identity = work.attempt && (await needsPostponing(context, work, provider)) ? identityOf(work.attempt) : null
  const box = identity && backstopOf(lock, work, provider, identity)
  const moved = box ? (await postponeBackstop(context, box, holdBackstopSeconds(provider))).moved : 'none'
  return reschedule(context, lock, work, { dueIn: moved === 'moved' || moved === 'none' ? null : retryMs })
}
