/**
 * `explain`: the verdict on anything that Leasehold has seen, the facts behind it with source and time, what blocks it, and what would
 * change it. Read-only. It uses a sweep's finding if there is one, else the database records, else (for operators) a fresh read from the
 * provider.
 */
import { iso, isoOrNull } from '../../lib/iso-time.ts'
import { forecastOf } from '../../model/explain/forecast.ts'
import { type Contents, filesText, forecastView } from '../../model/explain/forecast-text.ts'
import { changeText, stopStep } from '../../model/explain/next-step.ts'
import type { ExplanationNode } from '../../model/explain/index.ts'
import { isAbandonedByFork } from '../../model/installation/stop.ts'
import { LeaseholdError } from '../../model/errors.ts'
import { identitiesOf } from '../../model/removal/record.ts'
import { isOpenRemoval } from '../../model/removal/state.ts'
import { verdictReasons } from '../../model/sweep/verdict-reasons.ts'
import type { ExplanationNodeView, ExplanationView } from '../../model/wire/index.ts'
import { servicesOf } from '../../store/instances.ts'
import { holdById } from '../../store/holds.ts'
import type { Session } from '../../store/store.ts'
import { listedDuplicates } from '../../store/running.ts'
import { isOperator, requireFull, seesProject, type Actor } from '../actor.ts'
import type { EngineContext } from '../context.ts'
import { concludeAttempt, concludeAbandoned, concludeForked, concludeOwner } from './conclude.ts'
import { concludeRemoval } from './conclude-removal.ts'
import { explainFleet, explainReturned } from './fleet.ts'
import { explainFinding } from './finding.ts'
import { findRecorded, findResource } from './find-resource.ts'
import { readLive, type LiveRead } from './live-read.ts'
import { leftoverNode, showsRecorded, withDuplicates, withLeftovers, withUnswept } from './leftovers.ts'
import { loadOwner, type Owner } from './owner.ts'
import { ownerNodes } from './owner-tree.ts'
import { resolveKeyOrEnded, type Named } from './resolve.ts'
import { explainProject, explainScope } from './project-scope.ts'
import { ownerSeenNode } from './coverage.ts'
import { explainBackend, explainEvent, explainHold, explainSweep } from './records.ts'
import { blocksOfAttempt, boundAttemptOf, loadScene, type Scene } from './scene.ts'
import { withSigns, type GroupKey } from './signs.ts'
import { conclusionNode, type Conclusion, type Explained } from './types.ts'
import { isAction, readAfter, type Action } from './after-action.ts'

const nodeView = (one: ExplanationNode): ExplanationNodeView => ({
  fact: one.fact,
  source: one.source,
  at: isoOrNull(one.at),
  children: one.children.map(nodeView),
})

export const explanationView = (key: string, explained: Explained, now: number, action: Action = {}): ExplanationView => {
  const { tree, outlook } = explained
  // The usual steps name the stop's removal, which was rolled back.
  const afterStop = action.afterStop && { next: [stopStep(key, 'stop it')] }
  const future = outlook && { ...forecastOf(outlook), isPreview: isAction(action), ...afterStop }
  const forecast = future && forecastView(future, now)
  const next = forecast?.next ?? explained.next ?? []
  const files = future && filesText(future, explained.contents ?? 'files')
  return {
    key,
    type: explained.type,
    subject: explained.subject,
    ...(explained.name && { name: explained.name }),
    project: explained.project,
    verdict: explained.verdict,
    reason: explained.reason,
    why: tree.why ?? tree.fact,
    at: iso(now),
    ...(forecast ? { forecast } : { next: next.map(({ command, text }) => ({ command, text })) }),
    ...(files ? { files } : {}),
    tree: nodeView(tree),
    heldBack: explained.heldBack.map(({ what, until, kind, holdId }) => ({
      what,
      until: isoOrNull(until),
      ...(kind && { kind }),
      ...(holdId && { holdID: holdId }),
    })),
    change: changeText(next),
  }
}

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
  const { owner } = scene
  if (owner.leftTo !== null)
    return (owner.attempts.some((one) => isAbandonedByFork(one)) ? concludeAbandoned : concludeForked)(owner.leftTo)
  const removal = owner.removals.find((row) => row.id === named.removalId)
  if (removal) return concludeRemoval(scene, removal)
  const attempt = owner.attempts.find((row) => row.id === named.attemptId)
  const ofAttempt = attempt && attempt.id !== owner.instance?.attempt_id ? concludeAttempt(scene, attempt) : null
  if (ofAttempt) return ofAttempt
  const concluded = concludeOwner(scene)
  return concluded.verdict === 'gone' ? withUnswept(concluded, scene, blocksOfAttempt(scene, boundAttemptOf(owner))) : concluded
}

