/** Resolves a key to removals: those of a lease, instance, ref, attempt or resource, or a single removal by its id. */
import { sql } from 'kysely'
import { membersIn } from '../../model/removal/record.ts'
import { resourceKey } from '../../model/removal/identity.ts'
import { bodyOf, recordsOfRemovals } from '../../store/audit.ts'
import { inner, resourceIn } from './record-fields.ts'
import { rowsIn } from '../../store/bulk.ts'
import { ledgerByRef, type LedgerRow } from '../../store/ledger.ts'
import type { RemovalRow } from '../../store/removals.ts'
import type { Session } from '../../store/store.ts'
import type { ResourceIdentity } from '../../providers/contract.ts'
import { seesProject, type Actor } from '../actor.ts'
import { requireOneAccount, resolveKey, type Named } from '../explain/resolve.ts'
import { readEvidence } from '../../model/findings/evidence.ts'

export interface RequestedRemovals {
  subject: string
  project: string | null
  /** The refs whose complete history is requested; empty for a single removal. */
  refs: readonly string[]
  /** All removals of these refs, including those that were not requested. */
  all: RemovalRow[]
  /** Newest first. */
  asked: RemovalRow[]
  /** When a sweep found the orphan gone, in ms. */
  goneAt?: number | undefined
}

interface Resource {
  location: string
  nativeId: string
}

const mostNames = 50
const mostScanned = 50

export const membersOf = (removal: RemovalRow): ResourceIdentity[] => membersIn<ResourceIdentity>(removal.identity) ?? []

const newestFirst = (rows: readonly RemovalRow[]): RemovalRow[] =>
  rows.toSorted((a, b) => b.opened_at - a.opened_at || (a.id < b.id ? 1 : -1))

/** Uses the index on the instance id, which the ledger keeps after the instance is compacted. */
const removalsOfOwners = async (session: Session, ledgers: readonly LedgerRow[]): Promise<RemovalRow[]> => {
  const refs = new Set(ledgers.map((row) => row.ref))
  const ids = ledgers.map((row) => row.owner_id)
  return (await rowsIn(session, 'removals', 'instance_id', ids)).filter((row) => refs.has(row.ref))
}

const isOf = (removal: RemovalRow, resource: Resource, attempts: ReadonlySet<string>): boolean =>
  attempts.has(removal.attempt_id) ||
  membersOf(removal).some((one) => one.location === resource.location && one.nativeId === resource.nativeId)

const resourceOf = (key: string): Resource => {
  const [, location = '', ...rest] = key.split('/')
  return { location, nativeId: rest.join('/') }
}

/** Finds removals that bound a resource which no attempt or remaining finding records. This scans the table, so it is the last resort. */
export const boundAs = async (session: Session, key: string): Promise<RemovalRow[]> => {
  const provider = key.slice(0, key.indexOf('/'))
  const { location, nativeId } = resourceOf(key)
  const rows = await session.db
    .selectFrom('removals')
    .selectAll()
    .where('provider', '=', provider)
    .where(sql<boolean>`identity like ${`%${JSON.stringify(nativeId).replace(/[\\%_]/g, '\\$&')}%`} escape '\\'`)
    .orderBy('opened_at', 'desc')
    .limit(mostScanned)
    .execute()
  return rows.filter((row) => isOf(row, { location, nativeId }, new Set()))
}

const ofRef = async (
  session: Session,
  ref: string,
  subject: string,
  keep: (row: RemovalRow) => boolean,
): Promise<RequestedRemovals | undefined> => {
  const ledger = await ledgerByRef(session, ref)
  if (!ledger) return undefined
  const all = await removalsOfOwners(session, [ledger])
  return { subject, project: ledger.project, refs: [ref], all, asked: newestFirst(all.filter(keep)) }
}

/** Attempts of this ref that recorded exactly this resource. */
const recordedBy = async (session: Session, ref: string, { location, nativeId }: Resource): Promise<Set<string>> => {
  const rows = await session.db
    .selectFrom('attempts')
    .select('id')
    .where('ref', '=', ref as never)
    .where('location', '=', location)
    .where('native_id', '=', nativeId)
    .execute()
  return new Set(rows.map((row) => row.id))
}

