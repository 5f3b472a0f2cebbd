/** Runs a provider's `prepare` before an attempt's first call, and shows its progress on the lease. */
import { setTimeout as sleep } from 'node:timers/promises'
import { errorText } from '../../lib/redact.ts'
import type { PrepareOutcome, Provider } from '../../providers/contract.ts'
import { machineOf, servicesOf } from '../../store/instances.ts'
import type { EngineContext } from '../context.ts'
import type { RowLock } from '../pipeline/index.ts'
import { applyRejected } from './call.ts'
import { loadProvision, type ProvisionWork } from './load.ts'
import { retryAfter } from './lookup.ts'

const reportMs = 500

/** @returns whether to call `create` now. Otherwise the row has been unlocked. */
export const prepareBox = async ({ store }: EngineContext, lock: RowLock, work: ProvisionWork, provider: Provider): Promise<boolean> => {
  if (!provider.prepare || work.attempt?.called_at !== null) return true
  const { instance, lease, config } = work
  const stop = new AbortController()
  const signal = AbortSignal.any([lock.signal, lock.interrupt ?? lock.signal, stop.signal])
  let [latest, shown]: (string | null)[] = [null, null]
  const show = async (text: string | null): Promise<void> => {
    if (lease === null || text === shown) return
    await store.write(({ db }) => db.updateTable('leases').set({ progress: text }).where('id', '=', lease.id).execute())
    shown = text
  }
  const watch = async (): Promise<void> => {
    for (;;) {
      await sleep(reportMs, undefined, { signal })
      await show(latest ?? null)
      const now = await store.now()
      if ((await store.read((session) => loadProvision(session, instance.id, now)))?.wanted.kind !== 'wanted') stop.abort()
    }
  }
  const watching = watch().catch(() => {})
  const outcome = await provider
    .prepare(machineOf(instance), config, { signal, services: servicesOf(instance), progress: (text) => (latest = text) })
    .catch((error: unknown): PrepareOutcome => ({ kind: 'failed', code: 'create_failed', message: errorText(error) }))
  const { aborted } = signal
  stop.abort()
  await watching
  // A worker that crashed may have left its progress behind.
  shown ??= lease?.progress ?? null
  await show(null)
  if (aborted) await store.write((tx) => retryAfter(tx, lock, work, 0))
  else if (outcome.kind === 'failed') await store.write((tx) => applyRejected(tx, lock, work, provider, { ...outcome, kind: 'rejected' }))
  return !aborted && outcome.kind === 'ready'
}
