/**
 * The sweep pipeline, with one row per backend. A due backend is listed only if there is a reason. The results and their events are written
 * in one transaction, under the row's fence.
 */
import { errorText } from '../../lib/redact.ts'
import { uuidv7Hex } from '../../lib/ids.ts'
import type { ApprovalWait } from '../../model/sweep/approval-wait.ts'
import { entriesToApprove, mostApprovable, waitingPlanOf } from '../../model/sweep/limits.ts'
import { afterSweep, nextDue, sweepOutcome, type Ended, type SweepFacts } from '../../model/sweep/index.ts'
import { followUpAt } from '../../model/sweep/follow-up.ts'
import { eligibleAt } from '../../model/sweep/quarantine.ts'
import { deletesOrphans, type SweepMode } from '../../model/settings/sweep.ts'
import { isIssuedAfter } from '../../model/installation/stop.ts'
import type { Rewind } from '../../model/sweep/own-identity.ts'
import { reasonOf } from '../../model/sweep/verdict-reasons.ts'
import { unlocked, stillLocked } from '../../store/due.ts'
import { setBackendScope } from '../../store/backends.ts'
import { lockScope, rememberScope } from '../../store/scopes.ts'
import { finishSweep, insertSweep } from '../../store/sweeps.ts'
import type { Tx } from '../../store/store.ts'
import type { ScopeId } from '../../model/ids.ts'
import { resolveStranded, recordAccount } from '../backends/account.ts'
import { dropBackend } from '../backends/leave.ts'
import type { EngineContext } from '../context.ts'
import { checkMachines } from '../leases/check-machine.ts'
import type { RowLock, PipelineSpec } from '../pipeline/index.ts'
import { systemActor } from '../record.ts'
import { reportOf, type Trigger } from './report.ts'
import { recordDenied } from './denied.ts'
import { recordFindings, recordGone, remindOpen, type RecordedFinding } from './findings.ts'
import { endVanishedCharges, recordOrphanCharges } from './charges.ts'
import { recordCircuit } from './circuit.ts'
import { readGate, type Gate } from './gate.ts'
import { recordSanityCheck } from './sanity-check.ts'
import { settleIdle } from './idle.ts'
import { loadSweep, type SweepWork } from './load.ts'
import { approvalOf, holdsMet, loadApproved, settleGranted, writePlan } from './approved.ts'
import { beginPlan, beginsNow, countsIn, eligibleOrphans, planSweep, type Planned } from './plan.ts'
import type { OrphanEntry } from './removal-evidence.ts'
import { isDrained, nothingOpen } from './drain.ts'
import { inspect, type Inspection } from './run.ts'
import type { Inspected } from './inspected.ts'
import { recordSightings } from './sightings.ts'
import { probeDenied } from './probe.ts'
import { resolveConflicts } from './recheck-conflicts.ts'
import { recordNewer } from './record-newer.ts'
import { currentRewinds, recordStaleLedger, stoppedSince } from './stale-ledger.ts'
import { recordUntracked } from './untracked.ts'
import { recordVanished } from './vanished.ts'
import { recordCells, type Watermarks } from './watermarks.ts'
import { orphanWait } from './approval-wait.ts'
import { recordWaiting } from './waiting-plan.ts'
import { listingFailure } from '../../model/sweep/inventory.ts'
import { recordHealth } from '../backends/health.ts'
import { healthOfSweep } from './health.ts'

const nothingFound = {
  verdicts: {},
  deletionsFailed: [],
  deletionsInProgress: 0,
  inQuarantine: 0,
  awaitingApproval: 0,
  awaitingLimit: 0,
  changed: 0,
  newlyDenied: 0,
}

type Values = Partial<{
  clean_at: number | null
  clean_mode: string | null
  failures: number
  listed_at: number
  outcome: string
  let_pass: null
  follow_up_at: number | null
}>

