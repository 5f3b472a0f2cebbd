/** Changes a backend's settings. Its account changes only on request, because every record of the backend refers to it. */
import { counted } from '../../../lib/counted.ts'
import { errorText } from '../../../lib/redact.ts'
import { acceptsNewScope, moveBackendCommand, removeBackendCommand } from '../../../model/account.ts'
import { LeaseholdError } from '../../../model/errors.ts'
import type { BackendView } from '../../../model/wire/index.ts'
import type { Config } from '../../../providers/contract.ts'
import { findBackend, listBackends, setBackendScope, updateBackend as update, type BackendRow } from '../../../store/backends.ts'
import { rememberScope } from '../../../store/scopes.ts'
import { priceAgain } from '../../../store/costs.ts'
import { appendEvents } from '../../../store/events.ts'
import { listFleets } from '../../../store/fleets.ts'
import type { Session, Tx } from '../../../store/store.ts'
import { scopeOf } from '../../backends/account.ts'
import { projectFor, requireAdmin, type Actor } from '../../actor.ts'
import { leaveAccount } from '../../backends/leave.ts'
import type { EngineContext } from '../../context.ts'
import { recordMadeFrom } from '../../fleet/members.ts'
import { refuseBackend } from '../../reports/validate-filters.ts'
import { ensureScope } from '../../provision/choose-backend.ts'
import { event } from '../../record.ts'
import { configActor, declaredWarnings, pricingWarnings } from '../access/limit-gaps.ts'
import type { UntimedProvider } from '../../backends/timing.ts'
import { backendTarget, backendView, providerNamed, storedConfig, tagWarningsOf, lockBackend, reportLeft } from './backends.ts'
import { readOldAccount, whyNotLeaving, type OldAccount } from './open-work.ts'

export interface BackendChange {
  /** Merged into the stored settings. Null restores a setting's default. */
  config?: Config
  isDefault?: boolean
  /** Moves the backend to the account that its settings reach now. */
  newAccount?: boolean
}

/** One warning for each region that `config` drops while an attempt or a removal in it is unfinished. */
const droppedRegionWarnings = async ({ db }: Session, provider: UntimedProvider, before: BackendRow, config: Config): Promise<string[]> => {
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
  if (change.newAccount && before.deleted_at !== null)
    refuse('bad_request', `it is draining; run "${removeBackendCommand(before)}", then add it again`)
  const stored = JSON.parse(before.config) as Config
  const unpinned = change.newAccount && provider.accountSetting !== undefined ? { [provider.accountSetting]: null } : {}
  const merged = Object.entries({ ...stored, ...unpinned, ...change.config }).filter(([, value]) => value !== null)
  const config = await storedConfig(provider, Object.fromEntries(merged))
  const scope = await ensureScope(context, before)
  let answer = await scopeOf(provider, config, change.newAccount ? { isFresh: true } : {})
  const moves = change.newAccount === true && answer.kind === 'known' && answer.scope !== scope
  const oldAccount = moves ? await readOldAccount(context, before) : null
  const requireNothingOpen = async (tx: Tx, account: OldAccount): Promise<void> => {
    if ((await lockBackend(tx, before))?.scope !== scope) refuse('in_use', 'another request changed it meanwhile; retry')
    const why = await whyNotLeaving(tx, before, account)
    if (why !== null) refuse('in_use', `it cannot leave account ${scope} yet, because ${why}. Then repeat this command`)
  }
  if (oldAccount !== null) {
    // Checked early too, so that a refused move creates no marker in the new account.
    await context.store.write((tx) => requireNothingOpen(tx, oldAccount))
    answer = await scopeOf(provider, config, { isNewBackend: true })
  }
  const acceptsReset = acceptsNewScope({
    isEngine: provider.isEngine === true,
    namesHost: change.config?.['host'] !== undefined,
    hostBefore: stored['host'],
    hostAfter: config['host'],
  })
  if (answer.kind === 'unknown')
    refuse('backend_unavailable', `its account could not be read with the new settings: ${errorText(answer.error)}`)
  else if (answer.scope !== scope && !acceptsReset && !moves)
    refuse(
      'bad_request',
      `the new settings lead to account ${answer.scope}, not ${scope}; add another backend for that account, or move this one: "${moveBackendCommand(before)}", with the same settings`,
    )
  return context.store.write(async (tx) => {
    const warnings = change.newAccount && !moves ? [`backend "${name}" was not moved, because it still reaches account ${scope}`] : []
    if (oldAccount !== null) {
      await requireNothingOpen(tx, oldAccount)
      warnings.push(...(await reportLeft(tx, actor, before, oldAccount)))
      await leaveAccount(tx, before)
    }
    const isDefault = change.isDefault ?? before.is_default === 1
    for (const fleet of await listFleets(tx, project)) if (fleet.backend === name) await recordMadeFrom(tx, fleet)
    if (!(await update(tx, before, JSON.stringify(config), isDefault))) refuse('in_use', 'another request changed it meanwhile; retry')
    if (answer.kind === 'known' && answer.scope !== scope) {
      await rememberScope(tx, { name: answer.scope, provider: provider.name, description: answer.description })
      await setBackendScope(tx, project, name, answer.scope)
    }
    await priceAgain(tx, project, name)
    const settings = [...Object.keys(change.config ?? {}), ...(change.isDefault === undefined ? [] : ['default'])]
    if (moves) settings.push(`account (was ${scope})`)
    await appendEvents(tx, [
      event(tx, 'backend.updated', { settings: settings.join(', ') }, { project, actor: actor.name, targets: [backendTarget(before)] }),
    ])
    warnings.push(...(await droppedRegionWarnings(tx, provider, before, config)), ...tagWarningsOf(context, provider.name, config))
    if (actor !== configActor)
      warnings.push(...(await pricingWarnings(tx, context, project, name)), ...declaredWarnings(context, 'backend', project, name))
    return { ...backendView((await findBackend(tx, project, name)) as BackendRow), ...(warnings.length > 0 ? { warnings } : {}) }
  })
}
