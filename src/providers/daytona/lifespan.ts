/** An organization's maximum lifespan can shorten a new sandbox's TTL. Its lease then fails before any work is in it. */
import type { CreateRequest, OperationOutcome } from '../contract.ts'
import type { DaytonaConfig } from './config.ts'
import type { Described } from './resources.ts'

const prefix = 'lifespan:'

/**
 * A direct sandbox is checked whenever its TTL moves, and a pool's has no lease yet.
 * @returns the operation that fails the boot, if the sandbox would be destroyed before its backstop
 */
export const lifespanOperation = (config: DaytonaConfig, request: CreateRequest, sandbox: Described): string | undefined => {
  if (request.direct || request.leaseId === null) return undefined
  const minutes = Math.round((Date.parse(sandbox.autoDestroyAt ?? '') - Date.parse(sandbox.createdAt ?? '')) / 60_000)
  const longestTtlMinutes = Math.floor(minutes - config.backstopSeconds / 60)
  return minutes * 60 < request.maximumLifetimeSeconds ? `${prefix}${longestTtlMinutes}` : undefined
}

/** Null for any other operation. */
export const lifespanFailure = (operation: string): OperationOutcome | null => {
  if (!operation.startsWith(prefix)) return null
  const ttl = `${operation.slice(prefix.length)}m`
  const why = `the organization's maximum lifespan is shorter than the lease's TTL and backstop. Use --ttl ${ttl} or less`
  return { kind: 'failed', why, retry: 'never' }
}
