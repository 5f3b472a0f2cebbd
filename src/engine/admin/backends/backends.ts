/** Backend requests. A backend is a project's configuration of a provider; its account is read from the provider before it is added. */
import { iso, isoOrNull } from '../../../lib/iso-time.ts'
import { parsePriceTable } from '../../../model/cost.ts'
import { isMapping } from '../../../lib/mapping.ts'
import { errorText } from '../../../lib/redact.ts'
import { projectFlag, removeBackendCommand } from '../../../model/account.ts'
import { type DrainRequest, unreadableAccountText, waitsForAccount } from '../../../model/leaving.ts'
import { LeaseholdError } from '../../../model/errors.ts'
import { isScratchLabel } from '../../../model/keeping/scratch.ts'
import { keepTagWarnings } from '../../../model/labels/keep.ts'
import { withoutPolicyLabels } from '../../../model/labels/policy.ts'
import { missingMemberPolicies } from '../../../model/removal/missing-member.ts'
import { masked } from '../../../model/settings/shown.ts'
import { checkSetup } from '../../../model/provision/setup.ts'
import type { BackendView } from '../../../model/wire/index.ts'
import type { CompleteContext, Config } from '../../../providers/contract.ts'
import {
  findBackend,
  insertBackend,
  listBackends as list,
  markBackendDeleted,
  updateBackend,
  type BackendRow,
} from '../../../store/backends.ts'
import { forUpdate } from '../../../store/bulk.ts'
import { listFleets } from '../../../store/fleets.ts'
import { unreleasedHosts } from '../../../store/hosts.ts'
import { appendEvents } from '../../../store/events.ts'
import { rememberScope } from '../../../store/scopes.ts'
import type { Tx } from '../../../store/store.ts'
import { scopeOf } from '../../backends/account.ts'
import { projectFor, requireAdmin, requireFull, type Actor } from '../../actor.ts'
import { dropBackend, unverifiedOf } from '../../backends/leave.ts'
import type { EngineContext } from '../../context.ts'
import { event, type Target } from '../../record.ts'
import { requireKnown, requireActiveProject } from '../../reports/validate-filters.ts'
import { configActor, pricingWarnings } from '../access/limit-gaps.ts'
import { checkName } from '../access/projects.ts'
import { type UntimedProvider, timingOf } from '../../backends/timing.ts'
import { readOldAccount, whyNotLeaving, type OldAccount } from './open-work.ts'
import { withStatuses } from './status.ts'

export const backendView = (row: BackendRow): BackendView => ({
  name: row.name,
  project: row.project,
  provider: row.provider,
  scope: row.scope,
  isDefault: row.is_default === 1,
  config: masked(JSON.parse(row.config)) as Record<string, unknown>,
  createdAt: iso(row.created_at),
  deletedAt: isoOrNull(row.deleted_at),
})

export const backendTarget = (row: { project: string; name: string }): Target => ({
  type: 'backend',
  id: `${row.project}/${row.name}`,
  name: row.name,
})

export interface BackendInput {
  name: string
  project?: string
  provider: string
  config?: Record<string, unknown>
  /** Missing: true for the first backend of a project that has no default. */
  isDefault?: boolean
}

export const providerNamed = (context: EngineContext, name: string): UntimedProvider => {
  const provider = context.providers.get(name)
  if (!provider)
    throw new LeaseholdError('bad_request', `provider: unknown provider "${name}"; available: ${[...context.providers.keys()].join(', ')}`)
  return provider
}

/**
 * Validates the settings that every backend has, such as prices. `onMissingMember` is stored only when it or the provider's default is set.
 * @throws LeaseholdError bad_request
 */
export const engineConfig = (provider: UntimedProvider, config: Config): Config => {
  const onMissingMember = config['onMissingMember'] ?? provider.onMissingMember
  if (onMissingMember != null && !missingMemberPolicies.some((policy) => policy === onMissingMember))
    throw new LeaseholdError('bad_request', `config: onMissingMember must be continue or stop, not ${JSON.stringify(onMissingMember)}`)
  const { scratchLabel } = config
  if (scratchLabel != null && !isScratchLabel(scratchLabel))
    throw new LeaseholdError('bad_request', `config: scratchLabel must be KEY=VALUE, not ${JSON.stringify(scratchLabel)}`)
  if (scratchLabel != null && provider.readDisk === undefined)
    throw new LeaseholdError(
      'bad_request',
      `config: provider ${provider.name} deletes no attached disk with a machine; remove scratchLabel`,
    )
  const table = parsePriceTable(config)
  const setup = checkSetup(config['setup'], provider)
  return {
    ...table,
    ...(scratchLabel == null ? {} : { scratchLabel }),
    ...(setup === null ? {} : { setup }),
    ...(onMissingMember == null ? {} : { onMissingMember }),
  }
}

