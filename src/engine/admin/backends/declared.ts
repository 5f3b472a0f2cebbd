/** Creates and updates the projects, backends and fleets that the configuration declares. It deletes nothing. */
import { errorText } from '../../../lib/redact.ts'
import { removeBackendCommand } from '../../../model/account.ts'
import { defaultTtlSeconds } from '../../../model/lease/clocks.ts'
import { toMicros } from '../../../model/cost.ts'
import { longestFleetTtlSeconds } from '../../../model/fleet/index.ts'
import { normaliseMachine } from '../../../model/provision/machine.ts'
import { changedKeys, type DeclaredBackend, type DeclaredFleet, type DeclaredProject } from '../../../model/settings/declared.ts'
import type { Config } from '../../../providers/contract.ts'
import { findBackend } from '../../../store/backends.ts'
import { fleetById, fleetId } from '../../../store/fleets.ts'
import { machineOf } from '../../../store/instances.ts'
import { findProject } from '../../../store/projects.ts'
import type { UntimedProvider } from '../../backends/timing.ts'
import type { EngineContext } from '../../context.ts'
import { updateBackend } from './update.ts'
import { addBackend, providerNamed, storedConfig } from './backends.ts'
import { changeFleetMachine, createFleet, scaleFleet } from './fleets.ts'
import { createProject, setLeaseLimits, setMonthlyCap } from '../access/projects.ts'
import { configActor as actor, driftOf } from '../access/limit-gaps.ts'

/** @returns warnings */
const applyProject = async (context: EngineContext, { name, monthlyCap: cap, ...limits }: DeclaredProject): Promise<string[]> => {
  const stored = await context.store.read((session) => findProject(session, name))
  if (stored?.deleted_at != null) throw new Error('it was deleted, and its name cannot be reused; declare it under another name')
  if (!stored) await createProject(context, actor, name)
  const isSame = (stored?.cap_micros ?? null) === (cap && toMicros(cap.amount)) && (stored?.cap_currency ?? undefined) === cap?.currency
  if (!isSame) await setMonthlyCap(context, actor, name, cap)
  await setLeaseLimits(context, actor, name, limits)
  return (stored ? driftOf(context, stored) : []).map((drift) => `project "${name}": ${drift}; applied the declared value`)
}

/** A stored configuration may omit a default, which is no change. An invalid one stays as it is, so that the declaration can fix it. */
const withDefaults = (provider: UntimedProvider, stored: Config): Config => {
  try {
    return { ...provider.parseConfig(stored), ...stored }
  } catch {
    return stored
  }
}

/** @returns warnings */
const applyBackend = async (context: EngineContext, declared: DeclaredBackend): Promise<string[]> => {
  const { project, name, provider, config = {} } = declared
  const asDefault = declared.default === undefined ? {} : { isDefault: declared.default }
  if (!(await context.store.read((session) => findProject(session, project)))) await createProject(context, actor, project)
  const stored = await context.store.read((session) => findBackend(session, project, name))
  if (!stored) return addBackend(context, actor, { project, name, provider, config, ...asDefault }).then(({ warnings = [] }) => warnings)
  if (stored.deleted_at !== null)
    throw new Error(
      `it was removed and is still draining; run "${removeBackendCommand(stored)}" to see why, or declare it under another name`,
    )
  if (stored.provider !== provider)
    throw new Error(`it uses provider ${stored.provider}, which cannot change; declare it under another name`)
  const [before, own] = [JSON.parse(stored.config) as Config, providerNamed(context, provider)]
  const changes = changedKeys(withDefaults(own, before), await storedConfig(own, { ...own.keptSettings?.(before), ...config }))
  const movesDefault = declared.default !== undefined && declared.default !== (stored.is_default === 1)
  if (Object.keys(changes).length === 0 && !movesDefault) return []
  const { warnings = [] } = await updateBackend(context, actor, name, { config: changes, ...(movesDefault ? asDefault : {}) }, project)
  const keys = [...Object.keys(changes), ...(movesDefault ? ['default'] : [])]
  context.log.info({}, `backend ${project}/${name}: applied the declared ${keys.join(', ')}`)
  return warnings
}

