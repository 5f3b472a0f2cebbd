/** Records a sweep's results: one durable finding for each orphan or contradiction, with its quarantine. */
import { sha256 } from '../../lib/sha256.ts'
import type { FindingCode } from '../../model/codes.ts'
import { costText } from '../../model/keeping/report.ts'
import { fingerprintText, advance, type Quarantine } from '../../model/sweep/quarantine.ts'
import { completeCell, countsFor, type Inventory } from '../../model/sweep/inventory.ts'
import { reportDueAt } from '../../model/sweep/index.ts'
import { reasonOf } from '../../model/sweep/verdict-reasons.ts'
import { fact, type Verdict } from '../../model/sweep/verdict-case.ts'
import { resourceKey } from '../../model/removal/identity.ts'
import type { AttemptId, Ref, ScopeId } from '../../model/ids.ts'
import { countRestart, keepsRestarting, restartsText } from '../../model/sweep/restarts.ts'
import { readEvidence, membersOf, type GroupEvidence } from '../../model/findings/evidence.ts'
import type { Contradiction } from '../../providers/contract.ts'
import { type FindingRow, markReported, unswept } from '../../store/findings.ts'
import { rowsIn } from '../../store/bulk.ts'
import { appendEvents } from '../../store/events.ts'
import type { Session, Tx } from '../../store/store.ts'
import { event, reportFinding, resolveAbout, aboutFinding, subjectOf, type Target } from '../record.ts'
import type { Classified } from './classify.ts'
import type { SweepWork } from './load.ts'
import { memberSnapshot, uncoveredMembers, type Recheck, type Rechecks } from '../reports/member-snapshot.ts'

/** The codes of findings about a classified group. */
type GroupCode = 'orphan' | 'malformed-ref' | 'stuck' | 'left-behind' | 'protected' | 'contradiction'

