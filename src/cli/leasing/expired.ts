import type { Session } from '../../leasing/session.ts'
import type { LeaseView } from '../../model/wire/index.ts'

/** The direct leases that have expired, and that the records count as active until a cleanup. */
export const expiredLeases = async ({ client, direct }: Session): Promise<LeaseView[]> => {
  if (!direct) return []
  const { leases } = await client.get<{ leases: LeaseView[] }>('/v1/leases', { query: { state: 'active', limit: 500 } })
  return leases.filter(({ status }) => status?.code === 'expired')
}
