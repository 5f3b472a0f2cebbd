/** Project requests. A deleted project drains: its row and backends remain until it has no managed resources. */
import { iso, isoOrNull } from '../../../lib/iso-time.ts'
import { monthlyCapOf, toMicros } from '../../../model/cost.ts'
import { LeaseholdError } from '../../../model/errors.ts'
import type { Money, ProjectView } from '../../../model/wire/index.ts'
import { listBackends } from '../../../store/backends.ts'
import { forUpdate } from '../../../store/bulk.ts'
import { listFleets } from '../../../store/fleets.ts'
import { unreleasedHosts } from '../../../store/hosts.ts'
import { appendEvents } from '../../../store/events.ts'
import { findProject, insertProject, listProjects as list, markProjectDeleted, type ProjectRow } from '../../../store/projects.ts'
import type { Session, Tx } from '../../../store/store.ts'
import { requireFull, requireGlobalAdmin, seesProject, type Actor } from '../../actor.ts'
import type { EngineContext } from '../../context.ts'
import { spending } from '../../cost/caps.ts'
import { requireActiveProject } from '../../reports/validate-filters.ts'
import { event } from '../../record.ts'
import { defaultProject } from './bootstrap.ts'

/** Valid names of projects, backends and fleets. */
export const namePattern = /^[a-z][a-z0-9-]{0,38}$/
export const checkName = (what: string, name: string): void => {
  if (!namePattern.test(name))
    throw new LeaseholdError(
      'bad_request',
      `name: "${name}" is not a valid ${what} name; use at most 39 characters of a-z, 0-9 and -, starting with a letter`,
    )
}

const target = (name: string) => ({ type: 'project', id: name, name })

const views = async (session: Session, rows: readonly ProjectRow[], now: number): Promise<ProjectView[]> => {
  const defaults = new Map((await listBackends(session, null)).filter((row) => row.is_default === 1).map((row) => [row.project, row.name]))
  return rows.map((row) => {
    const monthlyCap = monthlyCapOf(row, now)
    return {
      name: row.name,
      createdAt: iso(row.created_at),
      deletedAt: isoOrNull(row.deleted_at),
      defaultBackend: defaults.get(row.name) ?? null,
      ...(monthlyCap ? { monthlyCap } : {}),
      maxTtlSeconds: row.max_ttl_seconds,
      allowRetain: row.allow_retain === 1,
    }
  })
}
const viewOf = async (tx: Tx, name: string): Promise<ProjectView> =>
  (await views(tx, [(await findProject(tx, name)) as ProjectRow], tx.now))[0] as ProjectView

/** @throws LeaseholdError forbidden, bad_request, already_exists (also for a deleted project, whose rows still use the name) */
export const createProject = async (context: EngineContext, actor: Actor, name: string): Promise<ProjectView> => {
  requireGlobalAdmin(actor)
  checkName('project', name)
  return context.store.write(async (tx) => {
    if (!(await insertProject(tx, name)))
      throw new LeaseholdError(
        'already_exists',
        `project "${name}" already exists, or was deleted and its name is still reserved; choose another name`,
      )
    await appendEvents(tx, [event(tx, 'project.created', {}, { project: name, actor: actor.name, targets: [target(name)] })])
    return viewOf(tx, name)
  })
}

/** @param cap null removes it @throws LeaseholdError forbidden, bad_request */
export const setMonthlyCap = async (context: EngineContext, actor: Actor, name: string, cap: Money | null): Promise<ProjectView> => {
  requireGlobalAdmin(actor)
  const now = await context.store.now()
  const spent = cap && (await context.store.read((session) => spending(session, name, cap.currency, now)))
  return context.store.write(async (tx) => {
    await requireActiveProject(tx, actor, name)
    const columns = { cap_micros: cap && toMicros(cap.amount), cap_currency: cap?.currency ?? null, committed_micros: null, ...spent }
    await tx.db.updateTable('projects').set(columns).where('name', '=', name).execute()
    const payload = { monthlyCap: cap ? `${cap.amount} ${cap.currency}` : 'none' }
    await appendEvents(tx, [event(tx, 'project.updated', payload, { project: name, actor: actor.name, targets: [target(name)] })])
    return viewOf(tx, name)
  })
}

