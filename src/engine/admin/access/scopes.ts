/** Maps accounts to projects. Several projects can share a scope, and freezing it affects all of them. */
import { LeaseholdError } from '../../../model/errors.ts'
import type { ScopeId } from '../../../model/ids.ts'
import { findScope } from '../../../store/scopes.ts'
import type { Session } from '../../../store/store.ts'
import type { Actor } from '../../actor.ts'

/** Includes draining backends, whose resources are still being deleted. */
const projectsOfScope = async (session: Session, scope: string): Promise<string[]> =>
  (
    await session.db
      .selectFrom('backends')
      .select('project')
      .distinct()
      .where('scope', '=', scope as ScopeId)
      .execute()
  ).map((row) => row.project)

/** The scopes of a project's backends. */
export const scopesOfProject = async (session: Session, project: string): Promise<Set<string>> =>
  new Set(
    (await session.db.selectFrom('backends').select('scope').where('project', '=', project).where('scope', 'is not', null).execute()).map(
      (row) => row.scope as string,
    ),
  )

/**
 * An operator of one project may block a scope only if no other project uses it.
 * @throws LeaseholdError not_found for an unused or invisible scope; forbidden for a shared one
 */
export const requireScope = async (session: Session, actor: Actor, scope: string): Promise<void> => {
  const users = await projectsOfScope(session, scope)
  const known = actor.project === null ? users.length > 0 || (await findScope(session, scope)) !== undefined : users.includes(actor.project)
  if (!known)
    throw new LeaseholdError('not_found', `scope "${scope}" was not found, or this token cannot read it; see "leasehold backend list"`)
  if (actor.project !== null && users.length > 1)
    throw new LeaseholdError(
      'forbidden',
      `scope "${scope}" is shared with other projects: freezing or unfreezing it needs an operator token for all projects`,
    )
}
