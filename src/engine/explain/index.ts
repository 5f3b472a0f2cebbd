/**
 * `explain`: the verdict on anything that Leasehold has seen, the facts behind it with source and time, what blocks it, and what would
 * change it. Read-only. It uses a sweep's finding if there is one, else the database records, else (for operators) a fresh read from the
 * provider.
 */
import { iso, isoOrNull } from '../../lib/iso-time.ts'
import type { ExplanationNode } from '../../model/explain/index.ts'
import { isAbandonedByFork } from '../../model/installation/stop.ts'
import { LeaseholdError } from '../../model/errors.ts'
import { isOpenRemoval } from '../../model/removal/state.ts'
import { verdictReasons } from '../../model/sweep/verdict-reasons.ts'
import type { ExplanationNodeView, ExplanationView } from '../../model/wire/index.ts'
import type { Session } from '../../store/store.ts'
import { isOperator, requireFull, seesProject, type Actor } from '../actor.ts'
import type { EngineContext } from '../context.ts'
import { concludeAttempt, concludeAbandoned, concludeForked, concludeOwner } from './conclude.ts'
import { concludeRemoval } from './conclude-removal.ts'
import { explainFleet, explainReturned } from './fleet.ts'
import { explainFinding } from './finding.ts'
import { readLive } from './live-read.ts'
import { leftoverNode, showsRecorded, withLeftovers, withUnswept } from './leftovers.ts'
import { loadOwner, type Owner } from './owner.ts'
import { ownerNodes } from './owner-tree.ts'
import { resolveKeyOrEnded, type Named } from './resolve.ts'
import { explainProject, explainScope } from './project-scope.ts'
import { ownerSeenNode } from './coverage.ts'
import { explainBackend, explainEvent, explainHold, explainSweep } from './records.ts'
import { blocksOfAttempt, boundAttemptOf, loadScene, type Scene } from './scene.ts'
import { withSigns } from './signs.ts'
import { conclusionNode, node, type Conclusion, type Explained } from './types.ts'

const nodeView = (one: ExplanationNode): ExplanationNodeView => ({
  fact: one.fact,
  source: one.source,
  at: isoOrNull(one.at),
  children: one.children.map(nodeView),
})

/**
 * The short answer travels in the tree, as the last children of its root: one node of source `result` with the next thing that will
 * happen, one `then` for each further sentence, and one `next` for each step.
 */
const withOutlook = ({ tree, outlook }: Explained, now: number): ExplanationNode => {
  if (outlook === undefined) return tree
  const sentences = outlook.result.split(/(?<=\.) /).map((text, index) => node(index === 0 ? 'result' : 'then', now, text))
  return { ...tree, children: [...tree.children, ...sentences, ...outlook.next.map((one) => node('next', now, one))] }
}

const view = (key: string, explained: Explained, now: number): ExplanationView => ({
  key,
  type: explained.type,
  subject: explained.subject,
  project: explained.project,
  verdict: explained.verdict,
  reason: explained.reason,
  at: iso(now),
  tree: nodeView(withOutlook(explained, now)),
  heldBack: explained.heldBack.map(({ what, until }) => ({ what, until: isoOrNull(until) })),
  change: explained.change,
})

/**
 * The findings that decide the verdict on an inactive instance, by priority. A copy of a deleted resource is only mentioned here, and
 * explained under its own key.
 */
const weight: Record<string, number> = { orphan: 0, protected: 1, stuck: 2 }
const decisive = (owner: Owner) => {
  const active = owner.instance !== null && ['provisioning', 'idle', 'busy'].includes(owner.instance.state)
  const isEnding =
    owner.instance?.state === 'terminating' && owner.removals.some((row) => row.lease_id !== null && isOpenRemoval(row.state))
  if (active || isEnding) return undefined
  return owner.findings
    .filter((row) => row.code in weight && row.ref === owner.ref)
    .toSorted((a, b) => (weight[a.code] ?? 9) - (weight[b.code] ?? 9))[0]
}

type OfOwner = Extract<Named, { kind: 'owner' }>

const conclude = (named: OfOwner, scene: Scene): Conclusion => {
  const { owner, mode } = scene
  if (owner.leftTo !== null)
    return (owner.attempts.some((one) => isAbandonedByFork(one)) ? concludeAbandoned : concludeForked)(owner.leftTo)
  const removal = owner.removals.find((row) => row.id === named.removalId)
  if (removal) return concludeRemoval(scene, removal)
  const attempt = owner.attempts.find((row) => row.id === named.attemptId)
  const ofAttempt = attempt && attempt.id !== owner.instance?.attempt_id ? concludeAttempt(scene, attempt) : null
  if (ofAttempt) return ofAttempt
  const concluded = concludeOwner(scene)
  return concluded.verdict === 'gone' ? withUnswept(concluded, owner, mode, blocksOfAttempt(scene, boundAttemptOf(owner))) : concluded
}

