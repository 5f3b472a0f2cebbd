/** Deletion plans: created on demand, reviewed, and approved by their hash (I8). */
import { counted } from '../../../lib/counted.ts'
import { iso, isoOrNull } from '../../../lib/iso-time.ts'
import { sha256 } from '../../../lib/sha256.ts'
import { LeaseholdError } from '../../../model/errors.ts'
import { allowedPerPlan, mostApprovable, planId, shortPlanId, type PlanEntry } from '../../../model/sweep/limits.ts'
import { blockedBy } from '../../../model/removal/blocks.ts'
import type { PlanView } from '../../../model/wire/index.ts'
import { appendEvents } from '../../../store/events.ts'
import { listPlans as list, lockPlan, planById, plansByPrefix, type PlanRow } from '../../../store/plans.ts'
import type { Session, Tx } from '../../../store/store.ts'
import { ownerOf, requireApprover, requireFull, requireOperator, seesProject, type Actor } from '../../actor.ts'
import type { EngineContext } from '../../context.ts'
import { requireKnown } from '../../reports/validate-filters.ts'
import { event, resolveAbout } from '../../record.ts'
import { readObstacles } from '../../../store/obstacles.ts'
import { droppedOf, entriesOf, planTargets, writePlan } from '../../sweep/approved.ts'
import { dryRun } from '../../sweep/dry-run.ts'
import { eachBounded } from '../../../lib/bounded.ts'
import { ownerNameOf } from '../../../store/owner-names.ts'
import { auditOperator, requireReason } from '../../operator-audit.ts'
import { requestSweepOf } from '../../../store/cleanups.ts'
import { backendsFor, workFor, type SweepInput } from './sweeps.ts'
import { noProject, projectOf } from '../../../model/sweep/plans.ts'
import { bindRefs, joinWait } from '../../../model/sweep/approval-wait.ts'
import { readEvidenceOf } from '../../../model/findings/evidence.ts'
import { lockScope } from '../../../store/scopes.ts'
import { openAbout } from '../../../store/findings.ts'
import { loadWait, planPlace, saveWait } from '../../sweep/approval-wait.ts'
import { refOf } from '../../sweep/plan.ts'
import { isDeletedByPlan, planStatus } from '../../../model/status/plan.ts'
import { orphanBackstops } from '../../explain/orphan-backstops.ts'
import { deletesOrphans } from '../../../model/settings/sweep.ts'
import { unfinishedPlanIds } from '../leases/removal-review.ts'
import { lastCancellations, lastCancelledOf } from './plan-history.ts'
import { splitPlan } from './plan-split.ts'
import { entriesWithStatus, isOutdated, type EntryWithStatus } from './plan-status.ts'

const atOnce = 4
/** Hex digits after `pl_`. A shorter prefix could match a plan that was not reviewed. */
const shortestPrefix = 12

const view = (row: PlanRow, removals: PlanView['removals']): PlanView => ({
  id: row.id,
  project: row.project,
  backend: row.backend,
  provider: row.provider,
  scope: row.scope,
  state: row.state,
  why: row.why,
  removals,
  pending: JSON.parse(row.pending) as string[],
  dropped: droppedOf(row).map((one) => one.target),
  held: droppedOf(row).flatMap(({ target, by, isCancelled }) => (by === null || isCancelled ? [] : [{ target, by }])),
  oursInScope: row.ours,
  madeBy: row.made_by,
  madeAt: iso(row.made_at),
  seenAt: iso(row.seen_at),
  approvedBy: row.approved_by,
  approvedAt: isoOrNull(row.approved_at),
  approvalReason: row.approval_reason,
  settledAt: isoOrNull(row.settled_at),
})

type Successor = Pick<PlanView, 'warning' | 'successorID'>

/** Empty unless the plan is outdated. */
const successorOf = async (session: Session, row: PlanRow): Promise<Successor> => {
  if (!isOutdated(row)) return {}
  const [current] = await list(session, { project: row.project, backend: row.backend, state: 'waiting', limit: 1 })
  const next = current ? `review the current one with "leasehold plans ${shortPlanId(current.id)}"` : 'no plan waits for approval now'
  return { warning: `this plan is outdated, and shows its resources as they were; ${next}`, ...(current && { successorID: current.id }) }
}

