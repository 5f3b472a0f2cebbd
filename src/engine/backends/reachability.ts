/**
 * Checks which account this process's credentials reach. Rows of another account, such as a box on another machine, are left to replicas
 * that reach it, because a not-found in one account proves nothing about another.
 */
import { steadyNow } from '../../lib/clock.ts'
import { errorText } from '../../lib/redact.ts'
import { otherAccount } from '../../model/account.ts'
import { reportAccount, type BackendKey } from './account.ts'
import type { EngineContext } from '../context.ts'
import type { CallContext, Provider, ScopeOutcome } from '../../providers/contract.ts'
import { callProvider, unknownOutcome } from './call.ts'

const rememberMs = 60_000
/** The retry delay for an unreachable row, and how long a mismatched account is cached. */
export const outOfReachMs = 5_000

export interface Unreached {
  why: string
  /** The account that was reached instead; null: the account could not be read. */
  reached: string | null
  /** Of an account that could not be read, if the provider says so. */
  cause?: 'throttled' | 'credentials' | undefined
  /** The provider's failure code, if the account does not exist. */
  missing?: string | undefined
  /** The provider's advice about the account that was reached instead. */
  advice?: string | undefined
}
export interface BackendAccess extends BackendKey {
  provider: Provider
  config: Record<string, unknown>
  /** The backend's row is gone, so no finding is reported for it. */
  backendMissing?: boolean
}
/**
 * @param as `now`: bypass the cache, for a decision that would be wrong in another account. `fresh`: the provider's cache too
 * @returns null when the scope is reached
 */
export type Reach = (
  access: BackendAccess,
  scope: string,
  signal: AbortSignal,
  as?: 'remembered' | 'now' | 'fresh',
) => Promise<Unreached | null>

type Reached = ScopeOutcome & { kind: 'known' }

const elsewhere = ({ scope: reached, advice }: Reached, scope: string): Unreached | null =>
  reached === scope ? null : { why: otherAccount(reached, scope) + (advice ? `: ${advice}` : ''), reached, advice }

export const unreadCause = ({ rate, isUnauthenticated }: ScopeOutcome & { kind: 'unknown' }): Unreached['cause'] => {
  if (rate?.throttled) return 'throttled'
  return isUnauthenticated ? 'credentials' : undefined
}

export const createReach = (
  context: Pick<EngineContext, 'store' | 'log'>,
  contextOf = (signal: AbortSignal): CallContext => ({ signal }),
): Reach => {
  const known = new Map<string, Reached & { until: number }>()
  const reported = new Map<string, { scope: string; until: number }>()
  /** Reports once a minute, and whenever the account changes. */
  const report = async ({ project, backend }: BackendKey, reached: string, scope: string): Promise<void> => {
    const key = `${project}/${backend} ${scope}`
    const before = reported.get(key)
    const now = steadyNow()
    if (before?.scope === reached && before.until > now) return
    reported.set(key, { scope: reached, until: now + rememberMs })
    try {
      await reportAccount(context, { project, backend }, reached, scope)
    } catch (error) {
      reported.delete(key)
      context.log.warn({ backend: `${project}/${backend}`, error: errorText(error) }, 'could not report the account of a backend')
    }
  }
  return async (access, scope, signal, as = 'remembered') => {
    const { provider, config } = access
    const key = `${provider.name} ${scope} ${JSON.stringify(config)}`
    const remembered = known.get(key)
    if (as === 'remembered' && remembered && remembered.until > steadyNow()) {
      if (access.backendMissing !== true) await report(access, remembered.scope, scope)
      return elsewhere(remembered, scope)
    }
    const answer: ScopeOutcome = await callProvider(
      provider,
      `reading the account of ${provider.name}`,
      { signal, ifThrottled: 'defer', failed: unknownOutcome },
      (call) => provider.scope(config, { ...contextOf(call.signal), ...(as === 'fresh' && { isFresh: true }) }),
    )
    if (answer.kind === 'unknown')
      return {
        why: `could not read the account: ${answer.error}`,
        reached: null,
        cause: unreadCause(answer),
        ...(answer.missing ? { missing: answer.missing } : {}),
      }
    // Cache a mismatch only briefly, so that restored credentials are noticed soon.
    known.set(key, { ...answer, until: steadyNow() + (answer.scope === scope ? rememberMs : outOfReachMs) })
    if (access.backendMissing !== true) await report(access, answer.scope, scope)
    return elsewhere(answer, scope)
  }
}
