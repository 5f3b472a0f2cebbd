/** What Leasehold asked for when it created a group, for the keep rule. */
import { requestedKeepLabels } from '../../model/keeping/explicit-label.ts'
import { requestedOf, type Requested } from '../../model/keeping/record.ts'
import type { Config, Provider } from '../../providers/contract.ts'
import { adoptedFrom, type AttemptRow } from '../../store/attempts.ts'
import { rowsIn } from '../../store/bulk.ts'
import { fleetId } from '../../store/fleets.ts'
import { instancesByIds } from '../../store/instances.ts'
import { leasesByIds } from '../../store/leases.ts'
import type { Session } from '../../store/store.ts'
import type { UntimedProvider } from '../backends/timing.ts'

type Labels = Record<string, string>

/** @param labels of the lease or fleet */
export const requestedFrom = (provider: UntimedProvider | undefined, config: Config, labels: Labels): Requested =>
  requestedOf({
    labels,
    config,
    hasFixedLabels: provider?.hasFixedLabels === true,
    cascadeKinds: provider?.topology?.(config).cascadeKinds ?? [],
  })

/** The backstops of older versions ignore labels, so a new attempt records that its own does not. */
export const requestToRecord = (provider: Provider, config: Config, labels: Labels): Requested => ({
  ...requestedFrom(provider, config, labels),
  ...(provider.backstopReadsLabels ? { obeysLabel: true } : {}),
})

/** Tells the guest how many of its keep labels are no sign. */
export const requestedCountLabel = (config: Config, labels: Labels): Labels => {
  const { length } = requestedFrom(undefined, config, labels).keepLabels
  return length === 0 ? {} : { [requestedKeepLabels]: String(length) }
}

/**
 * Older versions did not record an attempt's request, so it is taken from the lease or fleet. The labels of an adopted box are only a copy
 * of what it had then, so none of them counts as requested.
 * @returns the labels by attempt id
 */
export const labelsOfOlderAttempts = async (session: Session, attempts: readonly AttemptRow[]): Promise<Map<string, Labels>> => {
  const older = attempts.filter((attempt) => attempt.requested === null && adoptedFrom(attempt) === null)
  if (older.length === 0) return new Map()
  const instanceIds = older.map((attempt) => attempt.instance_id)
  const instances = await instancesByIds(session, instanceIds)
  const ownerIds = new Map(instances.map((row) => [row.id, row.fleet === null ? row.lease_id : fleetId(row.project, row.fleet)]))
  const ids = [...ownerIds.values()].filter((id) => id !== null)
  const owners = [...(await leasesByIds(session, ids)), ...(await rowsIn(session, 'fleets', 'id', ids))]
  const labels = new Map<string, string>(owners.map((row) => [row.id, row.labels]))
  return new Map(older.map((attempt) => [attempt.id, JSON.parse(labels.get(ownerIds.get(attempt.instance_id) ?? '') ?? '{}') as Labels]))
}
