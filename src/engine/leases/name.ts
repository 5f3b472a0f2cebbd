/** Resolves the name of a lease, for every route and command, with a coordinator or without. `decideName` has the rule. */
import { LeaseholdError } from '../../model/errors.ts'
import { isLeaseId } from '../../model/ids.ts'
import { decideName, type Bearer, type NameDecision, type NameUse } from '../../model/lease/name.ts'
import { reuseKey } from '../../model/lease/reuse.ts'
import { compactedBySlug } from '../../store/compacted.ts'
import { leaseById, type LeaseRow } from '../../store/leases.ts'
import { existingBearers, liveBearers, newestBearer, suffixedBearers, type BearerRow } from '../../store/slugs.ts'
import type { Session } from '../../store/store.ts'
import { maySeeLease, ownerOf, type Actor } from '../actor.ts'

export const endedText = (slug: string, id: string | null): string | null =>
  id === null ? null : `lease "${slug}" has ended; to see it, use the id: "leasehold status ${id}"`

export const leaseNotFound = (key: string, details: Record<string, unknown> = {}): LeaseholdError =>
  new LeaseholdError(
    'not_found',
    `lease "${key}" was not found, or this token cannot read it; see "leasehold list", and use the id for a lease that has ended`,
    details,
  )

interface Request {
  use: NameUse
  now: number
  isDirect?: boolean
}

const readBearers = async (session: Session, { project }: Actor, slug: string, { use, now }: Request): Promise<BearerRow[]> => {
  const needsRivals = use !== 'use' && use !== 'read'
  const live = needsRivals ? [] : await liveBearers(session, slug, { project, now })
  if (live.length > 0) return live
  const rows = [...(await newestBearer(session, slug, { project, now })), ...(await existingBearers(session, [slug], { project, now }))]
  // A retained box can outlast the records of a newer lease.
  const compacted = await compactedBySlug(session, project, slug)
  if (compacted?.lease_id)
    rows.push({ ...compacted, id: compacted.lease_id, owner: compacted.owner ?? '', owner_name: null, job: null, box: 'gone' })
  return [...new Map(rows.map((row) => [row.id, row])).values()].toSorted((a, b) => b.created_at - a.created_at)
}

/** The caller's lease with this reuse name, if exactly one project has such a lease with a box. */
const byReuseName = async ({ db }: Session, actor: Actor, name: string): Promise<string | null> => {
  const projects = actor.project === null ? await db.selectFrom('projects').select('name').execute() : [{ name: actor.project }]
  if (projects.length === 0) return null
  const keys = projects.map((project) => reuseKey(project.name, ownerOf(actor), name, actor.job))
  const [lease, another] = await db
    .selectFrom('leases')
    .innerJoin('instances', 'instances.id', 'leases.instance_id')
    .selectAll('leases')
    .where('leases.reuse_key', 'in', keys)
    .whereRef('instances.lease_id', '=', 'leases.id')
    .where('instances.state', '<>', 'terminated')
    .execute()
  return lease && !another && maySeeLease(actor, lease) ? lease.id : null
}

/**
 * Where no box has the slug, it may be a reuse name, but never for a deletion.
 * @throws LeaseholdError ambiguous_name, or bad_request for a slug that is live in two projects
 */
export const resolveSlug = async (
  session: Session,
  actor: Actor,
  slug: string,
  request: Request,
): Promise<Exclude<NameDecision, { kind: 'refused' }>> => {
  const { use, now, isDirect = false } = request
  const visible = (rows: BearerRow[]): Bearer[] =>
    rows
      .filter((row) => maySeeLease(actor, row))
      .map((row) => ({ ...row, owner: row.owner_name ?? row.owner, createdAt: row.created_at, isCallers: row.owner === ownerOf(actor) }))
  const bearers = visible(await readBearers(session, actor, slug, request))
  const asked = use === 'stop' ? await suffixedBearers(session, slug, ownerOf(actor), { project: actor.project, now }) : []
  // The runs of one repository share an owner.
  const suffixed = visible(asked.filter(({ job }) => job === (actor.job ? JSON.stringify(actor.job) : null)))
  const decision = decideName(use, { slug, bearers, suffixed, isDirect })
  if (decision.kind === 'refused') throw new LeaseholdError(decision.code, decision.message)
  if (decision.kind === 'lease' || decision.message !== null || use === 'stop' || use === 'discard') return decision
  const id = await byReuseName(session, actor, slug)
  return id === null ? decision : { kind: 'lease', id, warning: null }
}

/**
 * An id is never tried as a slug.
 * @throws LeaseholdError as `resolveSlug`, and not_found. For an ended slug its `newestLeaseID` is the only lease that a local claim may
 * stand for, or null
 */
export const resolveName = async (
  session: Session,
  actor: Actor,
  key: string,
  request: Request,
): Promise<{ lease: LeaseRow; warning: string | null }> => {
  const found = isLeaseId(key) ? ({ kind: 'lease', id: key, warning: null } as const) : await resolveSlug(session, actor, key, request)
  if (found.kind === 'none') {
    const details = found.newestId === null && found.message === null ? {} : { newestLeaseID: found.newestId }
    const message = found.message ?? endedText(key, found.newestId)
    throw message === null ? leaseNotFound(key, details) : new LeaseholdError('not_found', message, details)
  }
  const lease = await leaseById(session, found.id)
  if (!lease || !maySeeLease(actor, lease)) throw leaseNotFound(key)
  return { lease, warning: found.warning }
}

export const resolveLease = async (session: Session, actor: Actor, key: string, now: number, use: NameUse = 'use'): Promise<LeaseRow> =>
  (await resolveName(session, actor, key, { use, now })).lease
