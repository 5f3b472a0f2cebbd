/**
 * Which account a backend reaches, told where it is another one than that of its boxes (orphans R100, U16). Whoever asks for the account tells of it, in every
 * mode: where nothing is swept, a removal, a create or a look is the first to see it.
 */
import { withDeadline } from '../lib/deadline.ts'
import { errorText } from '../lib/redact.ts'
import type { Provider, ScopeOutcome } from '../providers/contract.ts'
import type { Session, Tx } from '../store/store.ts'
import { findBackend } from '../store/backends.ts'
import { openAmong } from '../store/findings.ts'
import { reportFinding, resolveAbout } from './record.ts'
import type { EngineContext } from './context.ts'

export interface BackendKey {
  project: string
  backend: string
}

export interface OpenRef {
  ref: string
  scope: string
  name: string
}

/** Also those whose create was never answered: what it may have made is in that account, and nowhere else. */
export const openRefsElsewhere = ({ db }: Session, { project, backend }: BackendKey, reached: string): Promise<OpenRef[]> =>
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

/** Opens the finding, or ends it: only the account of the backend, with nothing open in any other, ends it. */
export const recordAccount = async (tx: Tx, of: BackendKey, reached: string): Promise<void> => {
  const scope = (await findBackend(tx, of.project, of.backend))?.scope ?? null
  const openRefs = await openRefsElsewhere(tx, of, reached)
  const target = targetOf(of)
  if (openRefs.length === 0 && (scope === null || scope === reached)) return resolveAbout(tx, 'backend', [target.id], 'scope-stranded')
  const accounts = [...new Set(openRefs.length === 0 && scope !== null ? [scope] : openRefs.map((one) => one.scope))]
  await reportFinding(tx, {
    code: 'scope-stranded',
    project: of.project,
    scope: accounts[0] ?? null,
    target,
    message: `the credentials of backend ${of.backend} now point to ${reached}; ${openRefs.length} refs are still open in ${accounts.join(', ')}. Their resources are not checked or deleted until the credentials point to ${accounts.join(', ')} again`,
    evidence: { reached, openRefs },
    // What ends there meanwhile is no news: only another account is.
    fingerprint: JSON.stringify({ reached, accounts }),
  })
}

const isReported = async (session: Session, of: BackendKey): Promise<boolean> =>
  (await openAmong(session, [{ code: 'scope-stranded', targetType: 'backend', targetId: targetOf(of).id }])).length > 0

/** Where it was told of another account: is that over? */
export const resolveStranded = async (tx: Tx, of: BackendKey, reached: string): Promise<void> => {
  if (await isReported(tx, of)) await recordAccount(tx, of, reached)
}

/** Written only where there is something to say: most often it is the account that it was. */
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
  provider: Provider,
  config: Record<string, unknown>,
  options: { isNewBackend?: true } = {},
): Promise<ScopeOutcome> =>
  withDeadline(
    `reading the account through ${provider.name}`,
    provider.callDeadlineSeconds * 1000,
    new AbortController().signal,
    (signal) => provider.scope(config, { ...options, signal }),
  ).catch((error: unknown) => ({ kind: 'unknown', error: errorText(error) }))