/** Unlocks and reschedules the row. An override is used up only by a sweep that listed, and only if it existed when the sweep began. */
const reschedule = async (tx: Tx, work: SweepWork, given: Values, failures: number, circuitUntil: number | null): Promise<void> => {
  const row = await tx.db.selectFrom('cleanups').select(['requested_at', 'let_pass']).where('id', '=', work.cleanup.id).executeTakeFirst()
  const { let_pass: used, ...values } = given
  // A request that arrived during this sweep needs another one, so the row is due again at once.
  const again = row !== undefined && row.requested_at !== null && row.requested_at !== work.cleanup.requested_at
  const regular = nextDue(tx.now, work.settings.intervalMs.value, failures, Math.random(), circuitUntil)
  const followUp = Math.max(values.follow_up_at ?? Infinity, circuitUntil ?? 0)
  const due = again ? tx.now : Math.min(regular, followUp)
  await tx.db
    .updateTable('cleanups')
    .set({ ...values, ...(used === null && row?.let_pass === work.cleanup.let_pass ? { let_pass: null } : {}), ...unlocked(due) })
    .where('id', '=', work.cleanup.id)
    .execute()
}

interface Recorded {
  facts: SweepFacts
  plan: Planned | null
  /** When the quarantines end that this sweep started; null if it started none. */
  quarantineEndsAt: number | null
}

/** The facts that decide a sweep's outcome. Dry runs use this too. */
export const factsOf = (
  inspected: Inspected,
  recorded: readonly RecordedFinding[],
  decided: { eligible: number; plan: Planned | null; newlyDenied: number },
): SweepFacts => {
  const { plan } = decided
  const waiting = waitingPlanOf(plan?.decision)
  const awaitingApproval = entriesToApprove(waiting).length
  const later = plan?.decision.kind === 'begin' ? plan.decision.later.length : 0
  const orphans = recorded.filter((one) => one.classified.verdict.kind === 'orphan').length
  return {
    listing: 'listed',
    inventory: inspected.inventory,
    verdicts: inspected.verdicts,
    settlingUntil: inspected.classified.reduce(
      (last, { verdict }) => Math.max(last, verdict.kind === 'settling' ? (verdict.until ?? 0) : 0),
      0,
    ),
    deletionsFailed: plan?.failing ?? [],
    deletionsInProgress: (plan?.inProgress ?? 0) + (plan === null ? 0 : beginsNow(plan).length),
    inQuarantine: orphans - decided.eligible,
    isFrozen: plan?.isFrozen === true,
    awaitingApproval,
    awaitingLimit: later + (waiting?.entries.length ?? 0) - awaitingApproval,
    changed: recorded.filter((one) => one.changed).length,
    newlyDenied: decided.newlyDenied,
    hidden: [...inspected.rechecks.values()].filter((one) => one?.hidden === true).length,
    notSeen: inspected.vanished.filter((one) => !one.proved && one.absence !== null).length,
  }
}

export const factsWithout = (inspection: Exclude<Inspection, Inspected>): SweepFacts => ({
  ...nothingFound,
  listing: inspection.kind === 'stranded' ? 'stranded' : 'raised',
  inventory: null,
})

/** Stores the account at the first listing, so that a later change of account is detected. */
const keepScope = async (tx: Tx, work: SweepWork, { scope, account }: Inspected): Promise<void> => {
  await rememberScope(tx, { name: scope as ScopeId, provider: work.backend.provider, description: account })
  await setBackendScope(tx, work.backend.project, work.backend.name, scope as ScopeId)
}

