/** The forecasts of a list's rows: what `explain` would say from the records alone. No provider is called. */
import { forecastOf, type Outlook } from '../../model/explain/forecast.ts'
import { forecastView } from '../../model/explain/forecast-text.ts'
import { undecided } from '../../model/explain/sweep-outlook.ts'
import { isLive } from '../../model/lease/index.ts'
import { blockedBy } from '../../model/removal/blocks.ts'
import type { FindingView, ForecastView, LeaseView } from '../../model/wire/index.ts'
import { attemptById } from '../../store/attempts.ts'
import { rowsIn } from '../../store/bulk.ts'
import { readObstacles } from '../../store/obstacles.ts'
import { machinesNamed, type MachineRow } from '../../store/running.ts'
import type { Session } from '../../store/store.ts'
import type { Actor } from '../actor.ts'
import type { EngineContext } from '../context.ts'
import { loadWatched, type Watched } from '../groups/watched.ts'
import { hasCode } from '../leases/named-boxes.ts'
import { liveOutlook } from './conclude.ts'
import { explainNamed } from './index.ts'
import { loadOwner } from './owner.ts'
import { resolveKey } from './resolve.ts'
import { backstopOf, blocksOfAttempt, hasAccountProblem, loadScene, withBackstopOf } from './scene.ts'
import { sharingReads } from './shared-reads.ts'

interface Subject {
  /** What to pass to `explain`. */
  key: string
  attemptId?: string
  isLeased?: boolean
  members?: { location: string; nativeId: string }[]
}

const loadMachines = async (context: EngineContext, rows: readonly Subject[], now: number): Promise<Watched[]> => {
  const ids = rows.flatMap((row) => row.attemptId ?? [])
  if (ids.length === 0) return []
  return loadWatched(context, await context.store.read((session) => rowsIn(session, 'attempts', 'id', ids)), now)
}

/** Most machines have a live lease and nothing that keeps them, so their outlooks are read together. By attempt id. */
const plainOutlooks = async (context: EngineContext, rows: readonly Subject[], now: number): Promise<Map<string, Outlook>> => {
  const { holds, frozenScopes } = await context.store.read((session) => readObstacles(session, now))
  const leased = rows.filter(({ isLeased }) => isLeased)
  const outlooks = new Map<string, Outlook>()
  const reported = await context.store.read(({ db }) =>
    db.selectFrom('findings').select('target_id').where('state', '=', 'open').where('code', 'in', ['not-seen', 'backstop-lost']).execute(),
  )
  const reportedIds = new Set(reported.map((row) => row.target_id))
  const troubled = new Map<string, boolean>()
  for (const machine of await loadMachines(context, leased, now)) {
    const { attempt, instance, lease, provider, target } = machine
    if (!lease || !isLive(lease.state) || instance?.state !== 'busy' || instance.not_found_since !== null) continue
    if (blockedBy(target, holds, frozenScopes) !== null || reportedIds.has(instance.id)) continue
    const account = `${attempt.project}/${attempt.backend} ${attempt.scope}`
    if (!troubled.has(account))
      troubled.set(account, await context.store.read((session) => hasAccountProblem(session, provider.name, attempt, now)))
    if (troubled.get(account)) continue
    const backstop = backstopOf(provider, machine, now)
    outlooks.set(attempt.id, { ...liveOutlook(lease, provider), backstop: backstop && { ...backstop, isPostponed: false } })
  }
  return outlooks
}

/** A duplicate that was too young to be classified has no finding, but its attempt shows what blocks it and when its backstop fires. */
const unclassifiedOutlook = async (session: Session, context: EngineContext, row: Subject, now: number): Promise<Outlook | undefined> => {
  const attempt = row.attemptId === undefined ? undefined : await attemptById(session, row.attemptId)
  const owner = attempt && (await loadOwner(session, attempt.ref, now))
  if (!owner) return undefined
  const scene = await loadScene(session, context, owner, now)
  const outlook: Outlook = { ...undecided(scene), blocks: blocksOfAttempt(scene, attempt, row.members) }
  return withBackstopOf(scene, { outlook }, { attempt, isPostponed: false }).outlook
}

