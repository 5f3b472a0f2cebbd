/** Decides which of an application's services a deletion waits for. Times are in ms. */
import { stateOfAll } from '../rollout/index.ts'
import type { Rollout, RolloutHistory, RolloutState, ServiceHistory, ServiceRollout } from '../rollout/types.ts'
import type { HoldOverride } from '../../../model/swarm/stored.ts'
import { notAppliedText, overrideText, volumeWait, type Progress } from './ordering.ts'
import type { Unit } from '../../../model/swarm/unit.ts'

export interface RolloutWait extends Pick<Unit, 'stoppedBy' | 'waitsFor' | 'settling'> {
  /** What only its volumes and adopted secrets wait for. */
  volumesWaitFor: string | null
}
export const noWait: RolloutWait = { stoppedBy: null, waitsFor: null, settling: null, volumesWaitFor: null }

interface Dependent {
  application: string
  progress: Progress
  rollout: Rollout
  history: RolloutHistory
}

interface Deletion extends Pick<Unit, 'droppedAt' | 'hasAnonymousVolumes'> {
  overrides: readonly HoldOverride[]
  /** Since when its services are stopped and their neighbours compared; null before that. */
  comparedSince: number | null
  /** When its services were deleted; null or missing before that. */
  servicesGoneAt?: number | null
  /** The commit is refused only because of its stopped services, so they do not wait for the apply. */
  blocksApply?: boolean
  graceMs: number
  now: number
}

const isFailing = (state: RolloutState): boolean => state === 'failed' || state === 'progressing'

/** The services that an override given now covers. */
export const servicesToOverride = (
  services: readonly ServiceRollout[],
  broken: readonly string[],
): NonNullable<HoldOverride['services']> => {
  const named = (matches: (one: ServiceRollout) => boolean): string[] => services.filter(matches).map((one) => one.service)
  const failing = [...new Set([...named(({ state }) => isFailing(state)), ...broken])]
  const awaited = named(({ state, blocksVolumes }) => state === 'settling' || blocksVolumes === true)
  return { failing, awaited: awaited.filter((name) => !failing.includes(name)) }
}

const covers = ({ services }: HoldOverride, { service, state }: ServiceRollout): boolean =>
  services === undefined || services.failing.includes(service) || (!isFailing(state) && services.awaited.includes(service))

/** A commit that only needs time uses the quarantine for that, so a routine prune takes no longer. */
export const rolloutWait = ({ application, progress, rollout, history }: Dependent, deletion: Deletion): RolloutWait => {
  if (deletion.blocksApply && rollout.state !== 'unknown') {
    const services = rollout.services.filter((one) => one.state !== 'pending')
    const deployed = { ...rollout, ...stateOfAll(services), services }
    const wait = rolloutWait({ application, progress: 'applied', rollout: deployed, history }, { ...deletion, blocksApply: false })
    return { ...wait, volumesWaitFor: notAppliedText(application) }
  }
  const { overrides, droppedAt = -Infinity, hasAnonymousVolumes, comparedSince } = deletion
  // The history of a deleted service has its name as the key, and does not count.
  const historyOf = ({ service }: ServiceRollout): ServiceHistory | undefined =>
    Object.entries(history.services).find(([key, one]) => key !== service && one.lineage?.name === service)?.[1]
  const counted = rollout.services.filter((one) => !overrides.some((override) => covers(override, one)))
  const downBefore = counted.filter((one) => one.state !== 'worked' && (historyOf(one)?.downAt ?? Infinity) < droppedAt)
  const awaited = hasAnonymousVolumes ? counted : counted.filter((one) => !downBefore.includes(one))
  const downText = `data is not deleted while a service is down (${stateOfAll(downBefore).why}); ${overrideText(application)}`
  // A service that came after the dropped ones were deleted cannot be their migration.
  const earlier = counted.filter(({ service }) => (history.arrivals?.[service]?.at ?? 0) <= (deletion.servicesGoneAt ?? Infinity))
  const wait = { ...noWait, volumesWaitFor: downBefore.length > 0 ? downText : volumeWait(application, earlier) }

  const { state, why, steadyAt } = rollout.state === 'unknown' || rollout.state === 'pending' ? rollout : stateOfAll(awaited)
  // A failure that does not count may hide a release that is not applied.
  if (state === 'worked')
    return rollout.state === 'failed' && progress === 'pending' ? { ...wait, waitsFor: notAppliedText(application) } : wait
  const cause = `the commit of ${application} has not worked yet (${why})`
  if (state === 'settling' && steadyAt !== null) {
    // Deploys that work must not postpone the prune for ever.
    const since = Math.max(history.appliedAt?.[droppedAt] ?? Infinity, ...awaited.map((one) => historyOf(one)?.failedAt ?? 0))
    const latest = hasAnonymousVolumes ? Infinity : since + 2 * deletion.graceMs
    return deletion.now >= latest ? wait : { ...wait, settling: { until: Math.min(steadyAt, latest), why: cause } }
  }
  const waitsFor = progress === 'pending' ? `${notAppliedText(application)} (${why})` : `${cause}; ${overrideText(application)}`
  // The comparison decides about unchanged services. Cancelling at their first failure would hide an outage, and then repeat it.
  const cancels = (one: ServiceRollout): boolean => {
    const lineage = historyOf(one)?.lineage
    return one.state === 'failed' && (comparedSince === null || lineage === undefined || (lineage.changedAt ?? 0) >= comparedSince)
  }
  return { ...wait, waitsFor, stoppedBy: awaited.some(cancels) ? waitsFor : null }
}