/** Plans the deletions, and begins those that are approved or within the limits. During a stop, only refs issued since then are planned. */
const planOrphans = async (
  tx: Tx,
  work: SweepWork,
  inspected: Inspected,
  orphans: readonly OrphanEntry[],
  sweepId: string,
  wait: ApprovalWait,
): Promise<Planned | null> => {
  const { scope, inventory, oursInScope } = inspected
  const since = await stoppedSince(tx, scope)
  const eligible = orphans.filter(
    ({ recorded }) => since === undefined || isIssuedAfter({ since }, recorded.classified.evidence?.ledger?.issuedAt),
  )
  if (since !== undefined && eligible.length === 0) return null
  // During a stop, an approved plan that names other orphans waits instead of dropping them.
  const waiting = new Set(orphans.filter((one) => !eligible.includes(one)).map(({ target }) => target))
  const approved = (await loadApproved(tx, work)).filter(({ pending }) => !pending.some(({ target }) => waiting.has(target)))
  const counts = countsIn(work, inventory)
  const topology = work.provider.topology?.(work.config)
  const basis = { project: work.backend.project, scope, sweepId, inventory, topology, ownerKind: work.provider.ownerKind }
  const plan = await planSweep(
    tx,
    {
      project: basis.project,
      scope,
      ownerKind: work.provider.ownerKind,
      eligible,
      approved,
      counts,
      oursInScope,
      limits: work.limits,
      wait,
      mode: work.settings.mode.value,
    },
    tx.now,
  )
  for (const one of plan.granted) {
    const approval = await approvalOf(tx, one.id)
    await beginPlan(tx, one.begin, { ...basis, plan: { id: one.id, size: one.begin.length, ...(approval ? { approval } : {}) } })
  }
  await settleGranted(tx, work, plan.granted, holdsMet(inspected.classified))
  const { decision } = plan
  if (decision.kind === 'begin')
    await beginPlan(tx, decision.entries, { ...basis, plan: { id: decision.id, size: decision.entries.length } })
  const shown = waitingPlanOf(decision)
  if (shown !== null && shown.entries.length <= mostApprovable)
    await writePlan(tx, work, { id: shown.id, scope, entries: shown.entries, oursInScope, why: shown.why, madeBy: systemActor })
  return plan
}

const recordInspected = async (
  tx: Tx,
  work: SweepWork,
  inspected: Inspected,
  sweepId: string,
  rewinds: readonly Rewind[],
): Promise<Recorded> => {
  if (work.backend.scope === null) await keepScope(tx, work, inspected)
  const sweep = { sweepId, work, inventory: inspected.inventory, scope: inspected.scope }
  const recorded = await recordFindings(tx, sweep, inspected.classified, inspected.listing.contradictions, inspected.rechecks)
  await recordGone(tx, inspected.gone)
  await resolveConflicts(tx, work.backend.project, inspected.scope, inspected.endedConflicts)
  await recordSightings(tx, work, inspected.classified)
  await recordUntracked(tx, sweep, inspected.untracked)
  await recordOrphanCharges(tx, work, inspected)
  await recordVanished(tx, work, inspected.inventory, inspected.vanished)
  await recordSanityCheck(tx, work, inspected)
  await recordStaleLedger(tx, inspected.scope, rewinds)
  const newlyDenied = await recordDenied(tx, work, inspected)
  await resolveStranded(tx, work.cleanup, inspected.scope)
  const eligible = eligibleOrphans(work, inspected.inventory, recorded, tx.now)
  // Backends of one account share its limits, so they plan one at a time.
  await lockScope(tx, inspected.scope)
  const wait = await orphanWait(tx, work, inspected.scope, inspected.oursInScope, inspected.endedWaits)
  const plan = deletesOrphans(work.settings.mode.value) ? await planOrphans(tx, work, inspected, eligible, sweepId, wait) : null
  await recordWaiting(tx, work, inspected, plan, wait)
  await remindOpen(tx, work)
  const started = recorded.find(({ quarantine }) => quarantine?.firstSeenAt === inspected.inventory.startedAt)?.quarantine
  return {
    plan,
    // A listing counts only if it begins after the previous one.
    quarantineEndsAt: started ? Math.max(eligibleAt(started, work.settings.graceMs.value), tx.now + 1) : null,
    facts: factsOf(inspected, recorded, { eligible: eligible.length, plan, newlyDenied }),
  }
}

