/** Changes a backend's settings. The account must stay the same, because every record of the backend refers to it. */
import { counted } from '../../../lib/counted.ts'
import { errorText } from '../../../lib/redact.ts'
import { acceptsNewScope } from '../../../model/account.ts'
import { LeaseholdError } from '../../../model/errors.ts'
import type { BackendView } from '../../../model/wire/index.ts'
import type { Config, Provider } from '../../../providers/contract.ts'
import { findBackend, listBackends, setBackendScope, updateBackend as update, type BackendRow } from '../../../store/backends.ts'
import { rememberScope } from '../../../store/scopes.ts'
import { priceAgain } from '../../../store/costs.ts'
import { appendEvents } from '../../../store/events.ts'
import { listFleets } from '../../../store/fleets.ts'
import type { Session } from '../../../store/store.ts'
import { scopeOf } from '../../backends/account.ts'
import { projectFor, requireAdmin, type Actor } from '../../actor.ts'
import type { EngineContext } from '../../context.ts'
import { recordMadeFrom } from '../../fleet/members.ts'
import { refuseBackend } from '../../reports/validate-filters.ts'
import { ensureScope } from '../../provision/choose-backend.ts'
import { event } from '../../record.ts'
import { configActor, declaredWarnings, pricingWarnings } from '../access/limit-gaps.ts'
import { backendTarget, backendView, providerNamed, storedConfig, tagWarningsOf } from './backends.ts'

export interface BackendChange {
  /** Merged into the stored settings. Null restores a setting's default. */
  config?: Config
  isDefault?: boolean
}

/** One warning for each region that `config` drops while an attempt or a removal in it is unfinished. */
const droppedRegionWarnings = async ({ db }: Session, provider: Provider, before: BackendRow, config: Config): Promise<string[]> => {
  const kept = provider.locationsOf?.(config) ?? []
  const dropped = (provider.locationsOf?.(JSON.parse(before.config) as Config) ?? []).filter((region) => !kept.includes(region))
  const warnings: string[] = []
  for (const location of dropped) {
    const there = { project: before.project, backend: before.name, location }
    const attempts = db
      .selectFrom('attempts')
      .where((eb) => eb.and(there))
      .where('outcome', 'in', ['open', 'bound'])
    const removals = db
      .selectFrom('removals')
      .where((eb) => eb.and(there))
      .where('state', 'not in', ['gone', 'closed'])
    const { length } = await attempts.select('instance_id').union(removals.select('instance_id')).execute()
    if (length > 0)
      warnings.push(
        `region ${location} was removed, but still has resources of ${counted(length, 'machine')}. Keep the backend's permissions in ${location} until they are deleted; see "leasehold admin instances"`,
      )
  }
  return warnings
}

/** @throws LeaseholdError forbidden, bad_request, backend_unavailable, in_use */
export const updateBackend = async (
  context: EngineContext,
  actor: Actor,
  name: string,
  change: BackendChange,
  named?: string,
): Promise<BackendView & { warnings?: string[] }> => {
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
  const acceptsReset = acceptsNewScope({
    isEngine: provider.isEngine === true,
    namesHost: change.config?.['host'] !== undefined,
    hostBefore: (JSON.parse(before.config) as Config)['host'],
    hostAfter: config['host'],
  })
  if (answer.kind === 'unknown')
    refuse('backend_unavailable', `its account could not be read with the new settings: ${errorText(answer.error)}`)
  else if (answer.scope !== scope && !acceptsReset)
    refuse('bad_request', `the new settings lead to account ${answer.scope}, not ${scope}; add another backend for that account`)
  return context.store.write(async (tx) => {
    const isDefault = change.isDefault ?? before.is_default === 1
    for (const fleet of await listFleets(tx, project)) if (fleet.backend === name) await recordMadeFrom(tx, fleet)
    if (!(await update(tx, before, JSON.stringify(config), isDefault))) refuse('in_use', 'another request changed it meanwhile; retry')
    if (answer.kind === 'known' && answer.scope !== scope) {
      await rememberScope(tx, { name: answer.scope, provider: provider.name, description: answer.description })
      await setBackendScope(tx, project, name, answer.scope)
    }
    await priceAgain(tx, project, name)
    const settings = [...Object.keys(change.config ?? {}), ...(change.isDefault === undefined ? [] : ['default'])]
    await appendEvents(tx, [
      event(tx, 'backend.updated', { settings: settings.join(', ') }, { project, actor: actor.name, targets: [backendTarget(before)] }),
    ])
    const warnings = [...(await droppedRegionWarnings(tx, provider, before, config)), ...tagWarningsOf(config)]
    if (actor !== configActor)
      warnings.push(...(await pricingWarnings(tx, context, project, name)), ...declaredWarnings(context, 'backend', project, name))
    return { ...backendView((await findBackend(tx, project, name)) as BackendRow), ...(warnings.length > 0 ? { warnings } : {}) }
  })
}