/** The removals that made a delete call for the resource. One that was resumed for the rest of its group no longer names it. */
const calledFor = async (session: Session, removals: readonly RemovalRow[], resource: Resource): Promise<Set<string | null>> => {
  const ids = removals.map(({ id }) => id)
  const intents = (await recordsOfRemovals(session, ids)).filter((record) => {
    const { location, nativeID } = resourceIn(inner(bodyOf(record), 'identity'))
    return record.kind === 'intent' && location === resource.location && nativeID === resource.nativeId
  })
  return new Set(intents.map((record) => record.removal_id))
}

const ofResource = async (session: Session, ref: string, key: string): Promise<RequestedRemovals | undefined> => {
  const resource = resourceOf(key)
  const attempts = await recordedBy(session, ref, resource)
  const everything = await ofRef(session, ref, `resource ${key}`, () => true)
  if (!everything) return undefined
  const called = await calledFor(session, everything.all, resource)
  return { ...everything, asked: everything.asked.filter((row) => called.has(row.id) || isOf(row, resource, attempts)) }
}

const ofRemoval = async (session: Session, ref: string, subject: string, id: string): Promise<RequestedRemovals | undefined> => {
  const asked = await ofRef(session, ref, subject, (row) => row.id === id)
  return asked && { ...asked, refs: [] }
}

const ofNamed = (session: Session, named: Named): Promise<RequestedRemovals | undefined> | undefined => {
  if (named.kind === 'owner') {
    if (named.removalId !== undefined) return ofRemoval(session, named.ref, named.subject, named.removalId)
    if (named.type === 'resource') return ofResource(session, named.ref, named.subject.replace(/^resource /, ''))
    return ofRef(session, named.ref, named.subject, (row) => named.attemptId === undefined || row.attempt_id === named.attemptId)
  }
  if (named.kind === 'finding' && named.row.ref !== null && named.row.target_type === 'resource')
    return ofResource(session, named.row.ref, named.row.target_id)
  return undefined
}

/** The removals of every lease or instance that ever had this slug or name. */
const ofName = async (session: Session, actor: Actor, name: string): Promise<RequestedRemovals | undefined> => {
  const rows = await session.db
    .selectFrom('ledger')
    .selectAll()
    .where('owner_name', '=', name)
    .orderBy('issued_at', 'desc')
    .limit(mostNames)
    .execute()
  const mine = rows.filter((row) => seesProject(actor, row.project))
  const [first] = mine
  if (!first) return undefined
  const all = await removalsOfOwners(session, mine)
  return { subject: `deletion history of ${name}`, project: first.project, refs: mine.map((row) => row.ref), all, asked: newestFirst(all) }
}

/**
 * @param key a removal, a lease by id or slug, an instance, an attempt, a ref, a finding, or `provider/location/native-id`
 * @returns undefined if nothing matches; the caller checks visibility
 * @throws LeaseholdError bad_request for a resource that exists in several accounts
 */
export const requestedRemovals = async (
  session: Session,
  actor: Actor,
  key: string,
  now: number,
): Promise<RequestedRemovals | undefined> => {
  const meant = await resolveKey(session, actor, key, now)
  const named = await ofNamed(session, meant)
  if (named) return { ...named, goneAt: meant.kind === 'finding' ? readEvidence(meant.row).goneAt : undefined }
  const byName = await ofName(session, actor, key)
  if (byName) return byName
  if (!/^[^/\s]+\/[^/\s]+\/\S+$/.test(key)) return undefined
  const bound = (await boundAs(session, key)).filter((row) => seesProject(actor, row.project))
  requireOneAccount(key, bound, 'removal')
  const [first] = bound
  const mine = bound.filter((row) => row.project === first?.project)
  return (
    first && { subject: `resource ${key}`, project: first.project, refs: mine.map((row) => row.ref), all: mine, asked: newestFirst(mine) }
  )
}

/** `provider/location/native-id`, for the sentences of a receipt. */
export const keyOf = (removal: RemovalRow, one: { location: string; nativeID: string }): string =>
  resourceKey(removal.provider, one.location, one.nativeID)
