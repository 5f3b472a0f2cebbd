/** Lets a lease outlive the token that created it, such as a CI job's OIDC token. */
import type { AccessAnswer, LeaseAnswer } from '../model/wire/index.ts'
import { ApiError, TokenUnavailable } from './errors.ts'
import type { Answer, CallOptions, Client, Method } from './index.ts'

/** After many failed sign-ins from one address, the coordinator returns 429 in place of 401. */
export const isTokenFailure = (error: unknown): boolean =>
  error instanceof TokenUnavailable || (error instanceof ApiError && [401, 403, 429].includes(error.status))

/** The routes that accept a lease token. */
const leaseRoute = /^\/v1\/leases\/([^/]+)(?:\/(access|heartbeat|release|runs))?$/

/**
 * Remembers the lease tokens in responses, and uses them for requests about those leases. A request that writes an event tries the
 * caller's token first, so that the event names the caller. Other requests try it second, after the lease token.
 * @param tokens lease tokens by lease id
 */
export const withLeaseTokens = (client: Client, tokens = new Map<string, string>()): Client => {
  const send = async <T>(method: Method, path: string, options: CallOptions): Promise<Answer<T>> => {
    const [, id = '', action] = leaseRoute.exec(path) ?? []
    const token = method === 'PUT' ? undefined : tokens.get(id)
    if (token === undefined) return await client.call<T>(method, path, options)
    const [first, second] = action === 'release' || action === 'runs' ? [options, { ...options, token }] : [{ ...options, token }, options]
    try {
      return await client.call<T>(method, path, { ...first, isFinal: isTokenFailure })
    } catch (error) {
      if (!isTokenFailure(error)) throw error
      return await client.call<T>(method, path, second)
    }
  }
  const call = async <T>(method: Method, path: string, options: CallOptions = {}): Promise<Answer<T>> => {
    const answer = await send<T>(method, path, options)
    const { lease, leaseToken, holder } = answer.body as Partial<LeaseAnswer & AccessAnswer>
    if (lease && leaseToken) tokens.set(lease.id, leaseToken)
    if (holder?.leaseToken) tokens.set(holder.leaseID, holder.leaseToken)
    return answer
  }
  return { url: client.url, call, get: async <T>(path: string, options?: CallOptions) => (await call<T>('GET', path, options)).body }
}