const apply = async (
  context: EngineContext,
  lock: RowLock,
  work: SweepWork,
  inspection: Inspection,
  trigger: Trigger,
): Promise<Ended | null> =>
  context.store.write(async (tx) => {
    // An adoption locks the installation before this backend's row, so this does too.
    const rewinds = inspection.kind === 'inspected' ? await currentRewinds(tx, inspection) : []
    // A worker that lost its lock writes no finding, event or watermark (I3).
    if ((await stillLocked(tx, 'cleanups', [lock])).size === 0) return null
    const mode: SweepMode = work.settings.mode.value
    const sweepId = `sw_${uuidv7Hex(tx.now)}`
    const { facts, plan, quarantineEndsAt } =
      inspection.kind === 'inspected'
        ? await recordInspected(tx, work, inspection, sweepId, rewinds)
        : { facts: factsWithout(inspection), plan: null, quarantineEndsAt: null }
    if (inspection.kind === 'stranded') await recordAccount(tx, work.cleanup, inspection.reached)
    const ended = sweepOutcome(facts)
    const watermarks: Watermarks = inspection.kind === 'inspected' ? await recordCells(tx, work, inspection, ended) : new Map()
    const circuitUntil = await recordCircuit(tx, work, inspection)
    const health = healthOfSweep(context, work, inspection)
    if (health) await recordHealth(tx, work.backend, health)
    // A denied listing is cheap, so it is repeated at the usual interval, and a granted permission is soon noticed.
    const isDenied = inspection.kind === 'inspected' && listingFailure(inspection.inventory)?.cause === 'denied'
    const reported =
      circuitUntil === null
        ? ended
        : {
            ...ended,
            why: [...ended.why, `the circuit breaker of ${work.backend.scope} is open until ${new Date(circuitUntil).toISOString()}`],
          }
    const startedAt = inspection.kind === 'inspected' ? inspection.listing.startedAt : inspection.startedAt
    const before = {
      cleanAt: work.cleanup.clean_at,
      cleanMode: work.cleanup.clean_mode as SweepMode | null,
      failures: work.cleanup.failures,
    }
    const after = afterSweep(before, ended, startedAt, work.marginMs, mode)
    await insertSweep(tx, {
      id: sweepId,
      project: work.backend.project,
      backend: work.backend.name,
      scope: (inspection.kind === 'inspected' ? inspection.scope : null) as ScopeId | null,
      mode,
    })
    await finishSweep(tx, sweepId, ended.outcome, JSON.stringify(reportOf(inspection, mode, trigger, plan, reported, tx.now, watermarks)))
    const drained =
      inspection.kind === 'inspected' && ended.outcome === 'clean' && isDrained(work, inspection) && (await nothingOpen(tx, work))
    const followUp = followUpAt({
      mode,
      trigger: trigger.reasons.includes('requested') ? 'requested' : 'scheduled',
      startedAt,
      intervalMs: work.settings.intervalMs.value,
      failures: after.failures,
      plannedAt: work.cleanup.follow_up_at,
      quarantineEndsAt,
    })
    if (drained) await dropBackend(tx, work.backend)
    else
      await reschedule(
        tx,
        work,
        {
          clean_at: after.cleanAt,
          clean_mode: after.cleanMode,
          failures: after.failures,
          listed_at: startedAt,
          outcome: ended.outcome,
          follow_up_at: followUp,
          ...(inspection.kind === 'inspected' ? { let_pass: null } : {}),
        },
        isDenied ? 0 : after.failures,
        circuitUntil,
      )
    return ended
  })

const closedGate: Gate = { reasons: [], denied: false, circuitOpenUntil: null }

/** Probes the denied kinds only if nothing else opens the gate and the circuit breaker is closed. */
const triggerOf = async (context: EngineContext, work: SweepWork, gate: Gate, signal: AbortSignal): Promise<Trigger> => {
  if (gate.reasons.length > 0 || !gate.denied || gate.circuitOpenUntil !== null) return { reasons: gate.reasons }
  const probes = await probeDenied(context, work, signal)
  return { reasons: [...probes.values()].includes('allowed') ? ['permission-appeared'] : [], probes }
}