const namedViews = async (context: EngineContext, rows: readonly PlanRow[]): Promise<PlanView[]> => {
  const now = await context.store.now()
  return context.store.read(async (session) => {
    const views: PlanView[] = []
    for (const row of rows) {
      const madeByName = await ownerNameOf(session, row.made_by)
      const { entries, findings } = await entriesWithStatus(session, context, row, now)
      const approved = new Set(row.state === 'approved' ? entries.filter(isDeletedByPlan).map(({ target }) => target) : [])
      const backstops = await orphanBackstops(session, context, findings, now, approved)
      const cancellations = await lastCancellations(session, row)
      const removals = entries.map((entry) => {
        const backstop = backstops.get(entry.findingID ?? '')
        const lastCancelled = cancellations.get(entry.target)
        return { ...entry, ...(backstop && { backstop }), ...(lastCancelled && { lastCancelled }) }
      })
      const status = planStatus(
        row.state,
        removals.map((one) => one.status),
      )
      views.push({
        ...view(row, removals),
        status,
        ...(await successorOf(session, row)),
        ...(await lastCancelledOf(session, row)),
        ...(madeByName === null ? {} : { madeByName }),
      })
    }
    return views
  })
}

const namedView = async (context: EngineContext, row: PlanRow): Promise<PlanView> => (await namedViews(context, [row]))[0] as PlanView

export const planNotFound = (key: string): LeaseholdError =>
  new LeaseholdError('not_found', `no plan "${key}" exists, or this token cannot read it; "leasehold plans" lists them`)

/** @param key the id, or a unique prefix of it */
export const resolvePlan = async (session: Session, actor: Actor, key: string): Promise<PlanRow> => {
  const hash = key.startsWith('pl_') ? key.slice(3) : key
  if (!/^[0-9a-f]{1,64}$/.test(hash)) throw planNotFound(key)
  if (hash.length < shortestPrefix)
    throw new LeaseholdError('bad_request', `"${key}" is too short: give at least ${shortestPrefix} characters of the plan's hash`)
  const rows = (await plansByPrefix(session, `pl_${hash}`, 3)).filter((row) => seesProject(actor, row.project))
  if (rows.length > 1) throw new LeaseholdError('bad_request', `"${key}" matches several plans: give more characters of the hash`)
  const [row] = rows
  if (!row) throw planNotFound(key)
  return row
}

/**
 * Saves the eligible orphans as waiting plans, with the evidence for each. Starts no removal, whatever the mode and limits.
 * Outside `delete` mode, the plan binds: its orphans need approval from then on, in every mode.
 * @returns one plan per backend with eligible orphans
 * @throws LeaseholdError forbidden, not_found, sweep_disabled; the signal's reason
 */
export const makePlans = async (context: EngineContext, actor: Actor, input: SweepInput, signal: AbortSignal): Promise<PlanView[]> => {
  requireOperator(actor)
  const made = await eachBounded(await backendsFor(context, actor, input), atOnce, async (backend) => {
    const work = await workFor(context, backend)
    const askedAt = await context.store.now()
    const { eligible, report } = await dryRun(context, work, signal)
    if (eligible === null)
      throw new LeaseholdError('sweep_disabled', `backend "${backend.name}" could not be listed: ${report.error ?? report.why.join('; ')}`)
    if (eligible.entries.length === 0) return null
    if (eligible.entries.length > mostApprovable)
      throw new LeaseholdError(
        'bad_request',
        `backend "${backend.name}": ${eligible.entries.length} groups are eligible for deletion, but a plan can have at most ${mostApprovable}, so that it can be reviewed`,
      )
    const id = planId(eligible.entries satisfies readonly PlanEntry[], sha256)
    return context.store.write(async (tx) => {
      await lockScope(tx, eligible.scope)
      // The plan started during the listing. Saving it again would make it wait, and lose its approver.
      const before = await lockPlan(tx, id)
      if (before?.state === 'begun' && (before.settled_at ?? 0) >= askedAt) return before
      const place = planPlace(backend, eligible.scope)
      const wait = await loadWait(tx, place, work.limits)
      const refs = eligible.entries.map(refOf)
      // Orphans that already wait for a person count towards no limit.
      const unbound = refs.filter((ref) => !wait.bound?.includes(ref))
      const limited = unbound.length > allowedPerPlan(eligible.oursInScope, work.limits) ? joinWait(wait, unbound, work.limits) : wait
      await saveWait(tx, place, work.settings.mode.value === 'delete' ? limited : bindRefs(wait, refs))
      await writePlan(tx, work, { ...eligible, id, why: null, madeBy: ownerOf(actor) })
      return planById(tx, id)
    })
  })
  const rows = made.flatMap((row) => (row ? [row] : []))
  return namedViews(context, rows)
}

