/** Turns eligible orphans into removals, within the limits and only with verified ownership (I6, I8). */
import { sql } from 'kysely'
import { byId } from '../../lib/by-id.ts'
import { redact } from '../../lib/redact.ts'
import { sha256 } from '../../lib/sha256.ts'
import { isEligible } from '../../model/sweep/quarantine.ts'
import type { SweepMode } from '../../model/settings/sweep.ts'
import { approvalMarks, type ApprovalWait } from '../../model/sweep/approval-wait.ts'
import { compare } from '../../model/sweep/group.ts'
import { countsFor, type Inventory } from '../../model/sweep/inventory.ts'
import { canariesOf, type Canary, type LimitPolicy, type PlanDecision, type PlanEntry } from '../../model/sweep/limits.ts'
import { planWith, type ApprovedPlan, type Granted } from '../../model/sweep/plans.ts'
import type { Session, Tx } from '../../store/store.ts'
import { rowsIn } from '../../store/bulk.ts'
import { instancesOf } from '../../store/instances.ts'
import { isInState, unfinishedRemovalsOf } from '../../store/removals.ts'
import type { AttemptId, InstanceId, Ref } from '../../model/ids.ts'
import type { RemovalEvidence } from '../../model/removal/evidence.ts'
import { membersIn, objectIn } from '../../model/removal/record.ts'
import type { RemovalRequest } from '../remove/request.ts'
import { isOrphanCause } from '../../model/removal/state.ts'
import { shapeOfGroup, signsOfGroup } from '../../model/sweep/verdict-protection.ts'
import { locationOfKey } from '../../model/findings/resolution.ts'
import { openRemovals } from '../remove/open.ts'
import { memberStates, type Classified } from './classify.ts'
import { type RecordedFinding, fingerprintOf } from './findings.ts'
import type { SweepWork } from './load.ts'
import { powerHistoryOf } from './sightings.ts'
import { findingsOf, orphanEvidence, type RemovalBasis, type OrphanEntry } from './removal-evidence.ts'
import { everyScope, listFreezes } from '../../store/holds.ts'

const dayMs = 86_400_000
/** A kind of removal that is not among this many recent ones starts as a canary again, which is the safe default. */
const historyLimit = 500

/** For display and comparison. A plan that showed other states, or no restart, does not cover the group. */
const statesOf = (classified: Classified, isRestarted: boolean): string => {
  const states = memberStates(classified).map(({ kind, nativeID, state }) => `${kind} ${nativeID}: ${state}`)
  return redact(states.toSorted(compare).join(', ')) + (isRestarted ? '; started after it was seen stopped' : '')
}

/**
 * An orphan is eligible only if this inventory counts for its location. After a failed page or sanity check, earlier inventories are not
 * enough.
 */
export const eligibleOrphans = (work: SweepWork, inventory: Inventory, recorded: readonly RecordedFinding[], now: number): OrphanEntry[] =>
  recorded.flatMap((one): OrphanEntry[] => {
    const { classified, quarantine } = one
    if (classified.verdict.kind !== 'orphan' || quarantine === null || !isEligible(quarantine, work.settings.graceMs.value, now)) return []
    if (!countsFor(inventory, classified.group.location, work.provider.ownerKind)) return []
    // A listing that began no later than the last counted one does not restart the quarantine, but a resource that differs in it is still
    // not deleted.
    if (fingerprintOf(work, classified, 'orphan') !== quarantine.fingerprint) return []
    const kind = classified.group.members[0]?.resource.kind ?? ''
    const isRestarted = powerHistoryOf(classified) === 'restarted'
    return [
      {
        target: classified.target,
        provider: work.backend.provider,
        kind,
        rule: classified.verdict.reason,
        fingerprint: quarantine.fingerprint,
        states: statesOf(classified, isRestarted),
        ...(isRestarted ? { restarted: true } : {}),
        recorded: one,
      },
    ]
  })

/** Whether this inventory completely covers an entry's location. */
export const countsIn =
  (work: SweepWork, inventory: Inventory) =>
  ({ target }: Pick<PlanEntry, 'target'>): boolean =>
    countsFor(inventory, locationOfKey(target), work.provider.ownerKind)

