/**
 * Resolves the key of `explain`. An id is looked up by its prefix. Any other key is tried as a ref, a scope, a live lease's slug, a
 * backend, a fleet, a project and a native id, in this order.
 */
import { sql, type RawBuilder } from 'kysely'
import { isLeaseId, isRef } from '../../model/ids.ts'
import { LeaseholdError } from '../../model/errors.ts'
import type { AttemptId, RemovalId } from '../../model/ids.ts'
import { resourceKey } from '../../model/removal/identity.ts'
import { goneOf, identitiesOf } from '../../model/removal/record.ts'
import { attemptById, companionsOf, type AttemptRow } from '../../store/attempts.ts'
import { findBackend, listBackends, type BackendRow } from '../../store/backends.ts'
import { compactedByLease, compactedBySlug, type CompactedRow } from '../../store/compacted.ts'
import { planById } from '../../store/plans.ts'
import { findingById, findingsAbout, type FindingRow } from '../../store/findings.ts'
import { fleetById, listFleets, type FleetRow } from '../../store/fleets.ts'
import { holdById, type HoldRow } from '../../store/holds.ts'
import { findInstance, unleasedByName } from '../../store/instances.ts'
import { leaseById, type LeaseRow } from '../../store/leases.ts'
import { ledgerByRef } from '../../store/ledger.ts'
import { findProject, type ProjectRow } from '../../store/projects.ts'
import { isInState, type RemovalRow } from '../../store/removals.ts'
import { newerFindings } from '../../store/newer.ts'
import { existingBearers, liveBearers } from '../../store/slugs.ts'
import { sweepById, type SweepRow } from '../../store/sweeps.ts'
import { compare } from '../../model/sweep/group.ts'
import { membersOf, readEvidence, readEvidenceOf } from '../../model/findings/evidence.ts'
import type { Session } from '../../store/store.ts'
import { seesProject, type Actor } from '../actor.ts'
import { resolveSlug } from '../leases/name.ts'
import { keyOfAttempt } from './owner.ts'
import type { EventFacts } from './records.ts'

export type Named =
  | { kind: 'owner'; type: string; ref: string; subject: string; attemptId?: string; removalId?: string; key?: string }
  | { kind: 'finding'; row: FindingRow }
  | { kind: 'sweep'; row: SweepRow }
  | { kind: 'hold'; row: HoldRow }
  | { kind: 'event'; event: EventFacts }
  | { kind: 'backend'; row: BackendRow }
  | { kind: 'fleet'; row: FleetRow }
  /** A lease whose box was returned to its fleet. */
  | { kind: 'returned'; lease: LeaseRow }
  | { kind: 'project'; row: ProjectRow }
  | { kind: 'scope'; scope: string }
  | { kind: 'nothing' }

const nothing: Named = { kind: 'nothing' }

const ofLease = async (session: Session, lease: LeaseRow): Promise<Named> => {
  if (lease.returned_at !== null) return { kind: 'returned', lease }
  const instance = await findInstance(session, lease.instance_id)
  const ref =
    instance?.ref ?? (await session.db.selectFrom('ledger').select('ref').where('owner_id', '=', lease.instance_id).executeTakeFirst())?.ref
  return ref === undefined ? nothing : { kind: 'owner', type: 'lease', ref, subject: `lease ${lease.id} (${lease.slug})` }
}

const ofCompacted = (row: CompactedRow | undefined): Named =>
  row === undefined
    ? nothing
    : {
        kind: 'owner',
        type: 'lease',
        ref: row.ref,
        subject: row.lease_id === null ? `box record ${row.instance_id}` : `lease ${row.lease_id} (${row.slug})`,
      }

const ofInstance = async (session: Session, id: string): Promise<Named> => {
  const instance = await findInstance(session, id)
  if (instance) return { kind: 'owner', type: 'instance', ref: instance.ref, subject: `box record ${instance.id} (${instance.name})` }
  // The instance may have been compacted, but the ledger keeps its ref.
  const row = await session.db.selectFrom('ledger').selectAll().where('owner_id', '=', id).executeTakeFirst()
  return row ? { kind: 'owner', type: 'instance', ref: row.ref, subject: `box record ${id} (${row.owner_name})` } : nothing
}

const ofAttempt = async (session: Session, id: string): Promise<Named> => {
  const row = await attemptById(session, id)
  return row
    ? {
        kind: 'owner',
        type: 'attempt',
        ref: row.ref,
        attemptId: row.id as AttemptId,
        subject: `attempt ${row.id} (number ${row.number} for ref ${row.ref})`,
      }
    : nothing
}