/** Validates a configuration and fills in its defaults, for which the provider may contact its account. */
export const storedConfig = async (
  provider: UntimedProvider,
  config: Config,
  options: Pick<CompleteContext, 'onlyLocal' | 'warn'> = {},
): Promise<Config> => {
  const common = engineConfig(provider, config)
  try {
    const parsed = provider.parseConfig(config)
    const signal = AbortSignal.timeout(timingOf(provider, parsed).callDeadlineSeconds * 1000)
    const completed = await provider.completeConfig?.(parsed, { ...options, given: config, signal }).catch((error: unknown) => {
      throw provider.isEngine ? new LeaseholdError('backend_unavailable', errorText(error)) : error
    })
    return { ...(completed ?? parsed), ...common }
  } catch (error) {
    if (error instanceof LeaseholdError && error.code === 'backend_unavailable') throw error
    throw new LeaseholdError('bad_request', `config: ${errorText(error)}`)
  }
}

/** Excludes creates, which lock the project too. Undefined if the backend no longer exists. */
export const lockBackend = async (tx: Tx, { project, name }: BackendRow): Promise<BackendRow | undefined> => {
  await forUpdate(tx, tx.db.selectFrom('projects').select('name').where('name', '=', project)).execute()
  return findBackend(tx, project, name)
}

/** Records what may remain in an account that could not be listed. @returns the warnings */
export const reportLeft = async (tx: Tx, actor: Actor, backend: BackendRow, account: OldAccount): Promise<string[]> => {
  if (account.state === 'reached') return []
  const scope = backend.scope ?? ''
  const unlisted = `account ${scope} could not be checked, and is no longer swept by backend "${backend.name}"`
  const machines = (await unverifiedOf(tx, backend)).map(({ text }) => text).join(', ')
  if (machines === '') return [unlisted]
  const about = { project: backend.project, actor: actor.name, targets: [backendTarget(backend)] }
  await appendEvents(tx, [event(tx, 'backend.left-account', { scope, machines }, about)])
  return [`${unlisted}. If it still exists, these may still be billed until you delete them: ${machines}`]
}

type Drain = { state: 'removed'; warnings: string[] } | { state: 'draining'; why: string }

/** Deletes a removed backend if it has nothing open. */
const finishDrain = async (context: EngineContext, actor: Actor, backend: BackendRow, request: DrainRequest): Promise<Drain> => {
  const account = await readOldAccount(context, backend)
  return context.store.write(async (tx) => {
    // A sweep or another request may have come first.
    if ((await lockBackend(tx, backend))?.deleted_at !== backend.deleted_at) return { state: 'removed', warnings: [] }
    const why = await whyNotLeaving(tx, backend, account)
    if (why !== null) return { state: 'draining', why }
    if (account.state === 'out-of-reach' && waitsForAccount({ cause: account.cause, request, hasSweeps: !context.direct }))
      return { state: 'draining', why: unreadableAccountText(backend, account.why) }
    const warnings = await reportLeft(tx, actor, backend, account)
    await dropBackend(tx, backend)
    return { state: 'removed', warnings }
  })
}

/** Frees the name if a removed backend has it. @returns warnings. @throws LeaseholdError already_exists while that one drains */
const freeName = async (context: EngineContext, actor: Actor, project: string, name: string): Promise<string[]> => {
  const earlier = await context.store.read((session) => findBackend(session, project, name))
  if (!earlier || earlier.deleted_at === null) return []
  const drain = await finishDrain(context, actor, earlier, 'add')
  if (drain.state === 'removed') return drain.warnings
  throw new LeaseholdError(
    'already_exists',
    `the removed backend "${name}" is still draining, because ${drain.why}. Then retry, or choose another name`,
  )
}

export const tagWarningsOf = (context: EngineContext, provider: string, { tags }: Config): string[] =>
  keepTagWarnings(
    withoutPolicyLabels(isMapping(tags) ? (tags as Record<string, string>) : {}, context.sweepSettings(provider).policyLabels),
  )

/** @throws LeaseholdError forbidden, bad_request, not_found, already_exists, backend_unavailable when the account can't be read */
export const addBackend = async (
  context: EngineContext,
  actor: Actor,
  input: BackendInput,
): Promise<BackendView & { warnings?: string[] }> => {
  requireAdmin(actor)
  checkName('backend', input.name)
  const project = projectFor(actor, input.project)
  const provider = providerNamed(context, input.provider)
  const warnings: string[] = []
  const config = await storedConfig(provider, input.config ?? {}, { warn: (text) => warnings.push(text) })
  const answer = await scopeOf(provider, config, { isNewBackend: true })
  if (answer.kind === 'unknown')
    throw new LeaseholdError(
      'backend_unavailable',
      provider.isEngine
        ? `backend "${input.name}" was not added: ${errorText(answer.error)}`
        : `backend "${input.name}" was not added because its account could not be read: ${errorText(answer.error)}. Fix the credentials, the network or the --set values, then retry`,
    )
  warnings.push(...(await freeName(context, actor, project, input.name)))
  const row = await context.store.write(async (tx) => {
    await requireActiveProject(tx, actor, project)
    const isDefault = input.isDefault ?? !(await list(tx, project)).some((one) => one.is_default === 1)
    // Check the name first, so that a rejected request does not clear another backend's default flag.
    if (await findBackend(tx, project, input.name))
      throw new LeaseholdError('already_exists', `project "${project}" already has a backend "${input.name}"; choose another name`)
    const values = {
      project,
      name: input.name,
      provider: provider.name,
      config: JSON.stringify(config),
      scope: answer.scope,
      is_default: isDefault ? 1 : 0,
    }
    if (!(await insertBackend(tx, values)))
      throw new LeaseholdError('already_exists', `project "${project}" already has a backend "${input.name}"; choose another name`)
    await rememberScope(tx, { name: answer.scope, provider: provider.name, description: answer.description })
    const payload = { provider: provider.name, scope: answer.scope }
    await appendEvents(tx, [event(tx, 'backend.created', payload, { project, actor: actor.name, targets: [backendTarget(values)] })])
    return (await findBackend(tx, project, input.name)) as BackendRow
  })
  const pricing = actor === configActor ? [] : await context.store.read((session) => pricingWarnings(session, context, project, row.name))
  warnings.push(...tagWarningsOf(context, row.provider, config), ...pricing)
  return { ...backendView(row), ...(warnings.length > 0 ? { warnings } : {}) }
}

