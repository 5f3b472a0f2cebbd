/** Finds leases whose box is retained or still being deleted. The API cannot filter leases for that, but it can filter their instances. */
import type { InstanceView, LeaseView } from '../../model/wire/index.ts'
import type { Client } from '../support/http.ts'
import { getLease } from '../../box/lease/get.ts'

/** The API's largest page. */
const mostInstances = 500

/** Up to `most` leases that match the filter of `list` and are not among `known`. */
export const leasesWithBoxes = async (
  client: Client,
  { provider, ...filter }: Record<string, string | number | undefined>,
  { known, most, now }: { known: readonly LeaseView[]; most: number; now: number },
): Promise<LeaseView[]> => {
  if (most <= 0) return []
  const read = async (state: string): Promise<InstanceView[]> =>
    (await client.get<{ instances: InstanceView[] }>('/v1/instances', { query: { ...filter, state, limit: mostInstances } })).instances
  const instances = (await Promise.all(['busy', 'terminating'].map(read))).flat()
  const knownIDs = new Set(known.map(({ id }) => id))
  const ids = instances
    .filter((instance) => provider === undefined || instance.provider === provider)
    .flatMap(({ leaseID }) => (leaseID === null || knownIDs.has(leaseID) ? [] : [leaseID]))
  const leases = await Promise.all(ids.slice(0, most).map((id) => getLease(client, id)))
  // A fleet's instance is older than its lease.
  const age = filter['olderThanSeconds']
  return leases.filter(({ createdAt }) => age === undefined || Date.parse(createdAt) <= now - Number(age) * 1000)
}
