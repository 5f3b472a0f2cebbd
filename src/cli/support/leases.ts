/** Reading one lease, and waiting for the proof of its removal. Reads only: none of this moves a clock. */
import { setTimeout as sleep } from 'node:timers/promises'
import { directAddress, isDirectClaim } from '../../model/direct/claim-file.ts'
import type { InstanceView, LeaseView } from '../../model/wire/index.ts'
import { isLeaseId } from '../../model/ids.ts'
import type { ClaimStore } from '../../store/claims.ts'
import { ApiError, isTransient, patiently, segment, type Client } from './http.ts'
import { hasEnded } from './lease-text.ts'

export const leasePath = (identifier: string): string => `/v1/leases/${segment(identifier)}`

const slugAdvice = '(slugs only match live leases; for ended ones, use "leasehold list --all" or "leasehold explain")'

/**
 * By id or slug. The API resolves a slug only while its lease lives; for one that has ended the local claim may still know the
 * id. An id is never looked for as a slug (leases R116).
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

/** One read of a polling loop. After a transient failure it returns the lease unchanged, so the wait continues over a restart. */
export const pollLease = async (client: Client, lease: LeaseView, signal?: AbortSignal): Promise<LeaseView> => {
  try {
    return (await client.get<{ lease: LeaseView }>(leasePath(lease.id), { deadlineMs: patiently.deadlineMs, signal })).lease
  } catch (error) {
    if (!isTransient(error)) throw error
    return lease
  }
}

/**
 * Is nothing of this lease left? True only with proof: the removal says `gone`, its box went back to its fleet with nothing of it left inside, or none was ordered and the instance is
 * terminated, which means that its absence was proved. A read that fails proves nothing.
 */
export const removalIsFinal = async (client: Client, lease: LeaseView): Promise<boolean> => {
  if (!hasEnded(lease)) return false
  if (lease.cleanup.state === 'gone' || lease.cleanup.state === 'returned') return true
  if (lease.cleanup.state !== 'none' || lease.provisioningResourceMayExist) return false
  try {
    const { instance } = await client.get<{ instance: InstanceView }>(`/v1/instances/${segment(lease.instanceID)}`)
    return instance.state === 'terminated'
  } catch {
    return false
  }
}

/** Has the provider check the box without renewing the lease. An older coordinator or a read-only token leaves the stored state. */
export const checkAccess = (client: Client, lease: LeaseView): Promise<LeaseView> =>
  client
    .get(`${leasePath(lease.id)}/access`, { query: { refresh: 'true' } })
    .then(() => getLease(client, lease.id))
    .catch(() => lease)

export interface RemovalWait {
  lease: LeaseView
  final: boolean
  /** A hold or a freeze stops the removal: waiting longer proves nothing. */
  held: boolean
  /** Nobody tries it any more: a person closed it, it waits for one, or it is another installation's. Waiting longer proves nothing either. */
  over: boolean
}

/** Who closes for `system` goes on with another removal. */
const isClosed = ({ cleanup }: LeaseView): boolean => cleanup.state === 'closed' && cleanup.closedBy !== 'system'

/** @param tries how often it had failed when it was asked for: that failure is not the answer to this order */
const waitsForPerson = ({ cleanup }: LeaseView, tries: number): boolean =>
  cleanup.state === 'failed' && cleanup.retryAt === null && cleanup.attempts > tries

/** Its last try failed, or its account is out of reach. */
export const hasFailed = ({ cleanup }: LeaseView): boolean => cleanup.state === 'failed' || (cleanup.stuck && cleanup.state !== 'verifying')

/** What held a removal back and was just lifted shows until the coordinator has looked at it again. */
const heldAfterMs = 1000

/** Polls until the removal is final, held, over or far `enough`, `limitMs` have passed, or the signal aborts. Tolerates a coordinator restart. */
export const waitForRemoval = async (
  client: Client,
  lease: LeaseView,
  limitMs: number,
  signal?: AbortSignal,
  enough?: (latest: LeaseView) => boolean,
): Promise<RemovalWait> => {
  const start = performance.now()
  const deadline = start + limitMs
  let latest = lease
  let tries = lease.cleanup.attempts
  for (let pauseMs = 50; ; pauseMs = Math.min(pauseMs * 1.5, 1000)) {
    if (await removalIsFinal(client, latest)) return { lease: latest, final: true, held: false, over: false }
    tries = Math.min(tries, latest.cleanup.attempts)
    if (isClosed(latest) || waitsForPerson(latest, tries)) return { lease: latest, final: false, held: false, over: true }
    const held = latest.cleanup.state === 'held'
    if (held && performance.now() - start >= heldAfterMs) return { lease: latest, final: false, held, over: false }
    // Without a coordinator the next try is the next command's.
    if (client.url === directAddress && hasFailed(latest)) return { lease: latest, final: false, held, over: false }
    const left = deadline - performance.now()
    if (left <= 0 || signal?.aborted || enough?.(latest)) return { lease: latest, final: false, held, over: false }
    await sleep(Math.min(pauseMs, left), undefined, signal ? { signal } : {}).catch(() => {})
    if (signal?.aborted) return { lease: latest, final: false, held, over: false }
    latest = await pollLease(client, latest, signal).catch((error: unknown) => {
      if (!signal?.aborted) throw error
      return latest
    })
  }
}
