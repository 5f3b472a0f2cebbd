/** Explains a project or an account: its managed resources, what blocks its removals, and its latest sweeps. */
import { counted } from '../../lib/counted.ts'
import { isoOrNull } from '../../lib/iso-time.ts'
import type { ExplanationNode, Blocker } from '../../model/explain/index.ts'
import type { Step } from '../../model/explain/next-step.ts'
import { circuitOpenUntil, circuitText } from '../../model/sweep/index.ts'
import type { ScopeId } from '../../model/ids.ts'
import type { BackendRow } from '../../store/backends.ts'
import { listCircuits } from '../../store/circuits.ts'
import { everyScope, listFreezes, activeHolds, type FreezeRow, type HoldRow } from '../../store/holds.ts'
import type { ProjectRow } from '../../store/projects.ts'
import { listSweeps } from '../../store/sweeps.ts'
import type { Session } from '../../store/store.ts'
import type { Actor } from '../actor.ts'
import type { EngineContext } from '../context.ts'
import { freezeNode, holdNode } from './owner-tree.ts'
import { obstacles } from './scene.ts'
import { conclusionNode, node, type Explained } from './types.ts'

interface Place {
  backends: readonly BackendRow[]
  holds: readonly HoldRow[]
  freezes: readonly FreezeRow[]
}

const backendNode = async (session: Session, context: EngineContext, row: BackendRow, now: number): Promise<ExplanationNode> => {
  const [newest] = await listSweeps(session, { project: row.project, backend: row.name, limit: 1 })
  const { mode } = context.sweepSettings(row.provider)
  const state = row.deleted_at === null ? '' : ', deleted and draining'
  return node(
    'backend',
    row.created_at,
    `backend ${row.project}/${row.name} of ${row.provider}${row.scope === null ? '' : ` in ${row.scope}`}${state}`,
    [
      node('mode', now, `Sweep mode is ${mode.value} (${mode.origin})`),
      newest === undefined
        ? null
        : node(
            'sweep',
            newest.finished_at ?? newest.started_at,
            `Latest sweep ${newest.id} ended ${newest.outcome ?? 'without an outcome'}`,
          ),
    ],
  )
}

type Counted = { state: string; count: number | string | bigint }
const countsText = (rows: readonly Counted[], one: string, none: string): string =>
  rows.length === 0 ? none : `${one}: ${rows.map(({ state, count }) => `${Number(count)} ${state}`).join(', ')}`

/** Counts by state, without terminated instances. */
const instancesIn = (session: Session, column: 'project' | 'scope', value: string, project: string | null): Promise<Counted[]> =>
  session.db
    .selectFrom('instances')
    .select(['state', (select) => select.fn.countAll().as('count')])
    .where(column, '=', value as never)
    .where('state', '<>', 'terminated')
    .$if(project !== null, (query) => query.where('project', '=', project as string))
    .groupBy('state')
    .orderBy('state')
    .execute()

const findingsIn = (session: Session, column: 'project' | 'scope', value: string, project: string | null): Promise<Counted[]> =>
  session.db
    .selectFrom('findings')
    .select(['code as state', (select) => select.fn.countAll().as('count')])
    .where(column, '=', value as never)
    .where('state', '=', 'open')
    .$if(project !== null, (query) => query.where('project', '=', project as string))
    .groupBy('code')
    .orderBy('code')
    .execute()

const commonNodes = async (
  session: Session,
  context: EngineContext,
  column: 'project' | 'scope',
  value: string,
  place: Place,
  project: string | null,
  now: number,
): Promise<ExplanationNode[]> => [
  ...(await Promise.all(place.backends.map((row) => backendNode(session, context, row, now)))),
  node('instance', now, countsText(await instancesIn(session, column, value, project), 'box records', 'no box records')),
  node('finding', now, countsText(await findingsIn(session, column, value, project), 'open findings', 'no open findings')),
  ...place.holds.map(holdNode),
  ...place.freezes.map(freezeNode),
]

