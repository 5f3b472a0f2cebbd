/** Tracks when each service was first declared, so that a prune does not wait for services that came after it. */
import { nameIn } from '../diff/observed.ts'
import type { JsonMap } from '../../../lib/yaml/document.ts'
import { roleOf } from '../role.ts'
import type { Arrival, RolloutHistory, RolloutInput, ServiceRollout } from './types.ts'

const isUnfinished = ({ role, state, blocksVolumes }: ServiceRollout): boolean =>
  blocksVolumes === true || (role === 'task' && state !== 'worked')

/**
 * A new service that is not a server replaces an unfinished migration, and inherits its time, if the same commit dropped that migration or an earlier one dropped
 * it from the same release.
 */
export const nextArrivals = (services: readonly ServiceRollout[], input: RolloutInput): RolloutHistory['arrivals'] => {
  const { history, releases, now } = input
  const { arrivals } = history
  const live = new Set(input.services.ok ? input.services.list.map(({ Spec }) => nameIn(Spec)) : [])
  const before = new Map(Object.entries(arrivals ?? {}))
  const declared = new Set(services.map((one) => one.service))
  const dropped = [...before].filter(([name, one]) => one.isUnfinished && !declared.has(name))
  // One preview does not continue the work of another.
  const isHandedOn = ({ release, isDropped }: Arrival): boolean =>
    !isDropped && (releases.some((one) => one.release === release) || !history.disposable?.includes(release))
  const replaced = new Set<string>()
  const arrivalOf = ({ release, service }: ServiceRollout): Arrival => {
    // A service that is already deployed was declared before, as when a commit that dropped it is reverted.
    if (arrivals === undefined || live.has(service)) return { release, at: 0, isUnfinished: false }
    const spec = releases.flatMap((one) => one.services).find(({ Name }) => Name === service) as unknown as JsonMap
    const predecessors = roleOf(spec) === 'server' ? [] : dropped.filter(([, one]) => one.release === release || isHandedOn(one))
    for (const [name, one] of predecessors) if (one.release === release) replaced.add(name)
    return { release, at: Math.min(now, ...predecessors.map(([, one]) => one.at)), isUnfinished: predecessors.length > 0 }
  }
  const current = services.map((one): [string, Arrival] => {
    const { at, isUnfinished: wasUnfinished } = before.get(one.service) ?? arrivalOf(one)
    return [one.service, { release: one.release, at, isUnfinished: one.state === 'pending' ? wasUnfinished : isUnfinished(one) }]
  })
  const awaited = dropped.filter(([name, one]) => !replaced.has(name) && releases.some(({ release }) => release === one.release))
  return Object.fromEntries([...awaited.map(([name, one]): [string, Arrival] => [name, { ...one, isDropped: true }]), ...current])
}
