/** What a sweep leaves standing: each orphan and contradiction as one durable finding, with its quarantine (orphans U6, leases R58, R59). */
import { sha256 } from '../../lib/sha256.ts'
import type { FindingCode } from '../../model/codes.ts'
import { fingerprintText, advance, type Quarantine } from '../../model/sweep/quarantine.ts'
import { completeCell, countsFor, type Inventory } from '../../model/sweep/inventory.ts'
import { reportDueAt } from '../../model/sweep/index.ts'
import { reasonOf } from '../../model/sweep/verdict-reasons.ts'
import type { Fact } from '../../model/sweep/evidence.ts'
import { fact, type Verdict } from '../../model/sweep/verdict-case.ts'
import { resourceKey } from '../../model/removal/index.ts'
import type { AttemptId, Ref, ScopeId } from '../../model/ids.ts'
import type { Contradiction } from '../../providers/contract.ts'
import { type FindingRow, markReported, unswept } from '../../store/findings.ts'
import { appendEvents } from '../../store/events.ts'
import type { Session, Tx } from '../../store/store.ts'
import { event, reportFinding, resolveAbout, type Target } from '../record.ts'
import type { Classified } from './classify.ts'
import type { SweepWork } from './load.ts'
import { membersOf, memberSnapshot, uncoveredMembers, type Recheck, type Rechecks } from '../member-snapshot.ts'

const codeOf = (verdict: Verdict): FindingCode | null => {
  if (!reasonOf(verdict.reason).finding) return null
  switch (verdict.kind) {
    case 'orphan':
      return 'orphan'
    case 'foreign':
      return 'malformed-ref'
    case 'inFlight':
      return 'stuck'
    case 'protected':
      return verdict.reason === 'protected.removal-closed' ? 'left-behind' : 'protected'
    case 'contradiction':
    case 'held':
    case 'missing':
    case 'settling':
    case 'tracked':
    case 'unseen':
      return 'contradiction'
  }
}

/** What a person is to end, or to let go on, says at once who left it so, and why. */
const messageOf = (verdict: Verdict): string => {
  const { text } = reasonOf(verdict.reason)
  const isBlocked = verdict.reason === 'protected.removal-held'
  if (verdict.reason !== 'protected.removal-closed' && !isBlocked) return text
  return `${text} ${verdict.facts
    .slice(1)
    .filter((one) => !isBlocked || one.source === 'removal')
    .map((one) => one.fact)
    .join('; ')}`
}

export const quarantineOf = (row: FindingRow | undefined): Quarantine | null =>
  row === undefined || row.standing_since === null || row.last_complete_at === null
    ? null
    : { fingerprint: row.fingerprint, firstSeenAt: row.standing_since, lastSeenAt: row.last_complete_at, timesSeen: row.complete_sightings }

/** The owner, from the ledger: beside its earlier events also when its row is gone (orphans R84). */
const ownerTarget = (classified: Classified): Target[] =>
  classified.evidence?.ledger
    ? [{ type: 'instance', id: classified.evidence.ledger.ownerId, name: classified.evidence.ledger.ownerName }]
    : []

export interface RecordedFinding {
  classified: Classified
  quarantine: Quarantine | null
  /** What it was fingerprinted as before differs: it was dropped from whatever waited for it. */
  changed: boolean
}

export interface SweepContext {
  sweepId: string
  work: SweepWork
  inventory: Inventory
  scope: string
}

/** By a reason other than orphan it is another finding: the same resource judged anew. */
export const fingerprintOf = (work: SweepWork, classified: Classified, code: FindingCode): string =>
  sha256(fingerprintText(work.backend.provider, classified.group) + (code === 'orphan' ? '' : classified.verdict.reason))

/**
 * How an inventory moves the quarantine of an orphan. A dry run asks the same, and writes nothing.
 * @param still what of it this listing does not show although it is there: one that hides a member neither counts nor resets
 */
export const advanceOrphan = (
  work: SweepWork,
  inventory: Inventory,
  classified: Classified,
  before: FindingRow | undefined,
  recheck: Recheck | null,
): RecordedFinding => {
  const moved = advance(quarantineOf(before), {
    kind: 'orphan',
    fingerprint: fingerprintOf(work, classified, 'orphan'),
    at: inventory.startedAt,
    complete: countsFor(inventory, classified.group.location, work.provider.ownerKind) && recheck?.hidden !== true,
  })
  return { classified, quarantine: moved.kind === 'ended' ? null : moved.quarantine, changed: moved.kind === 'changed' }
}

/** Could this inventory have shown what was told of? Each kind of it must be complete there; of what the provider itself told, every kind. */
export const couldShow = ({ work, inventory }: Pick<SweepContext, 'work' | 'inventory'>, row: FindingRow): boolean => {
  const members = membersOf(row)
  const location = members[0]?.location ?? ''
  const kinds = members.every((one) => one.kind !== undefined) ? members.map((one) => one.kind ?? '') : work.provider.kinds
  return countsFor(inventory, location, work.provider.ownerKind) && kinds.every((kind) => completeCell(inventory, location, kind) !== null)
}

