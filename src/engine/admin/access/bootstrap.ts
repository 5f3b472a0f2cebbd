/** Creates the defaults at the first start: the project `default`, the backend `local` and one admin token. */
import { LeaseholdError } from '../../../model/errors.ts'
import { forUpdate } from '../../../store/bulk.ts'
import { insertBackend } from '../../../store/backends.ts'
import { appendEvents } from '../../../store/events.ts'
import { insertProject } from '../../../store/projects.ts'
import type { Tx } from '../../../store/store.ts'
import type { EngineContext } from '../../context.ts'
import { event, systemActor } from '../../record.ts'
import { makeToken, tokenPrefix } from './tokens.ts'

export const defaultProject = 'default'
const localBackend = 'local'

/**
 * True if no token exists. Call this first, save the secret to its file, then pass it to `firstStart`, so that a crash in between loses
 * nothing.
 */
export const needsAdminToken = async (context: EngineContext): Promise<boolean> =>
  (await context.store.read((session) => session.db.selectFrom('tokens').select('id').limit(1).executeTakeFirst())) === undefined

/** Whether the project `default` starts with the `process` backend `local`. */
export type FirstProject = 'with-local' | 'empty'

/** Creates the project and its backend, once. */
export const ensureDefaults = async (tx: Tx, project: FirstProject = 'with-local'): Promise<void> => {
  const fresh = await insertProject(tx, defaultProject)
  await forUpdate(tx, tx.db.selectFrom('projects').select('name').where('name', '=', defaultProject)).execute()
  if (!fresh) return
  const about = { project: defaultProject, actor: systemActor }
  const projectTarget = { type: 'project', id: defaultProject, name: defaultProject }
  await appendEvents(tx, [event(tx, 'project.created', {}, { ...about, targets: [projectTarget] })])
  if (project === 'empty') return
  await insertBackend(tx, { project: defaultProject, name: localBackend, provider: 'process', config: '{}', scope: null, is_default: 1 })
  const backendTarget = { type: 'backend', id: `${defaultProject}/${localBackend}`, name: localBackend }
  await appendEvents(tx, [event(tx, 'backend.created', { provider: 'process', scope: null }, { ...about, targets: [backendTarget] })])
}

/**
 * Idempotent, also when several replicas start at once: they wait for the lock on the project's row.
 * @param given the admin token (`lhx_…`), already saved in its file; by default one is generated
 * @returns the admin token if this call stored it, else null
 */
export const firstStart = async (
  context: EngineContext,
  given?: string,
  project?: FirstProject,
): Promise<{ adminToken: string | null }> => {
  if (given !== undefined && !(given.startsWith(tokenPrefix) && given.length >= tokenPrefix.length + 43))
    throw new LeaseholdError('bad_request', `the admin token is invalid: expected ${tokenPrefix} followed by at least 43 characters`)
  return context.store.write(async (tx) => {
    await ensureDefaults(tx, project)
    const anyToken = await tx.db.selectFrom('tokens').select('id').limit(1).executeTakeFirst()
    if (anyToken) return { adminToken: null }
    const { secret } = await makeToken(tx, systemActor, { name: 'admin', role: 'admin', project: null }, given)
    return { adminToken: secret }
  })
}
