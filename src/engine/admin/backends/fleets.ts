/** Fleet requests. Operators create, scale and delete these warm pools; anyone who can see the project can list them. */
import { iso, isoOrNull } from '../../../lib/iso-time.ts'
import { LeaseholdError } from '../../../model/errors.ts'
import { boxState, largestFleet, longestFleetTtlSeconds } from '../../../model/fleet/index.ts'
import { retryAt } from '../../../model/fleet/retry.ts'
import { capSeconds, defaultTtlSeconds, normaliseSeconds } from '../../../model/lease/clocks.ts'
import { checkUserLabels } from '../../../model/labels/index.ts'
import { normaliseMachine, type MachineSpec } from '../../../model/provision/machine.ts'
import { checkSetup } from '../../../model/provision/setup.ts'
import type { FleetBoxView, FleetView } from '../../../model/wire/index.ts'
import { forUpdate } from '../../../store/bulk.ts'
import { appendEvents } from '../../../store/events.ts'
import { fleetById, fleetId, listFleets as list, livingMembers, type FleetRow } from '../../../store/fleets.ts'
import { machineColumn, machineOf } from '../../../store/instances.ts'
import { findProject } from '../../../store/projects.ts'
import type { Session, Tx } from '../../../store/store.ts'
import { projectFor, requireFull, requireOperator, type Actor } from '../../actor.ts'
import { providerOf, type EngineContext } from '../../context.ts'
import { readCreateError, readShownFleetState, recordMadeFrom } from '../../fleet/members.ts'
import { chooseBackend, requireAllowed } from '../../provision/choose-backend.ts'
import { requireKnown } from '../../reports/validate-filters.ts'
import { event, fleetTarget, resolveAbout } from '../../record.ts'
import { checkName } from '../access/projects.ts'

export interface FleetInput {
  name: string
  project?: string
  /** Missing: the project's default. */
  backend?: string
  size: number
  ttlSeconds?: number | null
  labels?: Record<string, string>
  machine?: MachineSpec
  /** Missing: that of the backend. */
  setup?: string
}

export interface FleetChange {
  size?: number
  paused?: boolean
}

const stateOf = (row: FleetRow): FleetView['state'] => {
  if (row.deleted_at !== null) return 'draining'
  if (row.held_at !== null) return 'held'
  return row.paused_at !== null ? 'paused' : 'running'
}

const viewOf = async (session: Session, row: FleetRow, now: number): Promise<FleetView> => {
  const { facts, members, blocked } = await readShownFleetState(session, row, now)
  const states = members.filter((one) => one.state !== 'terminated').map((one) => boxState(one, row.ttl_seconds, now))
  const count = (state: FleetBoxView['state']): number => states.filter((one) => one === state).length
  return {
    name: row.name,
    project: row.project,
    backend: row.backend,
    state: stateOf(row),
    size: row.size,
    ready: count('ready'),
    coming: count('pending'),
    taken: count('leased'),
    ending: count('deleting'),
    outdated: count('outdated') + count('replacing'),
    setAside: blocked.size,
    setAsideWhy: blocked.size === 0 ? null : [...new Set(blocked.values())].join('; '),
    ttlSeconds: row.ttl_seconds,
    labels: JSON.parse(row.labels) as Record<string, string>,
    machine: machineOf(row),
    setup: row.setup,
    createdBy: row.created_by,
    createdAt: iso(row.created_at),
    changedAt: iso(row.changed_at),
    pausedAt: isoOrNull(row.paused_at),
    heldAt: isoOrNull(row.held_at),
    heldWhy: row.held_why,
    createError: await readCreateError(session, facts, members),
    retryAt: isoOrNull(retryAt(facts)),
    deletedAt: isoOrNull(row.deleted_at),
  }
}

/** A draining project accepts no fleet, and a draining fleet keeps its name until its last box is gone. */
const requireFreeName = async (tx: Tx, project: string, name: string): Promise<FleetRow | undefined> => {
  const known = await findProject(tx, project)
  if (!known || known.deleted_at !== null) throw new LeaseholdError('not_found', `project "${project}" does not exist or is deleted`)
  const before = await fleetById(tx, fleetId(project, name))
  if (before && before.deleted_at === null)
    throw new LeaseholdError(
      'already_exists',
      `project "${project}" already has a fleet "${name}"; use "leasehold fleet scale ${name}" to change its size`,
    )
  if (before && (await livingMembers(tx, before)).length > 0)
    throw new LeaseholdError('already_exists', `the deleted fleet "${name}" of project "${project}" is still draining; choose another name`)
  return before
}