const codeOf = (verdict: Verdict): GroupCode | null => {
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

/** For a closed or blocked removal, the message also says who closed or blocked it, and why. */
const messageOf = (verdict: Verdict): string => {
  const text = verdict.text ?? reasonOf(verdict.reason).text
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

/** The owner from the ledger, so that these events join its earlier ones even after its row is compacted. */
const ownerTarget = (classified: Classified): Target[] =>
  classified.evidence?.ledger
    ? [{ type: 'instance', id: classified.evidence.ledger.ownerId, name: classified.evidence.ledger.ownerName }]
    : []

export interface RecordedFinding {
  classified: Classified
  quarantine: Quarantine | null
  /** The fingerprint has changed, which drops the orphan from any waiting plan. */
  changed: boolean
}

export interface SweepContext {
  sweepId: string
  work: SweepWork
  inventory: Inventory
  scope: string
}

/** Except for orphans, the fingerprint includes the reason, so a new reason counts as a change. */
export const fingerprintOf = (work: SweepWork, classified: Classified, code: FindingCode): string =>
  sha256(fingerprintText(work.backend.provider, classified.group) + (code === 'orphan' ? '' : classified.verdict.reason))

/**
 * Advances an orphan's quarantine. Writes nothing, so dry runs use it too.
 * @param recheck members that exist but are not listed; a listing that hides one neither advances nor resets the quarantine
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

/**
 * Whether this inventory could have shown the finding's members: each of their kinds must be complete. For a contradiction from the
 * provider, which has no kind, all kinds must be.
 */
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
  code: GroupCode,
  before: FindingRow | undefined,
  recheck: Recheck | null,
): Promise<RecordedFinding> => {
  const { work, inventory } = sweep
  const { verdict, group, evidence } = classified
  const recorded =
    code === 'orphan' ? advanceOrphan(work, inventory, classified, before, recheck) : { classified, quarantine: null, changed: false }
  const { quarantine } = recorded
  const listed = group.members.map(memberSnapshot)
  // Members that this inventory could not have shown stay in the finding.
  const blind = before !== undefined && !couldShow(sweep, before)
  const hidden = recheck?.hidden === true
  const members = [
    ...listed,
    ...(blind ? uncoveredMembers(inventory, before, listed) : (classified.unlisted ?? [])),
    ...(recheck?.members ?? []),
  ]
  const facts = recheck === null ? verdict.facts : [...verdict.facts, fact('listing', tx.now, recheck.why)]
  const earlier = before && readEvidence(before).restarts
  const restarts = before && recorded.changed ? countRestart(earlier, membersOf(before), listed) : earlier
  await reportFinding(tx, {
    code,
    project: work.backend.project,
    scope: sweep.scope,
    target: { type: 'resource', id: classified.target, name: group.members[0]?.name ?? classified.target },
    alsoTargets: ownerTarget(classified),
    message: keepsRestarting(restarts) ? `${messageOf(verdict)} ${restartsText(restarts)}` : messageOf(verdict),
    evidence: {
      verdict: {
        kind: verdict.kind,
        reason: verdict.reason,
        text: verdict.text,
        facts,
        until: verdict.until,
        backstop: verdict.backstop,
        discardKeys: verdict.discardKeys,
        signs: verdict.signs,
        guessedLabels: verdict.guessedLabels,
      },
      judgedAt: tx.now,
      members,
      token: group.token,
      restarts,
      lease: classified.evidence?.lease?.id,
    },
    // An incomplete inventory neither advances nor resets the quarantine, so the fingerprint is kept.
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
  const kept = due.flatMap((row) => (row.code === 'protected' ? (row.attempt_id ?? []) : []))
  const attempts = new Map((await rowsIn(tx, 'attempts', 'id', kept)).map((row) => [row.id, row]))
  const withCost = (row: FindingRow): string => {
    const attempt = row.code === 'protected' && row.attempt_id !== null ? attempts.get(row.attempt_id) : undefined
    return attempt ? `${row.message} ${costText(attempt, row.has_machine === 1)}` : row.message
  }
  await appendEvents(
    tx,
    due.map((row) =>
      event(tx, 'finding.standing', { code: row.code, message: withCost(row), timesSeen: row.times_seen }, aboutFinding(row)),
    ),
  )
}

/**
 * The project's open findings about resources in this account, from any of its backends. Backends of one account see the same resources,
 * and share their quarantines. `untracked` findings are not among them.
 */
export const openFindingsOf = (tx: Session, work: { backend: { project: string } }, scope: string): Promise<FindingRow[]> =>
  tx.db
    .selectFrom('findings')
    .selectAll()
    .where('project', '=', work.backend.project)
    .where('backend', 'is not', null)
    .where('scope', '=', scope as ScopeId)
    .where('state', '=', 'open')
    .where('target_type', '=', 'resource')
    .where('code', '<>', 'untracked')
    .execute()

/** Reports a conflict that the provider found with a known ref, such as a process that copied it. The resource is never modified. */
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

/** Keeps the verdict, and adds to its facts why the finding is still open. */
const withWhy = (row: FindingRow, { why, hidden }: Recheck, now: number): GroupEvidence => {
  const before = readEvidence(row)
  const facts = before.verdict?.facts.filter((one) => one.fact !== before.unlisted) ?? []
  const verdict = before.verdict && { verdict: { ...before.verdict, facts: [...facts, fact('listing', now, why)] } }
  return { ...before, ...verdict, unlisted: why, isRetagged: !hidden }
}

/** Reports the finding again as the row has it, and adds the recheck's reason to its evidence. */
const reportAgain = (tx: Tx, sweep: SweepContext, row: FindingRow, recheck: Recheck): Promise<void> =>
  reportFinding(tx, {
    code: row.code as GroupCode,
    project: row.project,
    scope: row.scope,
    target: subjectOf(row),
    message: row.message,
    evidence: withWhy(row, recheck, tx.now),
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

/** Keeps the finding of an unlisted resource open, with the reason. Its quarantine restarts with the next listing that shows it. */
const recordUnlisted = (tx: Tx, sweep: SweepContext, row: FindingRow, recheck: Recheck): Promise<void> => {
  const restarted = { standing_since: null, complete_sightings: 0, last_complete_at: null }
  return reportAgain(tx, sweep, { ...row, ...restarted, message: recheck.why, fingerprint: sha256(recheck.why) }, recheck)
}

/** A listing that hides a member classifies only part of the group, so the finding and its quarantine stay unchanged. */
const recordHidden = reportAgain

/** Writes one sweep's findings. The caller has checked the fence. An incomplete inventory resolves nothing (I5). */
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
  // A resource that cannot be classified now keeps its existing finding.
  const undecided = new Set(
    classified.filter(({ verdict }) => ['inFlight', 'settling', 'unseen'].includes(verdict.kind)).map((one) => one.target),
  )
  // Any other verdict shows that the create is no longer overdue.
  const staysUndecided = (row: FindingRow): boolean => row.code !== 'stuck' && undecided.has(row.target_id)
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
    // If the code has changed, the new finding inherits the unlisted members of the old one.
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
  const unlisted = before.filter((row) => !stillOpen.has(`${row.code} ${row.target_id}`) && !staysUndecided(row) && couldShow(sweep, row))
  for (const row of unlisted) {
    const recheck = reportedNow.has(row.target_id) ? null : rechecks.get(row.id)
    if (recheck) await recordUnlisted(tx, sweep, row, recheck)
  }
  // A finding opened after the recheck has no entry, and waits for the next sweep.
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

/** Notes on the findings that this sweep resolved that a lookup found their machine gone. */
export const recordGone = async (tx: Tx, findingIds: readonly string[]): Promise<void> => {
  for (const row of await rowsIn(tx, 'findings', 'id', findingIds)) {
    if (row.resolved_at !== tx.now) continue
    const evidence = JSON.stringify({ ...readEvidence(row), goneAt: tx.now })
    await tx.db.updateTable('findings').set({ evidence }).where('id', '=', row.id).execute()
  }
}