/** The kind that names a group: its owner resource, or else the first of the others (see `eachGroup`). */
const leaderKind = (kinds: readonly string[], ownerKind: string): string =>
  kinds.includes(ownerKind) ? ownerKind : (kinds.toSorted(compare)[0] ?? '')

/** Both expressions must match the index `removals_found`. */
const wasFound = sql<boolean>`substr(cause, 1, 7) = 'orphan.'`
const begunAt = sql<number>`coalesce(continued_at, begun_at, opened_at)`

/** The recent orphan removals in this scope, for the daily limit and the canaries. */
export const removalHistory = async (
  session: Session,
  scope: string,
  ownerKind: string,
  now: number,
): Promise<{ begunInLastDay: number; canaries: ReadonlyMap<string, Canary> }> => {
  const ofSweeps = session.db
    .selectFrom('removals')
    .where('scope', '=', scope as never)
    .where(wasFound)
  const rows = await ofSweeps
    .select(['id', 'provider', 'cause', 'identity', 'planned', 'state', 'failures', 'first_failed_at', 'held_by'])
    .select(begunAt.as('begunAt'))
    .orderBy('begunAt', 'desc')
    .orderBy('id', 'desc')
    .limit(sql.lit(historyLimit))
    .execute()
  const canaries = canariesOf(
    rows.map((row) => ({
      provider: row.provider,
      kind: leaderKind(
        (membersIn(row.planned ?? row.identity) ?? []).map((one) => one.kind),
        ownerKind,
      ),
      rule: row.cause,
      openedAt: row.begunAt,
      gone: row.state === 'gone',
      stopped: row.state === 'gave-up' || row.state === 'closed' || row.held_by !== null,
      failed: row.failures > 0 || row.first_failed_at !== null,
    })),
  )
  // Count separately, because the daily limit may exceed `historyLimit` (I8).
  const { begun } = await ofSweeps
    .select(sql<number>`count(*)`.as('begun'))
    .where(begunAt, '>', now - dayMs)
    .executeTakeFirstOrThrow()
  return { begunInLastDay: begun, canaries }
}

/** When the daily limit has room for this many more removals, in ms. */
export const dailyRoomAt = async (session: Session, scope: string, count: number, perDay: number, now: number): Promise<number> => {
  const blocking = await session.db
    .selectFrom('removals')
    .select(begunAt.as('begunAt'))
    .where('scope', '=', scope as never)
    .where(wasFound)
    .where(begunAt, '>', now - dayMs)
    .orderBy('begunAt', 'desc')
    .limit(1)
    .offset(Math.max(0, perDay - count))
    .executeTakeFirst()
  return blocking ? blocking.begunAt + dayMs : now
}

/** The project's open orphan removals in this scope. */
const openOrphanRemovals = async (
  { db }: Session,
  { project, scope }: Pick<PlanInput, 'project' | 'scope'>,
): Promise<Pick<Planned, 'failing' | 'inProgress'>> => {
  // The concatenations keep the database on the index of open removals. Otherwise it reads all of the account's.
  const rows = await db
    .selectFrom('removals')
    .select(['name', 'failures'])
    .where(isInState('open'))
    .where(sql<boolean>`scope || '' = ${scope} and project || '' = ${project} and cause like 'orphan.%'`)
    .execute()
  const failing = rows.filter(({ failures }) => failures > 0).map(({ name }) => name)
  return { failing, inProgress: rows.length - failing.length }
}

export const refOf = ({ recorded }: OrphanEntry): string => recorded.classified.group.ref ?? ''

const attemptOf = ({ recorded: { classified } }: OrphanEntry): AttemptId[] =>
  classified.verdict.kind === 'orphan' ? classified.verdict.proofs.slice(0, 1).map((proof) => proof.attemptId as AttemptId) : []