/** Logs error-level verdicts at every sweep, such as a stuck instance or an active one without provisioning data. */
const logErrorVerdicts = (context: EngineContext, work: SweepWork, { classified }: Inspected): void => {
  for (const { target, verdict, evidence } of classified)
    if (reasonOf(verdict.reason).level === 'error')
      context.log.error(
        { backend: work.cleanup.id, target, reason: verdict.reason, ref: evidence?.ref ?? null, owner: evidence?.ledger?.ownerId ?? null },
        reasonOf(verdict.reason).text,
      )
}

/** A sweep whose results cannot be written counts as failed, so it backs off instead of restarting at once. */
const applyOrFail = async (...given: Parameters<typeof apply>): Promise<Ended | null> => {
  const [context, lock, work, inspection] = given
  try {
    return await apply(...given)
  } catch (error) {
    context.log.error({ backend: lock.id, error: errorText(error) }, 'could not record the results of a sweep')
    const failures = work.cleanup.failures + 1
    const listed = inspection.kind === 'inspected' ? inspection.listing.startedAt : inspection.startedAt
    await context.store.write(async (tx) => {
      if ((await stillLocked(tx, 'cleanups', [lock])).size > 0)
        await reschedule(tx, work, { failures, listed_at: listed, outcome: 'failed' }, failures, null)
    })
    return null
  }
}

/** Lists once more if it has recorded groups that are newer than a restored backup, so that this sweep classifies them by their records. */
const inspectAndRecord = async (context: EngineContext, lock: RowLock, work: SweepWork): Promise<Inspection> => {
  const first = await inspect(context, work, lock.signal)
  const hasRecorded = first.kind === 'inspected' && (await recordNewer(context, lock, work, first))
  return hasRecorded ? inspect(context, work, lock.signal) : first
}

export const sweepPipeline = (context: EngineContext): PipelineSpec => ({
  name: 'sweep',
  table: 'cleanups',
  capacity: 8,
  patient: true,
  settle: (now) => settleIdle(context, now),
  async process(lock) {
    const work = await loadSweep(context, lock.id)
    if (!work)
      return context.store.write(async (tx) => {
        if ((await stillLocked(tx, 'cleanups', [lock])).size > 0)
          await tx.db.updateTable('cleanups').set(unlocked(null)).where('id', '=', lock.id).execute()
      })
    const now = await context.store.now()
    const gate = work.settings.mode.value === 'off' ? closedGate : await context.store.read((session) => readGate(session, work, now))
    const trigger = await triggerOf(context, work, gate, lock.signal)
    const { reasons } = trigger
    // A requested sweep runs even while the circuit breaker is open.
    const waits = gate.circuitOpenUntil !== null && !reasons.includes('requested')
    if (reasons.length === 0 || waits)
      return context.store.write(async (tx) => {
        if ((await stillLocked(tx, 'cleanups', [lock])).size === 0) return
        if (reasons.length === 0) await reschedule(tx, work, {}, 0, null)
        else await tx.db.updateTable('cleanups').set(unlocked(gate.circuitOpenUntil)).where('id', '=', lock.id).execute()
      })
    const { provider, scope } = work.backend
    if (scope !== null) await context.budgets.admit({ provider, scope, burst: context.providers.get(provider)?.accountBurst }, 'read')
    const inspection = await inspectAndRecord(context, lock, work)
    if (inspection.kind === 'raised') context.log.warn({ backend: lock.id, error: inspection.error }, 'a sweep failed')
    const ended = await applyOrFail(context, lock, work, inspection, trigger)
    if (ended !== null && inspection.kind === 'inspected') {
      logErrorVerdicts(context, work, inspection)
      const unlisted = inspection.vanished.flatMap(({ unseen, absence }) => (absence !== null && unseen.leased ? [unseen.ref] : []))
      await checkMachines(context, work, unlisted, lock.signal)
      await endVanishedCharges(context, work, inspection, lock.signal)
    }
    context.log.info({ backend: lock.id, outcome: ended?.outcome ?? 'lost its lock', why: ended?.why ?? [] }, 'sweep ended')
    context.signals.wake('remove')
    if (work.settings.mode.value === 'approve') context.signals.wake('backstop')
    context.signals.changed(`sweep:${lock.id}`)
  },
})