export interface CreatedFleet {
  fleet: FleetView
  warnings: string[]
}

/** @throws LeaseholdError forbidden, bad_request, not_found, already_exists, backend_unavailable */
export const createFleet = async (context: EngineContext, actor: Actor, input: FleetInput): Promise<CreatedFleet> => {
  requireOperator(actor)
  checkName('fleet', input.name)
  checkSize(input.size)
  const project = projectFor(actor, input.project)
  const labels = checkUserLabels(input.labels ?? {})
  const asked = normaliseSeconds('ttlSeconds', input.ttlSeconds, defaultTtlSeconds)
  const ttlSeconds = Math.min(asked.seconds, longestFleetTtlSeconds)
  const warnings =
    asked.seconds > ttlSeconds
      ? [`ttlSeconds ${input.ttlSeconds ?? capSeconds} is above the cap and was set to ${longestFleetTtlSeconds}`]
      : []
  const { backend } = await chooseBackend(context, actor, project, input.backend === undefined ? {} : { backend: input.backend })
  const machine = normaliseMachine(input.machine)
  if (machine.user !== undefined)
    throw new LeaseholdError(
      'bad_request',
      'a fleet cannot have a user, because a wipe cannot restore its home; set USER in the image instead',
    )
  if (machine.workdir !== undefined)
    throw new LeaseholdError('bad_request', "a fleet cannot have a workdir, because a wipe would delete the image's files there; omit it")
  requireAllowed(context, actor, backend, machine, labels)
  const provider = providerOf(context, backend.provider)
  const setup = checkSetup(input.setup, provider)
  if (provider.ssh && !provider.grant)
    throw new LeaseholdError(
      'bad_request',
      `backend "${backend.name}" cannot have a fleet: provider ${provider.name} cannot add a holder's SSH key to a running machine. Create leases on the backend directly, or choose another backend`,
    )
  const fleet = await context.store.write(async (tx) => {
    const before = await requireFreeName(tx, project, input.name)
    const values = {
      backend: backend.name,
      size: input.size,
      ttl_seconds: ttlSeconds,
      labels: JSON.stringify(labels),
      machine: machineColumn(machine),
      setup,
      created_by: actor.name,
      created_at: tx.now,
      changed_at: tx.now,
      paused_at: null,
      held_at: null,
      held_why: null,
      deleted_at: null,
      due_at: tx.now,
      lock_owner: null,
      lock_until: null,
    }
    const id = fleetId(project, input.name)
    if (before) await tx.db.updateTable('fleets').set(values).where('id', '=', id).execute()
    else
      await tx.db
        .insertInto('fleets')
        .values({ id, project, name: input.name, ...values })
        .execute()
    const row = (await fleetById(tx, id)) as FleetRow
    const payload = { backend: row.backend, size: row.size, ttlSeconds: row.ttl_seconds }
    await appendEvents(tx, [event(tx, 'fleet.created', payload, { project, actor: actor.name, targets: [fleetTarget(row)] })])
    return viewOf(tx, row, tx.now)
  })
  context.signals.wake('fleet')
  return { fleet, warnings }
}

const checkSize = (size: number): void => {
  if (!Number.isSafeInteger(size) || size < 0 || size > largestFleet)
    throw new LeaseholdError('bad_request', `size: must be an integer from 0 to ${largestFleet}, not ${size}`)
}

export const listFleets = async (context: EngineContext, actor: Actor, project?: string): Promise<FleetView[]> => {
  requireFull(actor)
  const now = await context.store.now()
  return context.store.read(async (session) => {
    const views: FleetView[] = []
    for (const row of await list(session, await requireKnown(context, session, actor, { project }))) {
      const view = await viewOf(session, row, now)
      // A deleted fleet is listed until its last box is gone.
      if (row.deleted_at === null || view.ready + view.coming + view.taken + view.ending + view.setAside + view.outdated > 0)
        views.push(view)
    }
    return views
  })
}