const explainOwner = async (session: Session, context: EngineContext, named: OfOwner, now: number): Promise<Explained | undefined> => {
  const owner = await loadOwner(session, named.ref, now)
  if (!owner) return undefined
  const finding = named.removalId === undefined && owner.leftTo === null ? decisive(owner) : undefined
  const ofAttempt = named.attemptId === undefined || finding?.attempt_id === named.attemptId
  const concluded = conclude(named, await loadScene(session, context, owner, now))
  if (finding && ofAttempt) {
    const explained = await explainFinding(session, context, finding, now)
    if (concluded.verdict !== 'gone' || showsRecorded(finding, owner)) return { ...explained, type: named.type, subject: named.subject }
    const gone = withLeftovers(concluded, owner, finding, explained)
    const tree = conclusionNode(gone, now, [leftoverNode(finding, explained), ...ownerNodes(owner)])
    return { ...gone, tree, type: named.type, subject: named.subject, project: owner.project }
  }
  const seen = await ownerSeenNode(session, context, owner)
  return {
    ...concluded,
    tree: conclusionNode(concluded, now, [...ownerNodes(owner), ...(seen === null ? [] : [seen])]),
    type: named.type,
    subject: named.subject,
    project: owner.project,
  }
}

const explainNamed = async (
  session: Session,
  context: EngineContext,
  actor: Actor,
  named: Named,
  now: number,
): Promise<Explained | undefined> => {
  switch (named.kind) {
    case 'owner':
      return explainOwner(session, context, named, now)
    case 'finding':
      return explainFinding(session, context, named.row, now)
    case 'sweep':
      return explainSweep(session, named.row, now)
    case 'hold':
      return explainHold(named.row, now)
    case 'event':
      return explainEvent(named.event)
    case 'backend':
      return explainBackend(session, context, named.row, now)
    case 'fleet':
      return explainFleet(session, named.row, now)
    case 'returned':
      return explainReturned(named.lease)
    case 'project':
      return explainProject(session, context, named.row, now)
    case 'scope':
      return explainScope(session, context, actor, named.scope, now)
    case 'nothing':
      return undefined
  }
}

const notFound = (key: string, why: string): LeaseholdError =>
  new LeaseholdError('not_found', `"${key}" was not found, or this token cannot read it${why === '' ? '' : `: ${why}`}`)

const visible = (actor: Actor, explained: Pick<Explained, 'project'>): boolean =>
  explained.project === null ? actor.project === null : seesProject(actor, explained.project)

/**
 * @param key any id, a slug, a ref, `provider/location/native-id`, `project/backend` or `project/fleet`, a project, a scope, or a native id that only one resource has
 * @throws LeaseholdError not_found, also for what belongs to another project
 */
export const explainKey = async (context: EngineContext, actor: Actor, key: string, signal: AbortSignal): Promise<ExplanationView> => {
  requireFull(actor)
  const now = await context.store.now()
  const { named, explained } = await context.store.read(async (session) => {
    const found = await resolveKeyOrEnded(session, actor, key, now, 'explain')
    return { named: found, explained: await explainNamed(session, context, actor, found, now) }
  })
  if (explained) {
    if (!visible(actor, explained)) throw notFound(key, '')
    const kept = named.kind === 'finding' && named.row.code === 'protected' ? named.row.ref : null
    const ref = named.kind === 'owner' ? named.ref : kept
    return view(key, ref === null ? explained : await withSigns(context, explained, ref, signal), now)
  }
  const lookup = await readLive(context, actor, key, signal)
  if (lookup.kind === 'unknown') {
    const advice = 'to look up an unrecorded resource, use provider/location/native-id; for a Swarm release, use "leasehold swarm explain"'
    const bare = /^(?![a-z]{2}_)[^/:]+$/.test(key) && isOperator(actor) ? advice : ''
    throw notFound(key, lookup.why === '' ? bare : lookup.why)
  }
  if (lookup.kind === 'judged') return view(key, lookup.explained, await context.store.now())
  const owned: OfOwner = { kind: 'owner', type: 'resource', ref: lookup.ref, subject: `resource ${key}` }
  const recorded = await context.store.read((session) => explainOwner(session, context, owned, now))
  if (!recorded || !visible(actor, recorded)) throw notFound(key, '')
  const tracked = await withSigns(context, recorded, lookup.ref, signal)
  // This is a companion. The attempt's own resource would have been found in the database.
  const attached = { verdict: 'tracked', reason: 'tracked.attached', text: verdictReasons['tracked.attached'].text }
  const tree = conclusionNode(attached, now, [lookup.seen, ...tracked.tree.children])
  return view(key, { ...tracked, ...attached, tree }, await context.store.now())
}
