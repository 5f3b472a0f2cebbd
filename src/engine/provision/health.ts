/** Records a failed create in its backend's health record. */
import { concernsAccount } from '../../model/health.ts'
import type { Provider } from '../../providers/contract.ts'
import { machineOf } from '../../store/instances.ts'
import type { Tx } from '../../store/store.ts'
import { recordHealth } from '../backends/health.ts'
import type { ProvisionWork } from './load.ts'

export const recordRefusal = async (
  tx: Tx,
  work: ProvisionWork,
  provider: Provider,
  refusal: { code: string; error: string },
): Promise<void> => {
  const { instance, backend, config } = work
  if (!backend) return
  const asked = { ...machineOf(instance), hasServices: instance.services !== null }
  const defaultType = provider.placements?.({}, config, [])[0]?.choice['type']
  if (!concernsAccount(refusal.code, asked, defaultType)) return
  await recordHealth(tx, backend, {
    kind: 'failed',
    work: 'creates',
    error: refusal.error,
    isCertain: refusal.code === 'credentials_invalid',
  })
}