const ofRemoval = async (session: Session, id: string): Promise<Named> => {
  const row = await session.db
    .selectFrom('removals')
    .selectAll()
    .where('id', '=', id as RemovalId)
    .executeTakeFirst()
  return row ? { kind: 'owner', type: 'removal', ref: row.ref, removalId: row.id, subject: `removal ${row.id} of ${row.name}` } : nothing
}

const ofEvent = async (session: Session, id: string): Promise<Named> => {
  const event = await session.db.selectFrom('events').selectAll().where('id', '=', id).executeTakeFirst()
  if (!event) return nothing
  const targets = await session.db
    .selectFrom('event_targets')
    .selectAll()
    .where('event_id', '=', id)
    .orderBy('type')
    .orderBy('id')
    .execute()
  return { kind: 'event', event: { ...event, targets } }
}

/** Prefers the newest finding that names this plan. */
const ofPlan = async (session: Session, id: string): Promise<Named> => {
  const rows = await session.db
    .selectFrom('findings')
    .selectAll()
    .where('code', '=', 'plan-waiting')
    .orderBy('last_seen_at', 'desc')
    .execute()
  const row = rows.find((one) => readEvidenceOf('plan-waiting', one).plan === id)
  if (row) return { kind: 'finding', row }
  // A plan that was created on request has no finding, so explain its backend.
  const plan = await planById(session, id)
  const backend = plan ? await findBackend(session, plan.project, plan.backend) : undefined
  return backend ? { kind: 'backend', row: backend } : nothing
}

type Maker = (session: Session, id: string) => Promise<Named>
const found =
  <Row>(kind: Named['kind'], read: (session: Session, id: string) => Promise<Row | undefined>): Maker =>
  async (session, id) => {
    const row = await read(session, id)
    return row === undefined ? nothing : ({ kind, row } as Named)
  }

const byPrefix: Record<string, Maker> = {
  in: ofInstance,
  at: ofAttempt,
  rm: ofRemoval,
  ev: ofEvent,
  pl: ofPlan,
  fd: found('finding', findingById),
  sw: found('sweep', sweepById),
  hd: found('hold', holdById),
}

const newestFinding = (rows: readonly FindingRow[]): FindingRow | undefined => rows.findLast((row) => row.state === 'open') ?? rows.at(-1)

const resourceOf = (attempt: AttemptRow, key: string): Named => ({
  kind: 'owner',
  type: 'resource',
  ref: attempt.ref,
  attemptId: attempt.id,
  key,
  subject: `resource ${key}`,
})

interface Recorded {
  key: string
  attempt: AttemptRow
}

/** The attempts that recorded this native id, newest first, because providers reuse names. */
const recordedAs = async (session: Session, nativeId: string, key: string | null): Promise<Recorded[]> => {
  const rows = await session.db
    .selectFrom('attempts')
    .leftJoin('instances', 'instances.ref', 'attempts.ref')
    .leftJoin('backends', (join) => join.onRef('backends.project', '=', 'attempts.project').onRef('backends.name', '=', 'attempts.backend'))
    .selectAll('attempts')
    .select((select) => select.fn.coalesce('instances.provider', 'backends.provider').as('provider'))
    .where('attempts.native_id', '=', nativeId)
    // The condition of the index `attempts_native`.
    .where('attempts.native_id', '<>', sql.lit(''))
    .orderBy('attempts.opened_at', 'desc')
    .execute()
  const recorded = rows.map((row) => ({ key: keyOfAttempt(row.provider ?? '', row) ?? '', attempt: row }))
  return key === null ? recorded : recorded.filter((one) => one.key === key)
}

/** Narrows a query to the rows whose JSON column contains the id. */
export const mentions = (column: string, nativeId: string): RawBuilder<boolean> =>
  sql<boolean>`${sql.ref(column)} like ${`%${JSON.stringify(nativeId).replace(/[\\%_]/g, '\\$&')}%`} escape '\\'`

/** The attempts whose box still exists, and that recorded a companion with this native id, such as a disk. */
const withCompanion = async (session: Session, actor: Actor, nativeId: string): Promise<Recorded[]> => {
  const rows = await session.db
    .selectFrom('instances')
    .innerJoin('attempts', 'attempts.id', 'instances.attempt_id')
    .selectAll('attempts')
    .select('instances.provider')
    .where('instances.state', 'in', ['provisioning', 'idle', 'busy'])
    // The condition of the index `instances_states`.
    .where(sql<boolean>`instances.state <> ''`)
    .where(mentions('attempts.members', nativeId))
    .execute()
  return rows.flatMap((attempt) => {
    const member = companionsOf(attempt).find((one) => one.nativeId === nativeId)
    return member && seesProject(actor, attempt.project) ? [{ key: resourceKey(attempt.provider, member.location, nativeId), attempt }] : []
  })
}