/** In the order of the rows. */
const forecastsOf = async (context: EngineContext, actor: Actor, rows: readonly Subject[]): Promise<ForecastView[]> => {
  const now = await context.store.now()
  const plain = await plainOutlooks(context, rows, now)
  return context.store.read(async (own) => {
    const session = sharingReads(own)
    const explainedOutlook = async (row: Subject): Promise<Outlook | undefined> => {
      const { key, attemptId } = row
      const named = await resolveKey(session, actor, key, now).catch((error: unknown) => {
        // Two accounts have a machine of that name.
        if (!hasCode(error, 'bad_request')) throw error
        return attemptId === undefined ? ({ kind: 'nothing' } as const) : resolveKey(session, actor, attemptId, now)
      })
      if (named.kind === 'nothing') return unclassifiedOutlook(session, context, row, now)
      return (await explainNamed(session, context, actor, named, now))?.outlook
    }
    const forecasts: ForecastView[] = []
    for (const row of rows) {
      const outlook = plain.get(row.attemptId ?? '') ?? (await explainedOutlook(row))
      forecasts.push(forecastView(forecastOf(outlook ?? { next: [] }), now))
    }
    return forecasts
  })
}

export type ForecastRow = MachineRow & { forecast: ForecastView }

export const withMachineForecasts = async (context: EngineContext, actor: Actor, rows: readonly MachineRow[]): Promise<ForecastRow[]> => {
  const subjects = rows.map((row) => ({
    key: row.stray_key ?? row.subject,
    attemptId: row.attempt_id,
    isLeased: row.kind === 'lease',
    members: [{ location: row.location, nativeId: row.native_id }],
  }))
  const forecasts = await forecastsOf(context, actor, subjects)
  return rows.map((row, at) => ({ ...row, forecast: forecasts[at] as ForecastView }))
}

/** A lease that has a running machine gets that machine's forecast. */
export const withLeaseForecasts = async <Lease extends Partial<LeaseView>>(
  context: EngineContext,
  actor: Actor,
  leases: readonly Lease[],
): Promise<Lease[]> => {
  const ids = leases.flatMap(({ id }) => id ?? [])
  const rows = await context.store.read((session) => machinesNamed(session, actor.project, ids))
  const current = rows.filter((row) => row.stray_key === null)
  const machines = await withMachineForecasts(context, actor, current)
  const forecasts = new Map(machines.map(({ subject, forecast }) => [subject, forecast]))
  return leases.map((lease) => {
    const forecast = forecasts.get(lease.id ?? '')
    return forecast ? { ...lease, forecast } : lease
  })
}

export const withTargetForecasts = async <Row extends { target: string }>(
  context: EngineContext,
  actor: Actor,
  rows: readonly Row[],
): Promise<(Row & { forecast: ForecastView })[]> => {
  const subjects = rows.map(({ target }) => ({ key: target }))
  const forecasts = await forecastsOf(context, actor, subjects)
  return rows.map((row, at) => ({ ...row, forecast: forecasts[at] as ForecastView }))
}

/** Only open findings about an orphan, protected or not, get a forecast. */
export const withOrphanForecasts = async (
  context: EngineContext,
  actor: Actor,
  findings: readonly FindingView[],
): Promise<FindingView[]> => {
  const orphans = findings.filter(({ code, state }) => state === 'open' && (code === 'orphan' || code === 'protected'))
  const subjects = orphans.map(({ id }) => ({ key: id }))
  const forecasts = await forecastsOf(context, actor, subjects)
  return findings.map((finding) => {
    const forecast = forecasts[orphans.indexOf(finding)]
    return forecast ? { ...finding, forecast } : finding
  })
}