/** Marks orphans whose last removal, with the same fingerprint, was dropped. Only a drop leaves an orphan removal in state `gave-up`. */
const withDropped = async (session: Session, eligible: readonly OrphanEntry[]): Promise<OrphanEntry[]> => {
  const rows = await unfinishedRemovalsOf(session, eligible.flatMap(attemptOf))
  const dropped = new Set(
    rows
      .filter((row) => row.state === 'gave-up' && isOrphanCause(row.cause) && row.evidence !== null)
      .map((row) => `${row.attempt_id} ${objectIn<RemovalEvidence>(row.evidence)?.found?.fingerprint}`),
  )
  return eligible.map((entry) => (dropped.has(`${attemptOf(entry)[0]} ${entry.fingerprint}`) ? { ...entry, dropped: true } : entry))
}

export interface Planned {
  decision: PlanDecision<OrphanEntry>
  /** The approved plans, each with the entries that start now. */
  granted: Granted<OrphanEntry>[]
  /** The names of the orphans whose deletion is failing. */
  failing: string[]
  inProgress: number
  isFrozen: boolean
}

export interface PlanInput {
  project: string
  scope: string
  ownerKind: string
  eligible: readonly OrphanEntry[]
  approved: readonly ApprovedPlan[]
  /** Whether this inventory completely covers the entry's location. */
  counts: (entry: PlanEntry) => boolean
  oursInScope: number
  limits: LimitPolicy
  wait: ApprovalWait
  mode: SweepMode
}

export const planSweep = async (session: Session, input: PlanInput, now: number): Promise<Planned> => {
  const past = await removalHistory(session, input.scope, input.ownerKind, now)
  const { oursInScope, limits } = input
  const marksOf = approvalMarks(input.wait, input.mode)
  const eligible = await withDropped(
    session,
    input.eligible.map((entry) => ({ ...entry, ...marksOf(refOf(entry)) })),
  )
  const plan = planWith(eligible, input.approved, input.counts, now, { ...past, oursInScope, hash: sha256 }, limits)
  const isFrozen = (await listFreezes(session)).some(({ scope }) => scope === everyScope || scope === input.scope)
  return { ...plan, isFrozen, ...(await openOrphanRemovals(session, input)) }
}

/** The entries that start now: those that were approved, and those within the limits. */
export const beginsNow = (plan: Planned): OrphanEntry[] => [
  ...plan.granted.flatMap((one) => one.begin),
  ...(plan.decision.kind === 'begin' ? plan.decision.entries : []),
]

/** Opens a plan's removals, each with its evidence. The caller has checked the fence. */
export const beginPlan = async (tx: Tx, entries: readonly OrphanEntry[], basis: RemovalBasis): Promise<void> => {
  const attemptIds = entries.flatMap(({ recorded }) =>
    recorded.classified.verdict.kind === 'orphan' ? [recorded.classified.verdict.proofs[0]?.attemptId ?? ''] : [],
  )
  const attempts = byId(await rowsIn(tx, 'attempts', 'id', attemptIds))
  const instances = byId(await instancesOf(tx, [...attempts.values()]))
  const findings = await findingsOf(tx, entries, basis)
  const ended = entries.flatMap((entry): RemovalRequest[] => {
    const { recorded, provider } = entry
    const { group, verdict, evidence } = recorded.classified
    const attempt = verdict.kind === 'orphan' ? attempts.get(verdict.proofs[0]?.attemptId ?? '') : undefined
    const ledger = evidence?.ledger
    if (!attempt || !ledger || verdict.kind !== 'orphan') return []
    const gone = {
      id: ledger.ownerId as InstanceId,
      name: ledger.ownerName,
      project: ledger.project,
      provider,
      ref: group.ref as Ref,
      state: 'terminated' as const,
    }
    const signs = signsOfGroup(group, evidence, { ...basis, now: tx.now })
    const shape = shapeOfGroup(group, evidence, basis.topology, signs)
    if (shape.kind !== 'exact') return []
    const members = shape.members.map(({ seen }) => ({ ...seen.resource, scope: attempt.scope, facts: {} }))
    const found = orphanEvidence(entry, findings.get(entry.target) ?? null, basis)
    const opened = { instance: instances.get(attempt.instance_id) ?? gone, lease: null, attempt, cause: verdict.reason, members }
    return [found ? { ...opened, found } : opened]
  })
  await openRemovals(tx, ended)
}