const contentsOf = ({ instance }: Owner): Contents => {
  if (instance?.provider === 'process') return 'shared'
  return instance && Object.keys(servicesOf(instance) ?? {}).length > 0 ? 'services' : 'files'
}

const explainOwner = async (session: Session, context: EngineContext, named: OfOwner, now: number): Promise<Explained | undefined> => {
  const owner = await loadOwner(session, named.ref, now)
  if (!owner) return undefined
  const finding = named.removalId === undefined && owner.leftTo === null ? decisive(owner) : undefined
  const ofAttempt = named.attemptId === undefined || finding?.attempt_id === named.attemptId
  const scene = await loadScene(session, context, owner, now)
  const concluded = conclude(named, scene)
  const isWhole = named.type !== 'resource' && named.attemptId === undefined && named.removalId === undefined
  const unbound = isWhole ? owner.attempts.filter(({ id }) => id !== owner.instance?.attempt_id) : []
  const duplicates = [...(await listedDuplicates(session, unbound)).values()].flat()
  if (finding && ofAttempt) {
    const explained = await explainFinding(session, context, finding, now)
    if (concluded.verdict !== 'gone' || showsRecorded(finding, owner)) return { ...explained, type: named.type, subject: named.subject }
    const gone = withDuplicates(withLeftovers(concluded, owner, finding, explained), scene, duplicates)
    const tree = conclusionNode(gone, now, [leftoverNode(finding, explained), ...ownerNodes(owner)])
    return { ...gone, tree, type: named.type, subject: named.subject, project: owner.project }
  }
  const seen = await ownerSeenNode(session, scene)
  return {
    ...withDuplicates(concluded, scene, duplicates),
    contents: contentsOf(owner),
    tree: conclusionNode(concluded, now, [...ownerNodes(owner), ...(seen === null ? [] : [seen])]),
    type: named.type,
    subject: named.subject,
    project: owner.project,
  }
}