export const listPlans = async (
  context: EngineContext,
  actor: Actor,
  input: { project?: string; backend?: string; state?: PlanRow['state']; open?: boolean; limit: number },
): Promise<PlanView[]> => {
  requireFull(actor)
  const rows = await context.store.read(async (session) => {
    const project = await requireKnown(context, session, actor, input)
    const filter = { project, backend: input.backend ?? null, state: input.state ?? null, limit: input.limit }
    return list(session, input.open ? { ...filter, openOr: await unfinishedPlanIds(session, project) } : filter)
  })
  return namedViews(context, rows)
}

/** @throws LeaseholdError not_found, bad_request for too little of a hash */
export const getPlan = async (context: EngineContext, actor: Actor, key: string): Promise<PlanView> => {
  requireFull(actor)
  const row = await context.store.read((session) => resolvePlan(session, actor, key))
  const plan = await namedView(context, row)
  if (plan.state !== 'waiting') return plan
  const heldNow = plan.removals.filter(({ status }) => status?.code === 'held').map(({ target }) => target)
  const warning = obstacle(context, actor, row, [])
  return { ...plan, heldNow, ...(warning !== null && { warning }) }
}

/** Why the actor cannot approve the plan, or null. */
const obstacle = (context: EngineContext, actor: Actor, row: PlanRow, entries: readonly EntryWithStatus[]): string | null => {
  const statuses = entries.map(({ status }) => status)
  const state = row.state === 'begun' ? planStatus(row.state, statuses).text : row.state
  if (row.state !== 'waiting') return `it is ${state}${row.approved_by === null ? '' : `, approved by ${row.approved_by}`}`
  if (context.fourEyes && row.made_by === ownerOf(actor))
    return `${actor.name} created this plan, and fourEyes requires a different approver`
  // Prune has its own opt-ins, and plans only what they allow.
  if (row.project === noProject) return null
  const mode = context.sweepSettings(row.provider).mode
  if (deletesOrphans(mode.value)) return null
  const remedy = mode.origin === 'default' ? 'Set sweeps.mode to approve' : "Change this provider's mode to approve where it is set"
  return `sweeps of "${row.provider}" are in mode ${mode.value} (${mode.origin}), so no orphan is deleted, even with approval. ${remedy}, restart the coordinator, and approve again`
}

/**
 * Warns of what blocks an approved plan; null if nothing does. A freeze or stop only delays it, but an entry that is on hold at the next
 * sweep is dropped.
 */
const stoppedText = async (context: EngineContext, row: PlanRow): Promise<string | null> => {
  const now = await context.store.now()
  const { holds, frozenScopes } = await context.store.read((session) => readObstacles(session, now))
  const by = entriesOf(row).flatMap(({ target }) => {
    const about = { resourceKeys: [target], instanceId: '', leaseId: null, project: row.project, scope: row.scope }
    // A held entry is dropped under a freeze too, so the hold comes first.
    const hold = blockedBy(about, holds, [])
    const stop = hold ?? blockedBy(about, [], frozenScopes)
    return stop === null ? [] : [{ target, stop, isHold: hold !== null }]
  })
  if (by.length === 0) return null
  const describe = (some: typeof by, what: string): string[] => {
    const which = [...new Set(some.map((one) => one.stop))].join(', ')
    return some.length === 0 ? [] : [`${some.length} of ${counted(entriesOf(row).length, 'removal')} ${what} ${which}`]
  }
  const kept = describe(
    by.filter((one) => one.isHold),
    'will be dropped from the plan if the requested sweep still finds',
  )
  return [
    ...describe(
      by.filter((one) => !one.isHold),
      'cannot start yet: blocked by',
    ),
    ...kept,
  ].join('; ')
}