/** The open removals that still have to delete a member with this native id, such as a kept disk. */
const awaitingRemoval = async (session: Session, actor: Actor, nativeId: string): Promise<{ key: string; row: RemovalRow }[]> => {
  const rows = await session.db.selectFrom('removals').selectAll().where(isInState('open')).where(mentions('identity', nativeId)).execute()
  return rows.flatMap((row) => {
    const member = identitiesOf(row).find((one) => one.nativeId === nativeId)
    const isGone = goneOf(row).some((one) => one.nativeId === nativeId)
    if (!member || isGone || !seesProject(actor, row.project)) return []
    return [{ key: resourceKey(row.provider, member.location, nativeId), row }]
  })
}

/** A finding is about the leader of a group; its other members are in its evidence. */
export const withMember = async (session: Session, nativeId: string): Promise<{ key: string; row: FindingRow }[]> => {
  const rows = await session.db
    .selectFrom('findings')
    .selectAll()
    .where('target_type', '=', 'resource')
    .where(mentions('evidence', nativeId))
    .orderBy('last_seen_at', 'desc')
    .limit(200)
    .execute()
  return rows.flatMap((row) => {
    const provider = row.target_id.slice(0, row.target_id.indexOf('/'))
    const member = membersOf(row).find((one) => one.nativeId === nativeId)
    return member ? [{ key: `${provider}/${member.location}/${nativeId}`, row }] : []
  })
}

/** Two accounts of one provider can use the same id, and their resources must not be confused. */
export const requireOneAccount = (
  key: string,
  met: readonly { scope: string | null; id: string }[],
  by = 'box record or finding',
): void => {
  const names = new Map<string, string>()
  for (const { scope, id } of met) if (scope !== null) names.set(scope, id)
  if (names.size < 2) return
  const all = [...names].toSorted(([a], [b]) => compare(a, b)).map(([scope, id]) => `${id} in ${scope}`)
  throw new LeaseholdError('bad_request', `"${key}" exists in several accounts; specify the ${by} instead: ${all.join(', ')}`)
}

const seesFinding = (actor: Actor, row: FindingRow): boolean => row.project === null || seesProject(actor, row.project)

const ofResource = async (session: Session, actor: Actor, key: string): Promise<Named> => {
  const about = (await findingsAbout(session, null, key)).filter((row) => seesFinding(actor, row))
  const nativeId = key.split('/').slice(2).join('/')
  const all = (await recordedAs(session, nativeId, key)).filter((one) => seesProject(actor, one.attempt.project))
  const instances = all.toReversed().map(({ attempt }) => ({ scope: attempt.scope, id: attempt.instance_id }))
  requireOneAccount(key, [...about, ...instances])
  const open = about.findLast((row) => row.state === 'open')
  if (open) return { kind: 'finding', row: open }
  const [recorded] = all
  const last = about.at(-1)
  if (last && (readEvidence(last).goneAt ?? 0) > (recorded?.attempt.opened_at ?? 0)) return { kind: 'finding', row: last }
  if (recorded) return resourceOf(recorded.attempt, key)
  const members = (await withMember(session, nativeId)).filter((one) => one.key === key && seesFinding(actor, one.row))
  const removals = (await awaitingRemoval(session, actor, nativeId)).filter((one) => one.key === key)
  requireOneAccount(
    key,
    [...members, ...removals].map((one) => one.row),
  )
  const row = newestFinding(about) ?? newestFinding(members.map((one) => one.row).toReversed())
  const removal = removals[0]?.row
  if (removal && row?.state !== 'open')
    return { kind: 'owner', type: 'resource', ref: removal.ref, removalId: removal.id, subject: `resource ${key}` }
  const companion = row?.state === 'open' ? undefined : (await withCompanion(session, actor, nativeId)).find((one) => one.key === key)
  if (companion) return resourceOf(companion.attempt, key)
  return row ? { kind: 'finding', row } : nothing
}

/** The keys of the recorded resources with this native id. */
export const keysOfNativeId = async (session: Session, actor: Actor, nativeId: string): Promise<string[]> => {
  const recorded = (await recordedAs(session, nativeId, null)).filter((one) => seesProject(actor, one.attempt.project))
  const members = (await withMember(session, nativeId)).filter((one) => seesFinding(actor, one.row))
  const removals = await awaitingRemoval(session, actor, nativeId)
  const companions = await withCompanion(session, actor, nativeId)
  return [...recorded, ...members, ...removals, ...companions].map((one) => one.key)
}

/** @throws LeaseholdError not_found, which lists the meanings of an ambiguous name */
export const onlyKey = (name: string, found: readonly string[]): string | null => {
  const keys = [...new Set(found)].toSorted()
  if (keys.length > 1) throw new LeaseholdError('not_found', `"${name}" is ambiguous: it matches ${keys.join(' and ')}`)
  return keys[0] ?? null
}

