/** Lists the running machines, each under a name that resolves to it. */
import { iso } from '../../lib/iso-time.ts'
import { machineEnds, storedPrice } from '../../model/cost.ts'
import { orphanEnd } from '../../model/keeping/report.ts'
import { blockedBy } from '../../model/removal/blocks.ts'
import type { MachineView } from '../../model/wire/index.ts'
import { rowsIn } from '../../store/bulk.ts'
import { readObstacles } from '../../store/obstacles.ts'
import { withOwnerNames } from '../../store/owner-names.ts'
import { listMachineRows, type MachineFilter, type MachineRow } from '../../store/running.ts'
import { existingBearers } from '../../store/slugs.ts'
import { requireFull, type Actor } from '../actor.ts'
import type { EngineContext } from '../context.ts'
import { loadWatched, type Watched } from '../groups/watched.ts'
import { backstopAt } from '../keeping/deadline.ts'
import { requireKnown } from '../reports/validate-filters.ts'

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

/** By attempt id. */
const orphanEnds = async (context: EngineContext, rows: readonly MachineRow[], now: number): Promise<Map<string, string>> => {
  const orphans = await loadMachines(
    context,
    rows.filter(({ kind }) => kind === 'orphan'),
    now,
  )
  return new Map(
    orphans.map((one) => {
      const { attempt, provider } = one
      const isKept = attempt.kept_since !== null
      const isArmed = attempt.power !== 'stopped' && (!isKept || attempt.backstop === 'fixed')
      const sweepsDelete = context.sweepSettings(provider.name).mode.value === 'delete'
      return [attempt.id, orphanEnd({ isKept, sweepsDelete, backstopAt: isArmed ? backstopAt(provider, one) : null, now })]
    }),
  )
}

/** The hold or freeze on each machine whose kind does not show one, by attempt id. */
const blocksOf = async (context: EngineContext, rows: readonly MachineRow[], now: number): Promise<Map<string, string | null>> => {
  const { holds, frozenScopes } = await context.store.read((session) => readObstacles(session, now))
  const freezes = frozenScopes.filter((one) => typeof one === 'string')
  if (holds.length === 0 && freezes.length === 0) return new Map()
  const machines = await loadMachines(
    context,
    rows.filter(({ kind }) => kind !== 'held' && kind !== 'orphan'),
    now,
  )
  return new Map(machines.map(({ attempt, target }) => [attempt.id, blockedBy(target, holds, freezes)]))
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
  const ends = await orphanEnds(context, rows, now)
  const blocks = await blocksOf(context, rows, now)
  const endOf = ({ kind, attempt_id: id }: MachineRow): string => {
    if (kind === 'orphan') return ends.get(id) ?? machineEnds.orphan
    const block = blocks.get(id)
    return block ? `${machineEnds[kind]} (blocked by ${block})` : machineEnds[kind]
  }
  return rows.map((row) => ({
    kind: row.kind,
    name: row.stray_key ?? (sole.has(row.subject) ? row.name : row.subject),
    title: row.name,
    endedBy: endOf(row),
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