export const lockedFleet = async (tx: Tx, project: string, name: string): Promise<FleetRow> => {
  const row = await forUpdate(tx, tx.db.selectFrom('fleets').selectAll().where('id', '=', fleetId(project, name))).executeTakeFirst()
  if (!row) throw new LeaseholdError('not_found', `project "${project}" has no fleet "${name}"`)
  return row
}

const change = async (
  context: EngineContext,
  actor: Actor,
  name: string,
  named: string | undefined,
  body: (tx: Tx, row: FleetRow) => Promise<void>,
): Promise<FleetView> => {
  requireOperator(actor)
  const project = projectFor(actor, named)
  const view = await context.store.write(async (tx) => {
    const row = await lockedFleet(tx, project, name)
    await body(tx, row)
    return viewOf(tx, (await fleetById(tx, row.id)) as FleetRow, tx.now)
  })
  context.signals.wake('fleet')
  return view
}

/** Also fences off the current worker, which decided with the old size. */
const write = (tx: Tx, row: FleetRow, values: Partial<FleetRow>): Promise<unknown> =>
  tx.db
    .updateTable('fleets')
    .set({ ...values, changed_at: tx.now, due_at: tx.now, lock_owner: null, lock_until: null, lock_fence: row.lock_fence + 1 })
    .where('id', '=', row.id)
    .execute()

/**
 * Resizes, pauses or resumes a fleet. Resuming also resets the churn breaker.
 * @throws LeaseholdError forbidden, bad_request, not_found
 */
export const scaleFleet = async (
  context: EngineContext,
  actor: Actor,
  name: string,
  input: FleetChange,
  project?: string,
): Promise<FleetView> => {
  if (input.size === undefined && input.paused === undefined) throw new LeaseholdError('bad_request', 'specify size, paused, or both')
  if (input.size !== undefined) checkSize(input.size)
  return change(context, actor, name, project, async (tx, row) => {
    if (row.deleted_at !== null) throw new LeaseholdError('not_found', `fleet "${name}" of project "${row.project}" was deleted`)
    const paused = input.paused ?? row.paused_at !== null
    await write(tx, row, {
      size: input.size ?? row.size,
      paused_at: paused ? (row.paused_at ?? tx.now) : null,
      ...(paused ? {} : { held_at: null, held_why: null }),
    })
    const about = { project: row.project, actor: actor.name, targets: [fleetTarget(row)] }
    const resumes = !paused && (row.paused_at !== null || row.held_at !== null)
    await appendEvents(tx, [
      ...(input.size !== undefined && input.size !== row.size
        ? [event(tx, 'fleet.scaled', { from: row.size, to: input.size }, about)]
        : []),
      ...(paused && row.paused_at === null ? [event(tx, 'fleet.paused', {}, about)] : []),
      ...(resumes ? [event(tx, 'fleet.resumed', { after: row.held_at === null ? 'paused' : 'held' }, about)] : []),
    ])
    if (!paused) await resolveAbout(tx, 'fleet', [row.id], 'fleet-held')
  })
}

/** Changes the image or type of a fleet, which then replaces its idle boxes. @throws LeaseholdError forbidden, bad_request, not_found */
export const changeFleetMachine = async (context: EngineContext, actor: Actor, fleet: FleetRow, machine: MachineSpec): Promise<void> => {
  const { backend } = await chooseBackend(context, actor, fleet.project, { backend: fleet.backend })
  requireAllowed(context, actor, backend, machine, {})
  await change(context, actor, fleet.name, fleet.project, async (tx, row) => {
    await recordMadeFrom(tx, row)
    await write(tx, row, { machine: machineColumn(machine) })
  })
}

/**
 * Drains the fleet: no boxes are created, and idle ones are deleted. Leased boxes are deleted when their leases end. Idempotent.
 * @throws LeaseholdError forbidden, not_found
 */
export const deleteFleet = (context: EngineContext, actor: Actor, name: string, project?: string): Promise<FleetView> =>
  change(context, actor, name, project, async (tx, row) => {
    if (row.deleted_at !== null) return
    await write(tx, row, { deleted_at: tx.now })
    await resolveAbout(tx, 'fleet', [row.id], 'fleet-held')
    await appendEvents(tx, [event(tx, 'fleet.deleted', {}, { project: row.project, actor: actor.name, targets: [fleetTarget(row)] })])
  })