export const listBackends = async (context: EngineContext, actor: Actor, project?: string): Promise<BackendView[]> => {
  requireFull(actor)
  const rows = await context.store.read(async (session) => list(session, await requireKnown(context, session, actor, { project })))
  return withStatuses(context, actor.project, rows.map(backendView))
}

/** A fleet would keep requesting boxes from a backend that cannot create any. */
const refuseForFleets = async (tx: Tx, project: string, backend: string): Promise<void> => {
  const fleets = (await listFleets(tx, project)).filter((row) => row.backend === backend && row.deleted_at === null)
  if (fleets.length === 0) return
  const names = fleets.map((row) => row.name)
  throw new LeaseholdError(
    'in_use',
    `backend "${backend}" is used by fleet ${names.join(', ')}; run "leasehold fleet delete ${names[0]}${projectFlag(project)}" first`,
  )
}

const refuseForHosts = async (tx: Tx, project: string, backend: string): Promise<void> => {
  const hosts = await unreleasedHosts(tx, project, backend)
  if (hosts.length === 0) return
  const ids = hosts.join(', ')
  throw new LeaseholdError('in_use', `backend "${backend}" has dedicated hosts (${ids}); run "leasehold admin hosts release" first`)
}

/**
 * Removes the backend. If it still has work or resources, it drains instead: it accepts no new leases, and a sweep or a repeated request
 * finishes the removal.
 * @throws LeaseholdError forbidden, not_found, in_use while it has live leases or fleets
 */
export const deleteBackend = async (
  context: EngineContext,
  actor: Actor,
  name: string,
  named?: string,
): Promise<BackendView & { draining: boolean; warnings: string[] }> => {
  requireAdmin(actor)
  const project = projectFor(actor, named)
  const { row, request } = await context.store.write(async (tx): Promise<{ row: BackendRow; request: DrainRequest }> => {
    const known = await forUpdate(
      tx,
      tx.db.selectFrom('backends').selectAll().where('project', '=', project).where('name', '=', name),
    ).executeTakeFirst()
    if (!known) {
      if (named !== undefined) await requireKnown(context, tx, actor, { project })
      throw new LeaseholdError('not_found', `project "${project}" has no backend "${name}"; see "leasehold backend list"`)
    }
    if (known.deleted_at !== null) return { row: known, request: 'remove-again' }
    const live = await tx.db
      .selectFrom('leases')
      .select('id')
      .where('project', '=', project)
      .where('backend', '=', name)
      .where('state', 'in', ['provisioning', 'active'])
      .limit(5)
      .execute()
    if (live.length > 0)
      throw new LeaseholdError(
        'in_use',
        `backend "${name}" has live leases (${live.map((one) => one.id).join(', ')}${live.length === 5 ? ', …' : ''}); release each first, as with "leasehold stop ${live[0]?.id}"`,
      )
    await refuseForFleets(tx, project, name)
    await refuseForHosts(tx, project, name)
    await markBackendDeleted(tx, project, name)
    // As with a project's first backend, there is nothing to choose.
    const [only, another] = (await list(tx, project)).filter((one) => one.deleted_at === null)
    if (known.is_default === 1 && only && !another && !context.direct) await updateBackend(tx, only, only.config, true)
    await appendEvents(tx, [event(tx, 'backend.deleted', {}, { project, actor: actor.name, targets: [backendTarget(known)] })])
    return { row: (await findBackend(tx, project, name)) as BackendRow, request: 'remove' }
  })
  const drain = await finishDrain(context, actor, row, request)
  if (drain.state === 'removed') return { ...backendView(row), draining: false, warnings: drain.warnings }
  const warning = `backend "${name}" is draining, because ${drain.why}. Once nothing is left, "${removeBackendCommand(row)}" frees its name`
  return { ...backendView(row), draining: true, warnings: [warning] }
}