const lifts = (blocks: readonly Blocker[]): Step[] => blocks.flatMap(({ lift }) => lift ?? [])

export const explainProject = async (session: Session, context: EngineContext, row: ProjectRow, now: number): Promise<Explained> => {
  const backends = await session.db.selectFrom('backends').selectAll().where('project', '=', row.name).orderBy('name').execute()
  const scopes: readonly (string | null)[] = backends.map((one) => one.scope)
  const holds = (await activeHolds(session, now)).filter((hold) => hold.target_type === 'project' && hold.target_id === row.name)
  const freezes = (await listFreezes(session)).filter((freeze) => freeze.scope === everyScope || scopes.includes(freeze.scope))
  const heldBack = obstacles(holds, freezes)
  const draining = row.deleted_at !== null
  const text = draining
    ? `The project is deleted${backends.length === 0 ? ' and has no remaining resources' : '; its backends are swept until they are empty'}.`
    : `The project has ${counted(backends.length, 'backend')}.`
  const verdict = draining ? 'ended' : heldBack.length > 0 ? 'held' : 'tracked'
  return {
    type: 'project',
    project: row.name,
    subject: `project ${row.name}`,
    verdict,
    reason: null,
    tree: conclusionNode({ verdict, reason: null, text }, row.deleted_at ?? row.created_at, [
      node('project', row.created_at, 'Created'),
      ...(await commonNodes(session, context, 'project', row.name, { backends, holds, freezes }, null, now)),
    ]),
    heldBack,
    next: lifts(heldBack),
  }
}

/**
 * Undefined if no backend or attempt has used the account.
 * @param actor sees only the backends of its project
 */
export const explainScope = async (
  session: Session,
  context: EngineContext,
  actor: Actor,
  scope: string,
  now: number,
): Promise<Explained | undefined> => {
  const backends = await session.db
    .selectFrom('backends')
    .selectAll()
    .where('scope', '=', scope as ScopeId)
    .$if(actor.project !== null, (query) => query.where('project', '=', actor.project as string))
    .orderBy('project')
    .orderBy('name')
    .execute()
  const used = await session.db
    .selectFrom('attempts')
    .select('opened_at')
    .where('scope', '=', scope as ScopeId)
    .$if(actor.project !== null, (query) => query.where('project', '=', actor.project as string))
    .orderBy('opened_at')
    .limit(1)
    .executeTakeFirst()
  const first = backends.length === 0 ? used?.opened_at : Math.min(...backends.map((row) => row.created_at))
  if (first === undefined) return undefined
  const holds = (await activeHolds(session, now)).filter((hold) => hold.target_type === 'scope' && hold.target_id === scope)
  const freezes = (await listFreezes(session)).filter((freeze) => freeze.scope === everyScope || freeze.scope === scope)
  const circuits = (await listCircuits(session)).filter((row) => row.scope === scope)
  const stops = obstacles(holds, freezes)
  const open = circuits.flatMap((row): Blocker[] => {
    const until = circuitOpenUntil({ openUntil: row.open_until }, now)
    return until === null ? [] : [{ what: `open circuit breaker (${row.provider}): scheduled sweeps are paused`, until }]
  })
  const verdict = stops.length > 0 ? 'held' : backends.length === 0 ? 'ended' : 'tracked'
  const text =
    backends.length === 0 ? 'No backend uses this account any more.' : `The account is used by ${counted(backends.length, 'backend')}.`
  return {
    type: 'scope',
    project: actor.project,
    subject: `scope ${scope}`,
    verdict,
    reason: null,
    tree: conclusionNode({ verdict, reason: null, text }, first, [
      ...(await commonNodes(session, context, 'scope', scope, { backends, holds, freezes }, actor.project, now)),
      ...circuits.map((row) =>
        node('circuit', row.failed_at, circuitText({ ...row, openUntil: isoOrNull(circuitOpenUntil({ openUntil: row.open_until }, now)) })),
      ),
    ]),
    heldBack: [...stops, ...open],
    next: lifts(stops),
  }
}