/** @returns its entries, without those that went in another way @throws LeaseholdError plan_not_waiting */
const requireApprovable = async (
  tx: Tx,
  context: EngineContext,
  actor: Actor,
  row: PlanRow,
  shownId: string,
): Promise<EntryWithStatus[]> => {
  const removals = (await entriesWithStatus(tx, context, row, tx.now)).entries.filter(({ status }) => status.code !== 'elsewhere')
  const which = row.id === shownId ? 'each entry' : 'each chosen entry'
  const nothingLeft = `nothing is left to approve: ${which} is held, has changed or went in another way; see "leasehold plans ${shortPlanId(shownId)}"`
  const refusal = (await successorOf(tx, row)).warning ?? obstacle(context, actor, row, removals)
  const why = refusal ?? (removals.some(isDeletedByPlan) ? null : nothingLeft)
  if (why !== null) throw new LeaseholdError('plan_not_waiting', `plan ${shortPlanId(shownId)}: ${why}`)
  return removals
}

/**
 * Requests a sweep, which starts exactly the plan's entries and drops those that have changed.
 * @param only approves just these entries, as a plan of their own
 * @throws LeaseholdError forbidden, not_found, bad_request, plan_not_waiting
 */
export const approvePlan = async (
  context: EngineContext,
  actor: Actor,
  key: string,
  reason: string,
  only?: readonly string[],
): Promise<PlanView> => {
  requireApprover(actor)
  requireReason(reason)
  const known = await context.store.read((session) => resolvePlan(session, actor, key))
  const approved = await context.store.write(async (tx) => {
    // Sweeps of the account take the same lock to plan.
    if (only) await lockScope(tx, known.scope)
    const shown = await lockPlan(tx, known.id)
    if (!shown) throw planNotFound(key)
    const whole = await requireApprovable(tx, context, actor, shown, shown.id)
    const row = only ? await splitPlan(tx, context, shown, only) : shown
    const removals = row === shown ? whole : await requireApprovable(tx, context, actor, row, shown.id)
    const { id } = row
    await tx.db
      .updateTable('plans')
      .set({ state: 'approved', approved_by: actor.name, approved_at: tx.now, approval_reason: reason })
      .where('id', '=', id)
      .execute()
    const backendId = `${row.project}/${row.backend}`
    const finding = await openAbout(tx, 'plan-waiting', 'backend', backendId)
    if (finding && readEvidenceOf('plan-waiting', finding).plan === shown.id) await resolveAbout(tx, 'backend', [backendId], 'plan-waiting')
    const payload = { removals: removals.length, reason }
    await appendEvents(tx, [event(tx, 'plan.approved', payload, { project: projectOf(row), actor: actor.name, targets: planTargets(row) })])
    await auditOperator(
      tx,
      actor,
      { project: projectOf(row), scope: row.scope },
      {
        action: 'approve-plan',
        plan: id,
        backend: row.backend,
        madeBy: row.made_by,
        reason,
        removals: removals.map(({ target, rule, fingerprint, ref }) => ({ target, rule, fingerprint, ref })),
      },
    )
    if (row.project !== noProject) await requestSweepOf(tx, [{ project: row.project, name: row.backend }])
    return (await planById(tx, id)) as PlanRow
  })
  context.signals.wake('sweep')
  const warning = await stoppedText(context, approved)
  const plan = await namedView(context, approved)
  return { ...plan, ...(warning === null ? {} : { warning }) }
}
