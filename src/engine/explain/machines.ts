/** Lists the running machines, each under a name that resolves to it. */
import { iso } from '../../lib/iso-time.ts'
import { storedPrice } from '../../model/cost.ts'
import { forecastOf, type Outlook } from '../../model/explain/forecast.ts'
import { forecastView } from '../../model/explain/forecast-text.ts'
import { isLive } from '../../model/lease/index.ts'
import { blockedBy } from '../../model/removal/blocks.ts'
import type { ForecastView, MachineView } from '../../model/wire/index.ts'
import { rowsIn } from '../../store/bulk.ts'
import { readObstacles } from '../../store/obstacles.ts'
import { withOwnerNames } from '../../store/owner-names.ts'
import { listMachineRows, type MachineFilter, type MachineRow } from '../../store/running.ts'
import { existingBearers } from '../../store/slugs.ts'
import { requireFull, type Actor } from '../actor.ts'
import type { EngineContext } from '../context.ts'
import { loadWatched, type Watched } from '../groups/watched.ts'
import { hasCode } from '../leases/named-boxes.ts'
import { requireKnown } from '../reports/validate-filters.ts'
import { liveOutlook } from './conclude.ts'
import { explainNamed } from './index.ts'
import { resolveKey } from './resolve.ts'
import { backstopOf, hasAccountProblem } from './scene.ts'
import { sharingReads } from './shared-reads.ts'

/** The ids of the live leases whose slug no other machine has had, so that every command resolves it to them. */
const soleBearers = async (
  { store }: EngineContext,
  { project }: Actor,
  rows: readonly MachineRow[],
  now: number,
): Promise<Set<string>> => {
  const slugs = rows.filter(({ kind }) => kind === 'lease').map(({ name }) => name)
  const bearers = await store.read((session) => existingBearers(session, slugs, { project, now }))
  const bySlug = Map.groupBy(bearers, ({ slug }) => slug)
  return new Set(bearers.filter(({ slug, box }) => box === 'live' && bySlug.get(slug)?.length === 1).map(({ id }) => id))
}

const loadMachines = async (context: EngineContext, rows: readonly MachineRow[], now: number): Promise<Watched[]> => {
  const ids = rows.map((row) => row.attempt_id)
  if (ids.length === 0) return []
  return loadWatched(context, await context.store.read((session) => rowsIn(session, 'attempts', 'id', ids)), now)
}

/** Most machines have a live lease and nothing that keeps them, so their outlooks are read together. By attempt id. */
const plainOutlooks = async (context: EngineContext, rows: readonly MachineRow[], now: number): Promise<Map<string, Outlook>> => {
  const { holds, frozenScopes } = await context.store.read((session) => readObstacles(session, now))
  const leased = rows.filter(({ kind }) => kind === 'lease')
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

/** What `explain` would say from the records alone, in the order of the rows. */
const forecastsOf = async (context: EngineContext, actor: Actor, rows: readonly MachineRow[], now: number): Promise<ForecastView[]> => {
  const plain = await plainOutlooks(context, rows, now)
  return context.store.read(async (own) => {
    const session = sharingReads(own)
    const explainedOutlook = async (row: MachineRow): Promise<Outlook | undefined> => {
      const named = await resolveKey(session, actor, row.stray_key ?? row.subject, now).catch((error: unknown) => {
        // Two accounts have a machine of that name.
        if (hasCode(error, 'bad_request')) return resolveKey(session, actor, row.attempt_id, now)
        throw error
      })
      return (await explainNamed(session, context, actor, named, now))?.outlook
    }
    const forecasts: ForecastView[] = []
    for (const row of rows) {
      const outlook = plain.get(row.attempt_id) ?? (await explainedOutlook(row))
      forecasts.push(forecastView(forecastOf(outlook ?? { next: [] }), now))
    }
    return forecasts
  })
}

/** The machines that `costs.running` counts. @throws LeaseholdError forbidden, not_found */
export const listMachines = async (
  context: EngineContext,
  actor: Actor,
  { project, ...filter }: MachineFilter & { project?: string },
): Promise<MachineView[]> => {
  requireFull(actor)
  const rows = await context.store.read(async (session) =>
    withOwnerNames(session, await listMachineRows(session, await requireKnown(context, session, actor, { project }), filter)),
  )
  const now = await context.store.now()
  const sole = await soleBearers(context, actor, rows, now)
  const forecasts = await forecastsOf(context, actor, rows, now)
  return rows.map((row, at) => ({
    kind: row.kind,
    name: row.stray_key ?? (sole.has(row.subject) ? row.name : row.subject),
    title: row.name,
    ...(forecasts[at] && { endedBy: forecasts[at].brief, forecast: forecasts[at] }),
    project: row.project,
    owner: row.owner,
    ...(row.ownerName ? { ownerName: row.ownerName } : {}),
    backend: row.backend,
    location: row.location,
    cloudID: row.native_id,
    subject: { type: row.subject_type, id: row.subject },
    createdAt: iso(row.started_at),
    price: storedPrice(row),
  }))
}
