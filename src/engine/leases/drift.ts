/** Compares a lease's box with what its backend would create now. */
import { type Drift, settingsDrift } from '../../model/lease/drift.ts'
import type { Config } from '../../providers/contract.ts'
import { fleetById, fleetId } from '../../store/fleets.ts'
import { machineOf } from '../../store/instances.ts'
import type { EngineContext } from '../context.ts'
import { callOnBox, type LeasedBox } from './stopped.ts'

export const driftOf = async (context: EngineContext, box: LeasedBox): Promise<Drift[]> => {
  const { lease, instance, config } = box
  const machine = machineOf(instance)
  const reading = callOnBox(context, box, (provider, identity, call) => provider.drift?.(identity, machine, config, call))
  // A box that cannot be read is still compared by its record.
  const read = (await reading.catch(() => null)) ?? []
  const recorded = lease.made_from === null ? [] : settingsDrift(JSON.parse(lease.made_from) as Config, config, machine)
  const fleet =
    lease.fleet === null ? null : await context.store.read((session) => fleetById(session, fleetId(lease.project, lease.fleet ?? '')))
  if (instance.setup !== (fleet?.setup ?? config['setup'] ?? null))
    recorded.push({ setting: 'setup', text: 'the setup script has changed', isLessIsolated: false })
  return [...read, ...recorded.filter(({ setting, isOtherImage }) => isOtherImage || !read.some((one) => one.setting === setting))]
}
