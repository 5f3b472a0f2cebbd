/** What the lookups of list prices share. */
import type { ListPrice } from '../contract.ts'
import { connectionProblem, outboundFetch } from './outbound.ts'

/** Null unless all candidates agree: choosing among different prices would be a guess. */
export const onlyPrice = (candidates: readonly (string | number | undefined)[], currency: string): ListPrice | null => {
  const [perHour, ...others] = new Set(candidates.map(Number))
  return perHour !== undefined && perHour > 0 && others.length === 0 ? { perHour, currency } : null
}

export const fetchPrices = async <T>(url: URL, options: RequestInit): Promise<T> => {
  const response = await outboundFetch(url, options).catch((error: unknown) => {
    throw new Error(`the price request got no answer from ${url.host}: ${connectionProblem(error)}`)
  })
  if (response.ok) return (await response.json()) as T
  throw new Error(`${url.host} answered the price request with HTTP ${response.status}`)
}