const ofNativeId = async (session: Session, actor: Actor, nativeId: string): Promise<Named> => {
  const key = onlyKey(nativeId, await keysOfNativeId(session, actor, nativeId))
  return key === null ? nothing : ofResource(session, actor, key)
}

const ofBackendName = async (session: Session, actor: Actor, name: string): Promise<Named> => {
  const rows = (await listBackends(session, actor.project)).filter((row) => row.name === name)
  return rows.length === 1 ? { kind: 'backend', row: rows[0] as BackendRow } : nothing
}

const ofFleetName = async (session: Session, actor: Actor, name: string): Promise<Named> => {
  const rows = (await listFleets(session, actor.project)).filter((row) => row.name === name)
  return rows.length === 1 ? { kind: 'fleet', row: rows[0] as FleetRow } : nothing
}

const ofLeaseId = async (session: Session, id: string): Promise<Named> => {
  const lease = await leaseById(session, id)
  return lease ? ofLease(session, lease) : ofCompacted(await compactedByLease(session, id))
}

type Use = 'explain' | 'discard'

const ofSlug = async (session: Session, actor: Actor, slug: string, now: number, use: Use): Promise<Named> => {
  const found = await resolveSlug(session, actor, slug, { use, now }).catch((error: unknown) => {
    // These routes have always answered 404 for a slug that two projects use.
    throw error instanceof LeaseholdError && error.code === 'bad_request' ? new LeaseholdError('not_found', error.message) : error
  })
  if (found.kind === 'lease') {
    const named = await ofLeaseId(session, found.id)
    return found.warning !== null && 'subject' in named ? { ...named, subject: `${named.subject}; ${found.warning}` } : named
  }
  if (found.message !== null) throw new LeaseholdError('not_found', found.message)
  if (found.newestId !== null) return nothing
  const box = await unleasedByName(session, slug, actor.project)
  return box ? ofInstance(session, box.id) : ofCompacted(await compactedBySlug(session, actor.project, slug))
}

/** A group that is newer than a restored backup has its slug only in the ledger. */
const ofNewerSlug = async (session: Session, actor: Actor, slug: string, now: number, use: Use): Promise<Named | null> => {
  const rows = (await newerFindings(session)).filter((row) => row.slug === slug && seesFinding(actor, row))
  const [row] = rows
  if (!row?.ref || !row.attempt_id) return null
  const leases = await existingBearers(session, [slug], { project: actor.project, now })
  onlyKey(slug, [...rows.map(({ target_id: key }) => key), ...leases.map(({ id }) => id)])
  return use === 'explain' ? { kind: 'finding', row } : ofAttempt(session, row.attempt_id)
}

/** Also finds an ended lease, which all other names take precedence over. Receipts do not use it, because they cover all such leases. */
export const resolveKeyOrEnded = async (session: Session, actor: Actor, key: string, now: number, use: Use): Promise<Named> => {
  const named = await resolveKey(session, actor, key, now, use)
  if (named.kind !== 'nothing') return named
  return (await ofNewerSlug(session, actor, key, now, use)) ?? ofSlug(session, actor, key, now, use)
}

export const resolveKey = async (session: Session, actor: Actor, key: string, now: number, use: Use = 'explain'): Promise<Named> => {
  if (isLeaseId(key)) return ofLeaseId(session, key)
  const maker = byPrefix[/^([a-z]{2})_[0-9a-f]{10,}$/.exec(key)?.[1] ?? '']
  if (maker) return maker(session, key)
  if (isRef(key) && (await ledgerByRef(session, key))) return { kind: 'owner', type: 'ref', ref: key, subject: `ref ${key}` }
  if (/^[^/\s]+\/[^/\s]+\/\S+$/.test(key)) return ofResource(session, actor, key)
  const [, project, backend] = /^([^/\s]+)\/([^/\s]+)$/.exec(key) ?? []
  if (project !== undefined && backend !== undefined) {
    const row = await findBackend(session, project, backend)
    if (row) return { kind: 'backend', row }
    const fleet = await fleetById(session, key)
    return fleet ? { kind: 'fleet', row: fleet } : nothing
  }
  // Only scopes contain a colon.
  if (/^[^:/\s]+:\S+$/.test(key)) return { kind: 'scope', scope: key }
  if ((await liveBearers(session, key, { project: actor.project, now })).length > 0) return ofSlug(session, actor, key, now, use)
  const named = await ofBackendName(session, actor, key)
  if (named.kind !== 'nothing') return named
  const fleet = await ofFleetName(session, actor, key)
  if (fleet.kind !== 'nothing') return fleet
  const row = seesProject(actor, key) ? await findProject(session, key) : undefined
  return row ? { kind: 'project', row } : ofNativeId(session, actor, key)
}
