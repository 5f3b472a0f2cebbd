/** Chooses the backend for a new box, and reads its account. */
import { LeaseholdError } from '../../model/errors.ts'
import type { ScopeId } from '../../model/ids.ts'
import { machineRefusal, type MachineSpec } from '../../model/provision/machine.ts'
import { requireServicesAllowed, type Services } from '../../model/provision/services.ts'
import type { Config } from '../../providers/contract.ts'
import { listBackends, setBackendScope, type BackendRow } from '../../store/backends.ts'
import { rememberScope } from '../../store/scopes.ts'
import { isAdmin, type Actor } from '../actor.ts'
import { providerOf, type EngineContext } from '../context.ts'
import { refuseBackend, requireActiveProject } from '../reports/validate-filters.ts'
import { timingOf, type UntimedProvider } from '../backends/timing.ts'
import { scopeOf } from '../backends/account.ts'
import type { Place } from './placeholder.ts'

const unavailable = (message: string): never => {
  throw new LeaseholdError('backend_unavailable', message)
}

/** Without `backend` and `provider`: the project's default. With a provider: the default if it fits, else the only one that does. */
const pick = (rows: readonly BackendRow[], project: string, wanted: { backend?: string; provider?: string }): BackendRow => {
  const usable = rows.filter((row) => row.deleted_at === null)
  if (wanted.backend !== undefined) {
    const named = usable.find((row) => row.name === wanted.backend) ?? refuseBackend(project, wanted.backend, usable)
    if (wanted.provider !== undefined && named.provider !== wanted.provider)
      unavailable(`backend "${named.name}" uses provider ${named.provider}, not ${wanted.provider}`)
    return named
  }
  if (wanted.provider !== undefined) {
    const fitting = usable.filter((row) => row.provider === wanted.provider)
    const chosen = fitting.length === 1 ? fitting[0] : fitting.find((row) => row.is_default === 1)
    if (chosen) return chosen
    if (fitting.length === 0)
      unavailable(
        `project "${project}" has no backend for provider "${wanted.provider}"; add one with "leasehold backend add NAME --project ${project} --provider ${wanted.provider}"`,
      )
    const names = fitting.map((row) => row.name).join(', ')
    throw new LeaseholdError(
      'bad_request',
      `project "${project}" has several backends for provider "${wanted.provider}" (${names}); choose one with --backend`,
    )
  }
  return (
    usable.find((row) => row.is_default === 1) ??
    unavailable(
      usable.length === 0
        ? `project "${project}" has no backend; an admin can add one with "leasehold backend add NAME --project ${project} --provider PROVIDER"`
        : `project "${project}" has no default backend; pass --backend, or run "leasehold backend update ${usable[0]?.name} --project ${project} --default"`,
    )
  )
}

/** Reads and stores the backend's account on first use. Nothing is created in an unknown account. */
export const ensureScope = async (context: EngineContext, backend: BackendRow): Promise<ScopeId> => {
  if (backend.scope !== null) return backend.scope
  const provider = context.providers.get(backend.provider) ?? unavailable(`this coordinator has no provider "${backend.provider}"`)
  const answer = await scopeOf(provider, configOf(backend))
  if (answer.kind === 'unknown') return unavailable(`cannot read the account of backend "${backend.name}": ${answer.error}`)
  await context.store.write(async (tx) => {
    await rememberScope(tx, { name: answer.scope, provider: backend.provider, description: answer.description })
    await setBackendScope(tx, backend.project, backend.name, answer.scope)
  })
  return answer.scope
}

const configOf = (backend: BackendRow): Config => JSON.parse(backend.config) as Config

const locationsOf = (provider: UntimedProvider, backend: BackendRow): readonly string[] =>
  provider.locationsOf?.(configOf(backend)) ?? provider.locations

/** @throws LeaseholdError bad_request or forbidden, if the backend does not allow the machine or its provider would refuse the labels */
export const requireAllowed = (
  context: EngineContext,
  actor: Actor,
  backend: BackendRow,
  machine: MachineSpec,
  labels: Record<string, string>,
  services?: Services,
): void => {
  const provider = providerOf(context, backend.provider)
  const problem = provider.labelProblem?.(labels, configOf(backend)) ?? null
  if (problem !== null) throw new LeaseholdError('bad_request', `labels: ${problem}`)
  if (services)
    requireServicesAllowed(
      services,
      { name: backend.name, images: provider.machineChoices?.(configOf(backend)).serviceImages },
      isAdmin(actor),
    )
  if (Object.keys(machine).length === 0) return
  const offer = {
    name: backend.name,
    locations: locationsOf(provider, backend),
    choices: provider.machineChoices?.(configOf(backend)) ?? {},
  }
  const refusal = machineRefusal(machine, offer, isAdmin(actor))
  if (refusal !== null) throw new LeaseholdError(refusal.code, refusal.message)
}

/** @throws LeaseholdError bad_request for an unknown project or backend, backend_unavailable */
export const chooseBackend = async (
  context: EngineContext,
  actor: Pick<Actor, 'project'>,
  project: string,
  wanted: { backend?: string; provider?: string; machine?: MachineSpec },
): Promise<Place> => {
  const rows = await context.store.read(async (session) => {
    await requireActiveProject(session, actor, project)
    return listBackends(session, project)
  })
  const backend = pick(rows, project, wanted)
  const provider = context.providers.get(backend.provider) ?? unavailable(`this coordinator has no provider "${backend.provider}"`)
  const { machine = {} } = wanted
  return {
    backend,
    scope: await ensureScope(context, backend),
    location: machine.region ?? locationsOf(provider, backend)[0] ?? 'default',
    machine,
    deadlineMs: timingOf(provider, configOf(backend)).createDeadlineSeconds * 1000,
  }
}