/** Live leases keep their TTL, and retained boxes stay. A missing value is left as it is. @throws LeaseholdError forbidden, not_found */
export const setLeaseLimits = async (
  context: EngineContext,
  actor: Actor,
  name: string,
  limits: Partial<Pick<ProjectView, 'maxTtlSeconds' | 'allowRetain'>>,
): Promise<ProjectView> => {
  requireGlobalAdmin(actor)
  return context.store.write(async (tx) => {
    await requireActiveProject(tx, actor, name)
    const before = await viewOf(tx, name)
    const { maxTtlSeconds = before.maxTtlSeconds, allowRetain = before.allowRetain } = limits
    if (maxTtlSeconds === before.maxTtlSeconds && allowRetain === before.allowRetain) return before
    await tx.db
      .updateTable('projects')
      .set({ max_ttl_seconds: maxTtlSeconds, allow_retain: Number(allowRetain) })
      .where('name', '=', name)
      .execute()
    await appendEvents(tx, [
      event(tx, 'project.limited', { maxTtlSeconds, allowRetain }, { project: name, actor: actor.name, targets: [target(name)] }),
    ])
    return viewOf(tx, name)
  })
}

export const listProjects = async (context: EngineContext, actor: Actor): Promise<ProjectView[]> => {
  requireFull(actor)
  const now = await context.store.now()
  return context.store.read(async (session) =>
    views(
      session,
      (await list(session)).filter((row) => seesProject(actor, row.name)),
      now,
    ),
  )
}

/**
 * `default` cannot be deleted, because requests without a project use it. Retained boxes remain and are reported.
 * @throws LeaseholdError forbidden, not_found, in_use
 */
export const deleteProject = async (context: EngineContext, actor: Actor, name: string): Promise<ProjectView> => {
  requireGlobalAdmin(actor)
  return context.store.write(async (tx) => {
    const known = await forUpdate(tx, tx.db.selectFrom('projects').selectAll().where('name', '=', name)).executeTakeFirst()
    if (!known) throw new LeaseholdError('not_found', `project "${name}" does not exist; see "leasehold admin project list"`)
    if (known.deleted_at !== null) return viewOf(tx, name)
    if (name === defaultProject)
      throw new LeaseholdError('in_use', `project "${name}" cannot be deleted: it is the default for requests without a project`)
    const live = await tx.db
      .selectFrom('leases')
      .select('id')
      .where('project', '=', name)
      .where('state', 'in', ['provisioning', 'active'])
      .limit(5)
      .execute()
    if (live.length > 0)
      throw new LeaseholdError(
        'in_use',
        `project "${name}" has live leases (${live.map((row) => row.id).join(', ')}${live.length === 5 ? ', …' : ''}); release them first`,
      )
    const fleets = (await listFleets(tx, name)).filter((row) => row.deleted_at === null)
    if (fleets.length > 0)
      throw new LeaseholdError(
        'in_use',
        `project "${name}" still has fleet ${fleets.map((row) => row.name).join(', ')}; run "leasehold fleet delete" first`,
      )
    const hosts = await unreleasedHosts(tx, name)
    if (hosts.length > 0)
      throw new LeaseholdError(
        'in_use',
        `project "${name}" has dedicated hosts (${hosts.join(', ')}); run "leasehold admin hosts release" first`,
      )
    await markProjectDeleted(tx, name)
    await appendEvents(tx, [event(tx, 'project.deleted', {}, { project: name, actor: actor.name, targets: [target(name)] })])
    return viewOf(tx, name)
  })
}
