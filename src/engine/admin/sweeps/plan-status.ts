/** Reads what has become of each entry of a plan. The stored plan knows only whether an entry was started. */
import type { PruneRemoval } from '../../../model/prune/sweep/unit.ts'
import { blocksOn } from '../../../model/removal/blocks.ts'
import type { RemovalEvidence } from '../../../model/removal/evidence.ts'
import { resourceKey } from '../../../model/removal/identity.ts'
import { objectIn, plannedOf } from '../../../model/removal/record.ts'
import { cleanupState, isOrphanCause } from '../../../model/removal/state.ts'
import type { Block } from '../../../model/status/lease.ts'
import { entryStatus, type Outcome, type Progress } from '../../../model/status/plan.ts'
import { noProject } from '../../../model/sweep/plans.ts'
import type { PlannedRemoval, ShownStatus } from '../../../model/wire/index.ts'
import { rowsIn } from '../../../store/bulk.ts'
import type { Obstacles } from '../../../store/obstacles.ts'
import type { PlanRow } from '../../../store/plans.ts'
import { pruneRemovalsOfReleases } from '../../../store/prune/removals.ts'
import type { RemovalRow } from '../../../store/removals.ts'
import type { Session } from '../../../store/store.ts'
import { droppedOf, entriesOf } from '../../sweep/approved.ts'

/** By target. */
const readBlocks = async (session: Session, plan: PlanRow, obstacles: Obstacles): Promise<Map<string, Block[]>> => {
  const entries = entriesOf(plan)
  const refs = obstacles.holds.length === 0 ? [] : entries.map(({ ref }) => ref)
  const ledger = new Map((await rowsIn(session, 'ledger', 'ref', refs)).map((row) => [row.ref as string, row]))
  const blocksOf = ({ target, ref, members = [] }: PlannedRemoval): Block[] => {
    const owner = ledger.get(ref)
    const { lease } = JSON.parse(owner?.parents ?? '{}') as { lease?: string }
    const place = target.split('/', 2).join('/')
    const names = plan.project === noProject ? [releaseOf(target)] : members.map(({ nativeID }) => nativeID)
    const resourceKeys = [target, ...names.map((name) => `${place}/${name}`)]
    return blocksOn({ resourceKeys, instanceId: owner?.owner_id, leaseId: lease, project: plan.project, scope: plan.scope }, obstacles)
  }
  return new Map(entries.map((entry) => [entry.target, blocksOf(entry)]))
}

const releaseOf = (target: string): string => target.split('/')[2] ?? ''

const groupOutcome = (row: RemovalRow): Outcome => {
  const state = cleanupState({ state: row.state, failedAt: row.failed_at, heldBy: row.held_by })
  if (state === 'gone') return { kind: 'deleted', why: null }
  if (state === 'closed')
    return { kind: row.started_at === null ? 'cancelled' : 'unverified', why: `by ${row.closed_by}: ${row.closed_reason}` }
  if (state === 'held') return { kind: 'blocked', why: `blocked by ${row.held_by}` }
  return { kind: state === 'failed' || state === 'gave-up' ? 'failing' : 'deleting', why: row.error }
}

const groupOutcomes = async (session: Session, plan: PlanRow, started: readonly PlannedRemoval[]): Promise<Map<string, Outcome>> => {
  const refs = started.map(({ ref }) => ref)
  const attemptIds = (await rowsIn(session, 'attempts', 'ref', refs)).map(({ id }) => id)
  const removals = await rowsIn(session, 'removals', 'attempt_id', attemptIds, { order: ['opened_at', 'id'] })
  // A removal that a later plan resumed names that plan, so this plan's own removals only take precedence.
  const isOwn = (row: RemovalRow): number => Number(objectIn<RemovalEvidence>(row.evidence)?.found?.plan?.id === plan.id)
  const since = removals.filter((row) => isOrphanCause(row.cause) && (row.continued_at ?? row.begun_at ?? row.opened_at) >= plan.made_at)
  const ordered = since.toSorted((a, b) => isOwn(a) - isOwn(b))
  return new Map(
    ordered.flatMap((row) =>
      plannedOf(row).map(({ location, nativeId }) => [resourceKey(row.provider, location, nativeId), groupOutcome(row)]),
    ),
  )
}

const releaseOutcome = ({ state, body: { why, failures } }: PruneRemoval): Outcome => {
  if (state === 'gone') return { kind: 'deleted', why: null }
  if (state === 'withdrawn') return { kind: 'cancelled', why }
  if (state === 'residual') return { kind: 'unverified', why }
  return { kind: failures > 0 ? 'failing' : 'deleting', why }
}

const releaseOutcomes = async (session: Session, plan: PlanRow, started: readonly PlannedRemoval[]): Promise<Map<string, Outcome>> => {
  const releases = started.map(({ target }) => releaseOf(target))
  const own = (await pruneRemovalsOfReleases(session, releases)).filter(({ body }) => body.plan === plan.id)
  return new Map(
    started.flatMap(({ target, findingID }) => {
      const removal = own.findLast(({ body }) => body.finding === findingID)
      return removal ? [[target, releaseOutcome(removal)]] : []
    }),
  )
}

/** @param isOutdated a sweep dropped the plan before anyone approved or cancelled it */
export const entriesWithStatus = async (
  session: Session,
  plan: PlanRow,
  { obstacles, isOutdated }: { obstacles: Obstacles; isOutdated: boolean },
): Promise<(PlannedRemoval & { status: ShownStatus })[]> => {
  const entries = entriesOf(plan)
  const pending = new Set(JSON.parse(plan.pending) as string[])
  const dropped = new Map(droppedOf(plan).map((one) => [one.target, one]))
  const started = entries.filter(({ target }) => !pending.has(target) && !dropped.has(target))
  const outcomes = await (plan.project === noProject ? releaseOutcomes : groupOutcomes)(session, plan, started)
  const blocks = await readBlocks(session, plan, obstacles)
  const progressOf = (target: string): Progress => {
    if (isOutdated) return { kind: 'outdated' }
    if (pending.has(target)) return { kind: 'pending' }
    const drop = dropped.get(target)
    if (drop === undefined) return { kind: 'started', outcome: outcomes.get(target) }
    return drop.by === null ? { kind: 'changed' } : { kind: drop.isCancelled ? 'cancelled' : 'skipped', by: drop.by }
  }
  return entries.map((entry) => ({ ...entry, status: entryStatus(plan.state, progressOf(entry.target), blocks.get(entry.target) ?? []) }))
}
