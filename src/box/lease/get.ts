/** Reads one lease, with the help of local claims. */
import { ApiError } from '../../client/errors.ts'
import { type Client, patiently } from '../../client/index.ts'
import { hasEnded, leasePath } from '../../client/leases.ts'
import { directAddress, isDirectClaim } from '../../model/direct/claim-file.ts'
import type { AccessAnswer, LeaseView } from '../../model/wire/index.ts'
import { isLeaseId } from '../../model/ids.ts'
import type { ClaimStore } from '../../store/claims.ts'
import { BoxError } from '../errors.ts'

export { leasePath, pollLease } from '../../client/leases.ts'
export { removalIsFinal } from '../../client/removal.ts'

const slugAdvice = '("leasehold list --all" shows the ids)'

/**
 * After a 404, a local claim may stand for an ended lease, but only for the one that the coordinator says the slug means.
 * @throws `error`, or a clearer one, if none does
 */
export const claimedLease = async (
  error: unknown,
  client: Client,
  identifier: string,
  claims?: ClaimStore,
  signal?: AbortSignal,
): Promise<LeaseView> => {
  if (!(error instanceof ApiError) || error.status !== 404 || client.url === directAddress) throw error
  const known = claims?.list().claims.filter((claim) => claim.slug === identifier || claim.leaseID === identifier) ?? []
  if (known.length > 0 && known.every(isDirectClaim))
    throw new ApiError(404, {
      ...error.answer,
      message: `"${identifier}" is a direct lease, unknown to the coordinator: add --direct`,
    })
  if (isLeaseId(identifier)) throw error
  const unknown = new ApiError(404, { ...error.answer, message: `${error.answer.message} ${slugAdvice}` })
  const here = known.filter((claim) => claim.coordinator === client.url)
  // Another address may be another replica of the same database.
  const [claim, ...more] = here.length > 0 ? here : known.filter((one) => !isDirectClaim(one))
  if (claim === undefined || more.length > 0 || claim.leaseID !== error.answer['newestLeaseID']) throw unknown
  const { lease } = await client.get<{ lease: LeaseView }>(leasePath(claim.leaseID), { ...patiently, signal }).catch((second: unknown) => {
    throw second instanceof ApiError && second.status === 404 && here.length === 0 ? unknown : second
  })
  if (lease.slug !== identifier) throw unknown
  return lease
}

/** By id or slug. */
export const getLease = async (client: Client, identifier: string, claims?: ClaimStore, signal?: AbortSignal): Promise<LeaseView> => {
  try {
    return (await client.get<{ lease: LeaseView }>(leasePath(identifier), { ...patiently, signal })).lease
  } catch (error) {
    return claimedLease(error, client, identifier, claims, signal)
  }
}

/** The lease that a release of this name ends. Release it by its id, so that a retry cannot reach another. */
export const getLeaseToStop = async (
  client: Client,
  identifier: string,
  claims: ClaimStore,
  warn: (text: string) => void,
): Promise<LeaseView> => {
  if (isLeaseId(identifier)) return getLease(client, identifier, claims)
  try {
    const { lease, warnings = [] } = await client.get<{ lease: LeaseView; warnings?: string[] }>(leasePath(identifier), {
      ...patiently,
      query: { for: 'stop' },
    })
    for (const warning of warnings) warn(warning)
    return lease
  } catch (error) {
    return claimedLease(error, client, identifier, claims)
  }
}

/** Whether the box no longer exists or is being deleted. */
export const isGone = (lease: LeaseView): boolean =>
  (hasEnded(lease) || lease.cleanup.state !== 'none') && lease.releaseDeletesServer !== false && lease.cleanup.state !== 'held'

/**
 * Has the provider check the box without renewing the lease. A read-only token leaves the stored state.
 * @returns also whether the lease's `accessWarning` is the provider's answer, and not a failure to ask it
 */
export const askProvider = async (client: Client, given: LeaseView): Promise<{ lease: LeaseView; answered: boolean }> => {
  try {
    const { refresh } = await client.get<AccessAnswer>(`${leasePath(given.id)}/access`, { query: { refresh: 'true' } })
    const lease = await getLease(client, given.id)
    return { lease, answered: refresh === 'answered' }
  } catch {
    return { lease: given, answered: false }
  }
}

export const checkAccess = async (client: Client, lease: LeaseView): Promise<LeaseView> => (await askProvider(client, lease)).lease

/** A pool's box may have died since its last check. A provider that cannot be asked proves nothing. @throws BoxError box_dead */
export const requireLivePoolBox = async (client: Client, given: LeaseView): Promise<void> => {
  if (given.fleet === null) return
  const { lease, answered } = await askProvider(client, given)
  const warning = answered ? lease.accessWarning : null
  const why = isGone(lease) ? (lease.failureError ?? `the lease is ${lease.state}`) : warning
  if (why !== null)
    throw new BoxError(
      'box_dead',
      `the box of lease ${lease.id} from fleet ${lease.fleet} cannot be used: ${why}. Run "leasehold stop ${lease.id}" and create another lease`,
      { why },
    )
}
