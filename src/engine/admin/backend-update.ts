/** Changes a backend's settings. The account must stay the same, because every record of the backend refers to it. */
import { errorText } from '../../lib/redact.ts'
import { LeaseholdError } from '../../model/errors.ts'
import type { BackendView } from '../../model/wire/index.ts'
import type { Config } from '../../providers/contract.ts'
import { findBackend, listBackends, updateBackend as update, type BackendRow } from '../../store/backends.ts'
import { appendEvents } from '../../store/events.ts'
import { projectFor, requireAdmin, type Actor } from '../actor.ts'
import type { EngineContext } from '../context.ts'
import { refuseBackend } from '../known.ts'
import { ensureScope } from '../leases/backend.ts'
import { event } from '../record.ts'
import { backendTarget, backendView, providerNamed, scopeOf, storedConfig } from './backends.ts'

export interface BackendChange {
  /** Merged into the stored settings. Null restores a setting's default. */
  config?: Config
  isDefault?: boolean
}

/** @throws LeaseholdError forbidden, bad_request, backend_unavailable, in_use */
export const updateBackend = async (
  context: EngineContext,
  actor: Actor,
  name: string,
  change: BackendChange,
  named?: string,
): Promise<BackendView> => {
  requireAdmin(actor)
  const project = projectFor(actor, named)
  const all = await context.store.read((session) => listBackends(session, project))
  const before = all.find((row) => row.name === name) ?? refuseBackend(project, name, all)
  const refuse = (code: 'bad_request' | 'backend_unavailable' | 'in_use', why: string): never => {
    throw new LeaseholdError(code, `backend "${name}" was not updated: ${why}`)
  }
  if (change.isDefault === true && before.deleted_at !== null) refuse('bad_request', 'it is draining, so it cannot be the default')
  const provider = providerNamed(context, before.provider)
  const merged = Object.entries({ ...(JSON.parse(before.config) as Config), ...change.config }).filter(([, value]) => value !== null)
  const config = await storedConfig(provider, Object.fromEntries(merged))
  const [scope, answer] = [await ensureScope(context, before), await scopeOf(provider, config)]
  if (answer.kind === 'unknown')
    refuse('backend_unavailable', `its account could not be read with the new settings: ${errorText(answer.error)}`)
  else if (answer.scope !== scope)
    refuse('bad_request', `the new settings lead to account ${answer.scope}, not ${scope}; add another backend for that account`)
  return context.store.write(async (tx) => {
    const isDefault = change.isDefault ?? before.is_default === 1
    if (!(await update(tx, before, JSON.stringify(config), isDefault))) refuse('in_use', 'another request changed it meanwhile; retry')
    const settings = [...Object.keys(change.config ?? {}), ...(change.isDefault === undefined ? [] : ['default'])]
    await appendEvents(tx, [
      event(tx, 'backend.updated', { settings: settings.join(', ') }, { project, actor: actor.name, targets: [backendTarget(before)] }),
    ])
    return backendView((await findBackend(tx, project, name)) as BackendRow)
  })
}