export const explainNamed = async (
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
      return explainFleet(session, context, named.row, now)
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

export interface ExplainOptions extends Action {
  /** Call no provider, which may miss a keep label and an unrecorded resource. */
  recordsOnly?: boolean | undefined
}

/** The native id in `provider/location/native-id`, or a bare one. */
const nativeIdIn = (key: string): string => /^[^/]+\/[^/]+\/(.+)$/.exec(key)?.[1] ?? key

const groupKeyOf = (named: Named, key: string): GroupKey | null => {
  if (named.kind === 'owner')
    return { ref: named.ref, attemptId: named.attemptId ?? null, nativeId: named.type === 'resource' ? nativeIdIn(key) : null }
  if (named.kind !== 'finding' || named.row.ref === null || !['orphan', 'protected'].includes(named.row.code)) return null
  return { ref: named.row.ref, attemptId: named.row.attempt_id, nativeId: key === named.row.id ? null : nativeIdIn(key) }
}

/** The key of a resource whose records prove too little: its tags were unreadable, or it counts as gone without a verified removal. */
const unverifiedKey = async (
  { store }: EngineContext,
  named: Named,
  { type, verdict, reason }: Explained,
  key: string,
): Promise<string | null> => {
  if (reason === 'protected.labels-unreadable' && named.kind === 'finding') return named.row.target_id
  if (type !== 'resource' || (verdict !== 'gone' && verdict !== 'ended')) return null
  const [ref, full] = named.kind === 'owner' ? [named.ref, named.key] : named.kind === 'finding' ? [named.row.ref, key] : []
  if (!full) return null
  // A finding about unreadable tags has no ref, so no record shows what became of its resource.
  if (!ref) return full
  const now = await store.now()
  const owner = await store.read((session) => loadOwner(session, ref, now))
  const isVerified = owner?.removals.some(
    (row) => row.state === 'gone' && identitiesOf(row).some((one) => one.nativeId === nativeIdIn(full)),
  )
  return isVerified ? null : full
}

const explainTracked = async (
  context: EngineContext,
  actor: Actor,
  key: string,
  lookup: LiveRead & { kind: 'tracked' },
  signal: AbortSignal,
) => {
  const now = await context.store.now()
  const owned: OfOwner = { kind: 'owner', type: 'resource', ref: lookup.ref, subject: `resource ${key}` }
  const recorded = await context.store.read((session) => explainOwner(session, context, owned, now))
  if (!recorded || !visible(actor, recorded)) throw notFound(key, '')
  const tracked = await withSigns(context, recorded, { ref: lookup.ref, attemptId: null, nativeId: lookup.nativeId }, signal)
  const conclusion = { verdict: 'tracked', reason: lookup.reason, text: verdictReasons[lookup.reason].text }
  const tree = conclusionNode(conclusion, now, [lookup.seen, ...tracked.tree.children])
  return { explained: { ...tracked, ...conclusion, tree }, ref: lookup.ref, now: await context.store.now() }
}

/**
 * @returns with the ref whose records decided the answer, if any
 * @throws LeaseholdError not_found, also for what belongs to another project; backend_unavailable
 */
export const explainSubject = async (
  context: EngineContext,
  actor: Actor,
  key: string,
  signal: AbortSignal,
  options: ExplainOptions,
): Promise<{ explained: Explained; ref: string | null; now: number }> => {
  requireFull(actor)
  const { recordsOnly } = options
  const { named, explained, now } = await readAfter(context, actor, key, options, async (session, at) => {
    const found = await resolveKeyOrEnded(session, actor, key, at, 'explain')
    return { named: found, explained: await explainNamed(session, context, actor, found, at), now: at }
  })
  if (explained) {
    if (!visible(actor, explained)) throw notFound(key, '')
    const unverified = recordsOnly || isAction(options) ? null : await unverifiedKey(context, named, explained, key)
    const live = unverified === null ? null : await readLive(context, actor, unverified, signal)
    if (live?.kind === 'judged') return { explained: live.explained, ref: null, now: await context.store.now() }
    if (live?.kind === 'tracked' && explained.verdict !== 'gone') return explainTracked(context, actor, key, live, signal)
    const group = groupKeyOf(named, key)
    return {
      explained: group && !recordsOnly ? await withSigns(context, explained, group, signal) : explained,
      ref: group?.ref ?? null,
      now,
    }
  }
  const meant = await (recordsOnly
    ? context.store.read((session) => findRecorded(session, actor, key))
    : findResource(context, actor, key, signal))
  if (meant !== null && meant !== key) return explainSubject(context, actor, meant, signal, options)
  if (recordsOnly) throw notFound(key, '')
  const lookup = await readLive(context, actor, key, signal)
  if (lookup.kind === 'unknown') {
    if (lookup.hasFailed)
      throw new LeaseholdError('backend_unavailable', `"${key}" is not in the records, and ${lookup.why}. Run "leasehold doctor"`)
    const advice = 'no record or backend has that name; for a Swarm release, use "leasehold swarm explain"'
    const bare = /^(?![a-z]{2}_)[^/:]+$/.test(key) && isOperator(actor) && !context.direct ? advice : ''
    throw notFound(key, lookup.why === '' ? bare : lookup.why)
  }
  if (lookup.kind === 'judged') return { explained: lookup.explained, ref: null, now: await context.store.now() }
  return explainTracked(context, actor, key, lookup, signal)
}

type Subject = ReturnType<typeof explainSubject>

/** The answer for after a lift leaves the hold out, so only the present state shows whether it protects `key`. */
const refuseUnrelatedHold = async (context: EngineContext, id: string, key: string, explainPresent: () => Subject): Promise<void> => {
  const hold = await context.store.read((session) => holdById(session, id))
  if (!hold || hold.target_id === key) return
  const { explained } = await explainPresent()
  if (explained.heldBack.some(({ holdId }) => holdId === id)) return
  throw new LeaseholdError('bad_request', `hold ${id} does not protect "${key}"; "leasehold explain ${key}" lists its holds`)
}

/** @param key any id, a slug, a reuse name, a ref, `provider/location/native-id`, `project/backend` or `project/fleet`, a project, a scope, or a native id that only one resource has */
export const explainKey = async (
  context: EngineContext,
  actor: Actor,
  key: string,
  signal: AbortSignal,
  options: ExplainOptions = {},
): Promise<ExplanationView> => {
  const { explained, ref, now } = await explainSubject(context, actor, key, signal, options)
  const { afterLift, recordsOnly } = options
  const explainPresent = () => explainSubject(context, actor, key, signal, { recordsOnly })
  if (afterLift && ref !== null) await refuseUnrelatedHold(context, afterLift, key, explainPresent)
  return explanationView(key, explained, now, options)
}