const recordOne = async (
  tx: Tx,
  sweep: SweepContext,
  classified: Classified,
  code: FindingCode,
  before: FindingRow | undefined,
  recheck: Recheck | null,
): Promise<RecordedFinding> => {
  const { work, inventory } = sweep
  const { verdict, group, evidence } = classified
  const recorded =
    code === 'orphan' ? advanceOrphan(work, inventory, classified, before, recheck) : { classified, quarantine: null, changed: false }
  const { quarantine } = recorded
  const listed = group.members.map(memberSnapshot)
  // What this inventory could not show again stays told, as it was.
  const blind = before !== undefined && !couldShow(sweep, before)
  const hidden = recheck?.hidden === true
  const members = [...listed, ...(blind ? uncoveredMembers(inventory, before, listed) : []), ...(recheck?.members ?? [])]
  const facts = recheck === null ? verdict.facts : [...verdict.facts, fact('listing', tx.now, recheck.why)]
  await reportFinding(tx, {
    code,
    project: work.backend.project,
    scope: sweep.scope,
    target: { type: 'resource', id: classified.target, name: group.members[0]?.name ?? classified.target },
    alsoTargets: ownerTarget(classified),
    message: messageOf(verdict),
    evidence: {
      verdict: { kind: verdict.kind, reason: verdict.reason, facts, until: verdict.until },
      judgedAt: tx.now,
      members,
      token: group.token,
    },
    // An incomplete inventory neither counts nor resets: the fingerprint that stands stays with its quarantine.
    fingerprint:
      quarantine?.fingerprint ?? (before !== undefined && (blind || hidden) ? before.fingerprint : fingerprintOf(work, classified, code)),
    sweep: {
      backend: work.backend.name,
      ref: (group.ref ?? null) as Ref | null,
      attempt_id: ((verdict.kind === 'orphan'
        ? verdict.proofs[0]?.attemptId
        : evidence?.attempts.find((one) => one.token === group.token)?.id) ?? null) as AttemptId | null,
      has_machine: members.some(({ kind }) => kind === work.provider.ownerKind) ? 1 : 0,
      standing_since: quarantine?.firstSeenAt ?? null,
      complete_sightings: quarantine?.timesSeen ?? 0,
      last_complete_at: quarantine?.lastSeenAt ?? null,
      sweep_id: sweep.sweepId,
    },
  })
  return recorded
}

/**
 * Repeats the event of each open finding that is due and not dismissed. The gate opens for the same findings, and stays open until they are reported.
 */
export const remindOpen = async (tx: Tx, work: SweepWork): Promise<void> => {
  const open = await tx.db
    .selectFrom('findings')
    .selectAll()
    .where('project', '=', work.backend.project)
    .where('backend', '=', work.backend.name)
    .where('state', '=', 'open')
    .where('dismissed_at', 'is', null)
    .where('reported_at', '<', tx.now)
    .execute()
  const due = open.filter(
    (row) => reportDueAt({ firstSeenAt: row.first_seen_at, reportedAt: row.reported_at }, work.settings.reportEveryMs.value) <= tx.now,
  )
  for (const row of due) await markReported(tx, row.id)
  await appendEvents(
    tx,
    due.map((row) =>
      event(
        tx,
        'finding.standing',
        { code: row.code, message: row.message, timesSeen: row.times_seen },
        {
          project: row.project,
          targets: [
            { type: 'finding', id: row.id, name: row.code },
            { type: row.target_type, id: row.target_id, name: row.target_name },
          ],
        },
      ),
    ),
  )
}

/**
 * What earlier sweeps of this project left standing about resources of this account, through whichever of its backends: two of one account see the same
 * resource, and its quarantine is one (orphans R105).
 */
export const openFindingsOf = (tx: Session, work: SweepWork, scope: string): Promise<FindingRow[]> =>
  tx.db
    .selectFrom('findings')
    .selectAll()
    .where('project', '=', work.backend.project)
    .where('backend', 'is not', null)
    .where('scope', '=', scope as ScopeId)
    .where('state', '=', 'open')
    .where('target_type', '=', 'resource')
    .execute()

/** What the provider itself found at odds with a ref of ours, such as a process that copied one: told, never touched. */
const recordContradiction = async (
  tx: Tx,
  sweep: SweepContext,
  target: string,
  { nativeId, location, why, ref }: Contradiction,
): Promise<void> => {
  await reportFinding(tx, {
    code: 'contradiction',
    project: sweep.work.backend.project,
    scope: sweep.scope,
    target: { type: 'resource', id: target, name: target },
    message: why,
    evidence: { why, members: [{ nativeId, location }] },
    fingerprint: sha256(why),
    sweep: { ...unswept, backend: sweep.work.backend.name, ref: (ref ?? null) as Ref | null, sweep_id: sweep.sweepId },
  })
}

