/** Loads all records of one ref: its ledger row, instance, attempts, lease, removals, open findings and deletion blocks. */
import type { LeaseId } from '../../model/ids.ts'
import { resourceKey } from '../../model/removal/identity.ts'
import { resourcesOf } from '../../model/removal/record.ts'
import { isOpenRemoval } from '../../model/removal/state.ts'
import { isIssuedAfter } from '../../model/installation/stop.ts'
import type { AttemptRow } from '../../store/attempts.ts'
import { recordsOfRemovals, type AuditRecord } from '../../store/audit.ts'
import { rowsIn } from '../../store/bulk.ts'
import { compactedByRef, type CompactedRow } from '../../store/compacted.ts'
import type { FindingRow } from '../../store/findings.ts'
import type { EventRow } from '../../store/event-rows.ts'
import { everyScope, listFreezes, activeHolds, type FreezeRow, type HoldRow } from '../../store/holds.ts'
import { findInstance, type InstanceRow } from '../../store/instances.ts'
import { leftByFork, readInstallation } from '../../store/installation.ts'
import { leaseById, type LeaseRow } from '../../store/leases.ts'
import { ledgerByRef, type LedgerRow } from '../../store/ledger.ts'
import { withOwnerNames } from '../../store/owner-names.ts'
import type { RemovalRow } from '../../store/removals.ts'
import { listStops, type StopRow } from '../../store/stops.ts'
import type { Session } from '../../store/store.ts'

export interface Owner {
  ref: string
  /** When these rows were read. */
  readAt: number
  project: string
  ledger: LedgerRow
  /** Null: its row is gone. */
  instance: InstanceRow | null
  lease: LeaseRow | null
  /** The summary that remains after the instance and lease are compacted. */
  compacted: (CompactedRow & { ownerName?: string }) | null
  /** Oldest first. */
  attempts: AttemptRow[]
  removals: RemovalRow[]
  audit: AuditRecord[]
  /** The events of its attempts that have not expired. */
  events: Pick<EventRow, 'at' | 'code' | 'message'>[]
  /** Open ones. */
  findings: FindingRow[]
  /** Active holds on the resource, or on anything that it belongs to. */
  holds: HoldRow[]
  freezes: FreezeRow[]
  /** Stops that cover it, because this database may be a copy. */
  stops: StopRow[]
  /** The installation that kept the ref when this database was forked; null: it belongs to this one. */
  leftTo: string | null
}

/** The attempt's resource as `provider/location/native-id`; null if none is recorded. */
export const keyOfAttempt = (provider: string, attempt: AttemptRow): string | null =>
  attempt.native_id === null ? null : resourceKey(provider, attempt.location, attempt.native_id)

const leaseOf = async (session: Session, ledger: LedgerRow, instance: InstanceRow | null): Promise<LeaseRow | null> => {
  // An idle fleet box has no lease, even if the ledger names the first one.
  if (instance !== null && instance.fleet !== null && instance.lease_id === null) return null
  const id = instance?.lease_id ?? (JSON.parse(ledger.parents) as { lease?: LeaseId }).lease ?? null
  return id === null ? null : ((await leaseById(session, id)) ?? null)
}

const openFindings = async (session: Session, ref: string, ids: readonly string[]): Promise<FindingRow[]> => {
  const rows = [...(await rowsIn(session, 'findings', 'ref', [ref])), ...(await rowsIn(session, 'findings', 'target_id', ids))]
  return [...new Map(rows.filter((row) => row.state === 'open').map((row) => [row.id, row])).values()]
}

const matching = (
  holds: readonly HoldRow[],
  owner: Pick<Owner, 'project' | 'lease' | 'instance' | 'ledger'>,
  keys: readonly string[],
  scopes: readonly string[],
): HoldRow[] => {
  const mine: Record<HoldRow['target_type'], readonly string[]> = {
    resource: keys,
    instance: [owner.instance?.id ?? owner.ledger.owner_id],
    lease: owner.lease ? [owner.lease.id] : [],
    project: [owner.project],
    scope: scopes,
  }
  return holds.filter((hold) => mine[hold.target_type].includes(hold.target_id))
}

const attemptEvents = (session: Session, ownerId: string) =>
  session.db
    .selectFrom('event_targets')
    .innerJoin('events', 'events.id', 'event_targets.event_id')
    .select(['events.at', 'events.code', 'events.message'])
    .where('event_targets.type', '=', 'instance')
    .where('event_targets.id', '=', ownerId)
    .where('events.code', 'like', 'attempt.%')
    .orderBy('events.at')
    .limit(20)
    .execute()

/** Returns undefined if this installation did not issue the ref. */
export const loadOwner = async (session: Session, ref: string, now: number): Promise<Owner | undefined> => {
  const ledger = await ledgerByRef(session, ref)
  if (!ledger) return undefined
  const instance = (await findInstance(session, ref)) ?? null
  const lease = await leaseOf(session, ledger, instance)
  const attempts = (await rowsIn(session, 'attempts', 'ref', [ref])).toSorted((a, b) => a.number - b.number)
  const removals = (
    await rowsIn(
      session,
      'removals',
      'attempt_id',
      attempts.map((row) => row.id),
    )
  ).toSorted((a, b) => a.opened_at - b.opened_at)
  const audit = await recordsOfRemovals(
    session,
    removals.map((row) => row.id),
  )
  const summary = instance === null ? await compactedByRef(session, ref) : undefined
  const [compacted = null] = await withOwnerNames(session, summary ? [summary] : [])
  const provider = instance?.provider ?? lease?.provider ?? compacted?.provider ?? ''
  const keys = attempts.flatMap((row) => keyOfAttempt(provider, row) ?? [])
  // A hold on any member, such as a disk, blocks its removal.
  const members = removals
    .filter((row) => isOpenRemoval(row.state))
    .flatMap((row) => resourcesOf(row).map((one) => resourceKey(row.provider, one.location, one.nativeId)))
  const scopes = [...new Set(attempts.map((row): string => row.scope))]
  const owner = { ref, readAt: now, project: ledger.project, ledger, instance, lease }
  return {
    ...owner,
    compacted,
    attempts,
    removals,
    audit,
    events: await attemptEvents(session, ledger.owner_id),
    findings: await openFindings(session, ref, [ledger.owner_id, ...(lease ? [lease.id] : []), ...keys]),
    holds: matching(await activeHolds(session, now), owner, [...keys, ...members], scopes),
    freezes: (await listFreezes(session)).filter((row) => row.scope === everyScope || scopes.includes(row.scope)),
    stops: (await listStops(session)).filter(
      ({ scope, since_at: since }) => (scope === everyScope || scopes.includes(scope)) && !isIssuedAfter({ since }, ledger.issued_at),
    ),
    leftTo: leftByFork(await readInstallation(session), ledger.issued_at),
  }
}
