/**
 * Reports a backend whose credentials lead to a different account than the one its boxes are in. Every caller that reads the account
 * reports this, in every sweep mode: without sweeps, a removal, a create or a read is the first to notice.
 */
import { counted } from '../../lib/counted.ts'
import { errorText } from '../../lib/redact.ts'
import { moveBackendCommand, otherAccount, removeBackendCommand } from '../../model/account.ts'
import type { ScopeOutcome, Config } from '../../providers/contract.ts'
import type { Session, Tx } from '../../store/store.ts'
import { findBackend, type BackendRow } from '../../store/backends.ts'
import { openAmong } from '../../store/findings.ts'
import { throttled, WaitsForBudget } from '../budget/deferral.ts'
import { reportFinding, resolveAbout } from '../record.ts'
import { type EngineContext, isSkipped } from '../context.ts'
import { type UntimedProvider, timingOf } from './timing.ts'
import { callProvider, unknownOutcome } from './call.ts'

export interface BackendKey {
  project: string
  backend: string
}

export interface OpenRef {
  ref: string
  scope: string
  name: string
}

/** Includes creates that got no response: any resource they made is in that account. */
const openRefsElsewhere = ({ db }: Session, { project, backend }: BackendKey, reached: string): Promise<OpenRef[]> =>
  db
    .selectFrom('instances')
    .innerJoin('attempts', 'attempts.instance_id', 'instances.id')
    .select(['instances.ref', 'attempts.scope', 'instances.name'])
    .distinct()
    .where('instances.project', '=', project)
    .where('instances.backend', '=', backend)
    .where('instances.state', '<>', 'terminated')
    .where('attempts.outcome', '<>', 'absent')
    .where('attempts.scope', '<>', reached as never)
    .orderBy('instances.ref')
    .limit(1000)
    .execute()

const targetOf = ({ project, backend }: BackendKey) => ({ type: 'backend', id: `${project}/${backend}`, name: backend })

const exitCommand = (backend: BackendRow | undefined, reached: string): string => {
  if (!backend || backend.scope === reached) return 'leasehold admin removals list --stuck'
  return backend.deleted_at === null ? moveBackendCommand(backend) : removeBackendCommand(backend)
}

/** Opens or resolves the finding. It resolves only when the backend's own account is reached and no ref is open in another. */
export const recordAccount = async (tx: Tx, of: BackendKey, reached: string): Promise<void> => {
  const backend = await findBackend(tx, of.project, of.backend)
  const scope = backend?.scope ?? null
  const openRefs = await openRefsElsewhere(tx, of, reached)
  const target = targetOf(of)
  if (openRefs.length === 0 && (scope === null || scope === reached)) return resolveAbout(tx, 'backend', [target.id], 'scope-stranded')
  const accounts = [...new Set(openRefs.length === 0 && scope !== null ? [scope] : openRefs.map((one) => one.scope))]
  const open = openRefs.length === 0 ? '' : `, where ${counted(openRefs.length, 'box is', 'boxes are')} no longer checked or deleted`
  const command = exitCommand(backend, reached)
  await reportFinding(tx, {
    code: 'scope-stranded',
    project: of.project,
    scope: accounts[0] ?? null,
    target,
    message: `the credentials of backend ${of.backend} now point to ${reached} instead of ${accounts.join(', ')}${open}. Restore access to that account. Only if it is gone for good, run "${command}"`,
    evidence: { reached, openRefs, command },
    // Only a change of account counts as a change of the finding, not refs that end meanwhile.
    fingerprint: JSON.stringify({ reached, accounts }),
  })
}

const isReported = async (session: Session, of: BackendKey): Promise<boolean> =>
  (await openAmong(session, [{ code: 'scope-stranded', targetType: 'backend', targetId: targetOf(of).id }])).length > 0

/** Reevaluates the finding if one is open. */
export const resolveStranded = async (tx: Tx, of: BackendKey, reached: string): Promise<void> => {
  if (await isReported(tx, of)) await recordAccount(tx, of, reached)
}

/** Skips the write in the usual case, where the account is unchanged and no finding is open. */
export const reportAccount = async (
  { store }: Pick<EngineContext, 'store'>,
  of: BackendKey,
  reached: string,
  scope: string,
): Promise<void> => {
  if (reached === scope && !(await store.read((session) => isReported(session, of)))) return
  await store.write((tx) => recordAccount(tx, of, reached))
}

export const scopeOf = (
  provider: UntimedProvider,
  config: Record<string, unknown>,
  options: { isNewBackend?: true; isFresh?: true } = {},
): Promise<ScopeOutcome> =>
  callProvider(
    timingOf(provider, config),
    `reading the account through ${provider.name}`,
    { ifThrottled: 'fail', failed: unreadScope },
    (call) => provider.scope(config, { ...options, ...call }),
  )

const unreadScope = (why: string, error: unknown): ScopeOutcome => ({
  ...unknownOutcome(why),
  ...(error instanceof WaitsForBudget && { rate: throttled }),
})

/** An `unreadable` account may only have an outage. */
export interface LostAccount {
  cause: 'replaced' | 'unreadable'
  why: string
}

/** Null if the backend reaches this account now, if only the rate limit prevents the read, or if another replica serves the backend. */
export const findLostAccount = async (context: EngineContext, of: BackendKey, scope: string): Promise<LostAccount | null> => {
  const backend = await context.store.read((session) => findBackend(session, of.project, of.backend))
  if (!backend) return { cause: 'replaced', why: `backend ${of.backend} no longer exists` }
  const provider = context.providers.get(backend.provider)
  if (!provider || isSkipped(context, of)) return null
  const answer = await scopeOf(provider, JSON.parse(backend.config) as Config, { isFresh: true })
  if (answer.kind === 'known') return answer.scope === scope ? null : { cause: 'replaced', why: otherAccount(answer.scope, scope) }
  return answer.rate?.throttled ? null : { cause: 'unreadable', why: `could not read the account: ${errorText(answer.error)}` }
}

export const whyOutOfReach = async (context: EngineContext, of: BackendKey, scope: string): Promise<string | null> =>
  (await findLostAccount(context, of, scope))?.why ?? null