/** The verdict as it was, and beside what it rested on why it still stands. */
const withWhy = (row: FindingRow, why: string, now: number): Record<string, unknown> => {
  const before = JSON.parse(row.evidence) as { verdict?: { facts: Fact[] }; unlisted?: string }
  const facts = before.verdict?.facts.filter((one) => one.fact !== before.unlisted) ?? []
  const verdict = before.verdict && { verdict: { ...before.verdict, facts: [...facts, fact('listing', now, why)] } }
  return { ...before, ...verdict, unlisted: why }
}

/** It stands as it was told, with why it still does; its quarantine begins anew with the next listing that shows it (leases R59). */
const recordUnlisted = (tx: Tx, sweep: SweepContext, row: FindingRow, { why }: Recheck): Promise<void> =>
  reportFinding(tx, {
    code: row.code as FindingCode,
    project: row.project,
    scope: row.scope,
    target: { type: row.target_type, id: row.target_id, name: row.target_name },
    message: why,
    evidence: withWhy(row, why, tx.now),
    fingerprint: sha256(why),
    sweep: {
      backend: sweep.work.backend.name,
      ref: row.ref,
      attempt_id: row.attempt_id,
      standing_since: null,
      complete_sightings: 0,
      last_complete_at: null,
      sweep_id: sweep.sweepId,
    },
  })

/**
 * What is listed of it without a member that hides is judged as less than it is: it stands as it was told, and with its quarantine as that was.
 */
const recordHidden = (tx: Tx, sweep: SweepContext, row: FindingRow, { why }: Recheck): Promise<void> =>
  reportFinding(tx, {
    code: row.code as FindingCode,
    project: row.project,
    scope: row.scope,
    target: { type: row.target_type, id: row.target_id, name: row.target_name },
    message: row.message,
    evidence: withWhy(row, why, tx.now),
    fingerprint: row.fingerprint,
    sweep: {
      backend: sweep.work.backend.name,
      ref: row.ref,
      attempt_id: row.attempt_id,
      standing_since: row.standing_since,
      complete_sightings: row.complete_sightings,
      last_complete_at: row.last_complete_at,
      sweep_id: sweep.sweepId,
    },
  })

/** Writes the findings of one sweep; the caller has checked the fence. Nothing is resolved on the word of an incomplete inventory (I5). */
export const recordFindings = async (
  tx: Tx,
  sweep: SweepContext,
  classified: readonly Classified[],
  contradictions: readonly Contradiction[],
  rechecks: Rechecks,
): Promise<RecordedFinding[]> => {
  const { work } = sweep
  const before = await openFindingsOf(tx, work, sweep.scope)
  const known = new Map(before.map((row) => [`${row.code} ${row.target_id}`, row]))
  const recorded: RecordedFinding[] = []
  const stillOpen = new Set<string>()
  const reportedNow = new Set<string>()
  // What can't be judged just now is neither over nor something else: what was told of it stands.
  const undecided = new Set(
    classified.filter(({ verdict }) => ['inFlight', 'settling', 'unseen'].includes(verdict.kind)).map((one) => one.target),
  )
  const hiding = Map.groupBy(
    before.filter((row) => rechecks.get(row.id)?.hidden === true),
    (row) => row.target_id,
  )
  for (const one of classified) {
    const code = codeOf(one.verdict)
    const hides = undecided.has(one.target) ? [] : (hiding.get(one.target) ?? []).filter((row) => row.code !== code)
    for (const row of hides) {
      const recheck = rechecks.get(row.id)
      if (recheck) await recordHidden(tx, sweep, row, recheck)
      stillOpen.add(`${row.code} ${row.target_id}`)
    }
    if (code === null || hides.length > 0) continue
    const key = `${code} ${one.target}`
    stillOpen.add(key)
    const row = known.get(key)
    // Told as something else until now: what of that is not listed goes on being told here.
    const previous = row ?? before.find((other) => other.target_id === one.target)
    recorded.push(await recordOne(tx, sweep, one, code, row, (previous && rechecks.get(previous.id)) ?? null))
    reportedNow.add(one.target)
  }
  for (const one of contradictions) {
    const target = resourceKey(work.backend.provider, one.location, one.nativeId)
    const key = `contradiction ${target}`
    if (stillOpen.has(key)) continue
    stillOpen.add(key)
    await recordContradiction(tx, sweep, target, one)
  }
  const unlisted = before.filter(
    (row) => !stillOpen.has(`${row.code} ${row.target_id}`) && !undecided.has(row.target_id) && couldShow(sweep, row),
  )
  for (const row of unlisted) {
    const recheck = reportedNow.has(row.target_id) ? null : rechecks.get(row.id)
    if (recheck) await recordUnlisted(tx, sweep, row, recheck)
  }
  // What was told of since it was asked for is asked for by the next sweep.
  const over = unlisted.filter((row) => reportedNow.has(row.target_id) || rechecks.get(row.id) === null)
  for (const [code, rows] of Map.groupBy(over, (row) => row.code))
    await resolveAbout(
      tx,
      'resource',
      rows.map((row) => row.target_id),
      code as FindingCode,
      { project: work.backend.project, scope: sweep.scope },
    )
  return recorded
}