/** @returns warnings */
const applyFleet = async (context: EngineContext, declared: DeclaredFleet): Promise<string[]> => {
  const { project, name, size, labels = {}, ttlSeconds = defaultTtlSeconds } = declared
  const stored = await context.store.read((session) => fleetById(session, fleetId(project, name)))
  if (!stored || stored.deleted_at !== null) return (await createFleet(context, actor, declared)).warnings
  const machine = normaliseMachine(declared.machine)
  const { image, type, ...changed } = changedKeys(
    { backend: stored.backend, ttl: stored.ttl_seconds, labels: JSON.parse(stored.labels), setup: stored.setup, ...machineOf(stored) },
    {
      backend: declared.backend ?? stored.backend,
      ttl: Math.min(ttlSeconds, longestFleetTtlSeconds),
      labels,
      setup: declared.setup,
      ...machine,
    },
  )
  const keys = Object.keys(changed).join(', ')
  if (keys !== '')
    throw new Error(`only its size, image and type can change, not ${keys}; run "leasehold fleet delete ${name}" to have it created again`)
  if (image !== undefined || type !== undefined) {
    await changeFleetMachine(context, actor, stored, machine)
    context.log.info({}, `fleet ${project}/${name}: applied the declared image and type`)
  }
  if (stored.size === size) return []
  await scaleFleet(context, actor, name, { size }, project)
  context.log.info({}, `fleet ${project}/${name}: applied the declared size ${size} in place of ${stored.size}`)
  return []
}

/** 23505 is PostgreSQL's unique violation. */
const lostRace = new Set<unknown>(['already_exists', 'in_use', '23505'])

/** A replica that starts at the same time may create the project or the entry first; the next try then finds its result. */
const despiteRaces = <T>(work: () => Promise<T>, retries = 2): Promise<T> =>
  work().catch((error: unknown) => {
    if (retries === 0 || !lostRace.has((error as { code?: unknown }).code)) throw error
    return despiteRaces(work, retries - 1)
  })

/**
 * An entry is applied once per start, so that replicas with different files do not keep overwriting each other.
 * @returns a function that applies the remaining entries, and logs each new failure
 */
export const createDeclarations = (
  context: EngineContext,
  backends: readonly DeclaredBackend[],
  fleets: readonly DeclaredFleet[],
  projects: readonly DeclaredProject[] = [],
): (() => Promise<void>) => {
  const ofProjects = new Map(projects.map((one) => [`project ${one.name}`, () => applyProject(context, one)]))
  const ofBackends = new Map(backends.map((one) => [`backend ${one.project}/${one.name}`, () => applyBackend(context, one)]))
  const ofFleets = new Map(fleets.map((one) => [`fleet ${one.project}/${one.name}`, () => applyFleet(context, one)]))
  context.declared = { entries: new Set([...ofBackends.keys(), ...ofFleets.keys()]), projects }
  const problems = (context.unapplied = new Map<string, string>())
  const applyAll = async (pending: Map<string, () => Promise<string[]>>): Promise<void> => {
    for (const [entry, work] of pending) {
      try {
        const warnings = await despiteRaces(work)
        for (const warning of warnings) context.log.warn({ entry }, warning)
        pending.delete(entry)
        problems.delete(entry)
      } catch (error) {
        const problem = `declared ${entry} was not applied: ${errorText(error)}`
        if (problems.get(entry) !== problem) context.log.error({}, problem)
        problems.set(entry, problem)
      }
    }
  }
  let running: Promise<void> | undefined
  return () =>
    (running ??= applyAll(ofProjects)
      .then(() => applyAll(ofBackends))
      .then(() => applyAll(ofFleets))
      .finally(() => (running = undefined)))
}
