/** Reads one lease, with the help of local claims. */
import { ApiError } from '../../client/errors.ts'
import { type Client, patiently } from '../../client/index.ts'
import { hasEnded, leasePath } from '../../client/leases.ts'
import { directAddress, isDirectClaim } from '../../model/direct/claim-file.ts'
import type { AccessAnswer, LeaseView } from '../../model/wire/index.ts'
import { isLeaseId } from '../../model/ids.ts'
import type { ClaimStore } from '../../store/claims.ts'

export { leasePath, pollLease } from '../../client/leases.ts'
export { hasFailed, removalIsFinal, waitForRemoval } from '../../client/removal.ts'

const slugAdvice = '("leasehold list --all" shows the ids)'

/**
 * By id or slug. The API resolves the slug of a lease that is live or being deleted, and a local claim may know the id of another. An id is
 * never looked up as a slug.
 */
export const getLease = async (client: Client, identifier: string, claims?: ClaimStore, signal?: AbortSignal): Promise<LeaseView> => {
  const options = { ...patiently, signal }
  try {
    return (await client.get<{ lease: LeaseView }>(leasePath(identifier), options)).lease
  } catch (error) {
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
    if (claim === undefined || more.length > 0) throw unknown
    const { lease } = await client.get<{ lease: LeaseView }>(leasePath(claim.leaseID), options).catch((second: unknown) => {
      throw second instanceof ApiError && second.status === 404 && here.length === 0 ? unknown : second
    })
    if (lease.slug !== identifier) throw unknown
    return lease
  }
}

/** Whether the box no longer exists or is being deleted. */
export const isGone = (lease: LeaseView): boolean =>
  (hasEnded(lease) || lease.cleanup.state !== 'none') && lease.releaseDeletesServer !== false && lease.cleanup.state !== 'held'

/**
 * Has the provider check the box without renewing the lease. An older coordinator or a read-only token leaves the stored state.
 * @returns also whether the lease's `accessWarning` is the provider's answer, and not a failure to ask it
 */
export const askProvider = async (client: Client, given: LeaseView): Promise<{ lease: LeaseView; answered: boolean }> => {
  try {
    const { refresh } = await client.get<AccessAnswer>(`${leasePath(given.id)}/access`, { query: { refresh: 'true' } })
    const lease = await getLease(client, given.id)
    // Older coordinators send no code.
    return { lease, answered: refresh === undefined ? !lease.accessWarning?.startsWith('failed to refresh') : refresh === 'answered' }
  } catch {
    return { lease: given, answered: false }
  }
}

export const checkAccess = async (client: Client, lease: LeaseView): Promise<LeaseView> => (await askProvider(client, lease)).lease
