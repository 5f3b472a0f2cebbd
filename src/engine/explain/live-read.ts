/**
 * Explains a resource that the database does not know, such as an unmanaged resource, a copy that no sweep has seen, or a live machine's
 * disk. Lists its location and classifies it as a sweep would. Writes nothing.
 */
import { withDeadline } from '../../lib/deadline.ts'
import { errorText } from '../../lib/redact.ts'
import { explain, type ExplanationNode } from '../../model/explain/index.ts'
import { withNotes, type Outlook } from '../../model/explain/forecast.ts'
import { advice, step } from '../../model/explain/next-step.ts'
import { outlooks, undecided } from '../../model/explain/sweep-outlook.ts'
import { cellsNot } from '../../model/sweep/inventory.ts'
import { isVerifiedManaged } from '../../model/sweep/verdict-case.ts'
import { resourceKey } from '../../model/removal/identity.ts'
import type { ScopeId } from '../../model/ids.ts'
import type { FoundResource, ListedResource, ResourceIdentity } from '../../providers/contract.ts'
import { listBackends } from '../../store/backends.ts'
import { rowsIn } from '../../store/bulk.ts'
import { isOperator, type Actor } from '../actor.ts'
import type { EngineContext } from '../context.ts'
import { manualSteps } from '../remove/remaining.ts'
import { classifyAll, seal, type Classified } from '../sweep/classify.ts'
import { listScope } from '../sweep/listing.ts'
import { policyOf, unenrolledWork, type SweepWork } from '../sweep/load.ts'
import { memberSnapshot } from '../reports/member-snapshot.ts'
import { withMembers, type Tokens } from './member.ts'
import { concludeOwner } from './conclude.ts'
import { settingsNode } from './coverage.ts'
import { loadOwner } from './owner.ts'
import { blocksOfAttempt, checkAccount, loadScene, withBackstopOf, type Scene } from './scene.ts'
import { conclusionNode, node, type Explained } from './types.ts'

const deadlineMs = 45_000

export type LiveRead =
  /** `ref`: the ref in its tags, if any. `token`: the immutable attempt token of a resource without a ref. */
  | { kind: 'judged'; explained: Explained; ref: string | null; token?: string | null }
  /** An active instance is bound to the resource, or to the one that it is attached to. */
  | { kind: 'tracked'; reason: 'tracked.bound' | 'tracked.attached'; ref: string; nativeId: string; seen: ExplanationNode }
  /** `why` is shown to the caller. */
  | { kind: 'unknown'; why: string; hasFailed?: boolean }

interface Key {
  provider: string
  location: string
  nativeId: string
}

/** Wraps the provider to call `seen` when a listing shows the resource. */
const watched = (work: SweepWork, key: Key, seen: (one: ListedResource) => void): SweepWork => {
  const { provider } = work
  const list: SweepWork['provider']['list'] = async function* (locations, config, call) {
    for await (const item of provider.list(locations, config, call)) {
      if (item.type === 'page')
        for (const one of item.resources) if (one.resource.location === key.location && one.resource.nativeId === key.nativeId) seen(one)
      yield item
    }
  }
  return { ...work, provider: Object.defineProperty(Object.create(provider) as SweepWork['provider'], 'list', { value: list }) }
}

const placeNode = (work: SweepWork, now: number): ExplanationNode =>
  node('listing', now, `Listed the location through backend ${work.backend.project}/${work.backend.name} (read-only)`)

const explainClassified = (
  work: SweepWork,
  classified: Classified,
  { attempts, scene }: { attempts: Tokens; scene: Scene | undefined },
  key: string,
  now: number,
): Explained => {
  const { verdict, group } = classified
  const members = group.members.map(({ resource }) => resource)
  const attempt = scene?.owner.attempts.find((one) => one.token === group.token)
  const { mode, graceMs } = work.settings
  const explained = explain({
    subject: `resource ${key}`,
    target: key,
    verdict,
    judgedAt: now,
    quarantine: null,
    mode: mode.value,
    graceMs: graceMs.value,
    plan: null,
    stoppedBy: null,
    ...(scene ? { stops: blocksOfAttempt(scene, attempt, members) } : {}),
    manual: manualSteps(members as ResourceIdentity[], work.provider, work.config),
    now,
  })
  const verdictTree = withMembers(explained.tree, classified.group.members.map(memberSnapshot), attempts)
  const tree = {
    ...verdictTree,
    children: [...verdictTree.children, settingsNode(work.backend.provider, work.settings, now), placeNode(work, now)],
  }
  const answer = { ...explained, tree, type: 'resource', project: work.backend.project, verdict: verdict.kind, reason: verdict.reason }
  // A create or a removal is at work on its ref, and decides instead of sweeps.
  if (scene && verdict.kind === 'inFlight' && scene.owner.instance?.state !== 'busy' && scene.owner.instance?.state !== 'terminated')
    return {
      ...answer,
      outlook: withNotes(concludeOwner(scene).outlook ?? { next: [] }, 'This assumes that it is not a copy with the same tags.'),
    }
  return scene && group.owner && verdict.kind !== 'tracked'
    ? withBackstopOf(scene, answer, { attempt, isPostponed: false, seenAt: now })
    : answer
}

const explainContradiction = (work: SweepWork, key: string, why: string, now: number): Explained => {
  const base = { verdict: 'contradiction', reason: null }
  const tree = conclusionNode({ ...base, text: why }, now, [placeNode(work, now)])
  return {
    ...base,
    tree,
    heldBack: [],
    outlook: outlooks.contradiction,
    type: 'resource',
    project: work.backend.project,
    subject: `resource ${key}`,
  }
}

/** Listings show only resources with a ref. An exact read finds others, if their native id is also their immutable id. */
export const exactRead = async (
  work: SweepWork,
  key: Omit<Key, 'provider'>,
  scope: ScopeId,
  signal: AbortSignal,
): Promise<FoundResource | null> => {
  const named = (await work.provider.readUnlisted?.(key.nativeId, work.config, { signal }, key.location)) ?? null
  if (named !== null || work.provider.isEngine) return named
  for (const kind of work.provider.kinds) {
    const resource = { scope, location: key.location, kind, nativeId: key.nativeId, immutableId: key.nativeId, facts: {} }
    const read = await work.provider.read(resource, work.config, { signal })
    if (read.kind === 'present') return read.found
  }
  return null
}

const unlistedOutlook = ({ settings }: SweepWork, failure: string | null, now: number): Outlook => {
  const outlook = undecided({ mode: settings.mode.value, graceMs: settings.graceMs.value, now })
  if (failure === null) return outlook
  return {
    ...withNotes(outlook, 'Sweeps cannot evaluate the resource until the problem below is fixed.'),
    next: [checkAccount, step('sweep', 'retry once it is fixed')],
  }
}

const explainUnlisted = (
  work: SweepWork,
  { resource, providerState, tags }: FoundResource,
  key: string,
  /** Why the listing of its location was incomplete; null if it was complete. */
  failure: string | null,
  now: number,
): Explained => {
  const text =
    tags.ref === null
      ? 'Unmanaged: the resource has no Leasehold ref tag.'
      : `The resource has a ref tag, but ${failure === null ? 'was missing from the listing of its location' : 'its location cannot be listed'}.`
  const base = tags.ref === null ? { verdict: 'foreign', reason: null, text } : { verdict: 'unseen', reason: null, text }
  const tree = conclusionNode(base, now, [
    node(
      'read',
      now,
      `${resource.kind} ${resource.nativeId} in ${resource.location} is ${providerState}, ${tags.ref === null ? 'no ref' : `ref ${tags.ref}`}`,
    ),
    failure === null ? null : node('coverage', now, `the listing of ${resource.location} was incomplete: ${failure}`),
    placeNode(work, now),
  ])
  const what =
    tags.ref === null
      ? 'ownership: unmanaged resources are never deleted'
      : failure === null
        ? 'an inconsistent listing'
        : `account problem: ${failure}`
  return {
    ...base,
    tree,
    heldBack: [{ what, until: null }],
    outlook: tags.ref === null ? outlooks.foreign : unlistedOutlook(work, failure, now),
    type: 'resource',
    project: work.backend.project,
    subject: `resource ${key}`,
  }
}

const explainShared = (work: SweepWork, { resource }: FoundResource, key: string, now: number): Explained => {
  const base = {
    verdict: 'foreign',
    reason: null,
    text: `Shared: Leasehold created this ${resource.kind} for all boxes, so it stays when they end.`,
  }
  return {
    ...base,
    tree: conclusionNode(base, now, [placeNode(work, now)]),
    heldBack: [],
    outlook: { standing: 'unmanaged', next: [advice('No action is needed. Once no box uses it, you can delete it at the provider.')] },
    type: 'resource',
    project: work.backend.project,
    subject: `resource ${key}`,
  }
}

const readThrough = async (context: EngineContext, actor: Actor, given: SweepWork, key: Key, signal: AbortSignal): Promise<LiveRead> => {
  const name = resourceKey(key.provider, key.location, key.nativeId)
  const found: ListedResource[] = []
  const work = watched(given, key, (one) => found.push(one))
  const account = await work.provider.scope(work.config, { signal })
  if (account.kind === 'unknown')
    return { kind: 'unknown', why: `cannot read the account of backend "${work.backend.name}": ${account.error}`, hasFailed: true }
  const now = await context.store.now()
  const policy = await policyOf(context, work, account.scope, now)
  const listing = await listScope(context, work, [key.location], policy, signal)
  // The inventory sanity check applies to whole accounts, not to one location.
  const unreadable = [...listing.unreadable.values()].reduce((sum, ids) => sum + ids.length, 0)
  const hadTags = [...listing.resources.values()].reduce((sum, count) => sum + count, 0)
  const inventory = seal(work, listing, { expected: 0, seen: 0, explained: 0, hadTags, unreadable, overriddenBy: null })
  const classified = (await classifyAll(context, listing, inventory, policy)).find(({ group }) =>
    group.members.some((member) => member.resource.location === key.location && member.resource.nativeId === key.nativeId),
  )
  // A token for one project must not learn which other project owns the resource.
  if (classified?.verdict.reason === 'held.other-project' && actor.project !== null) {
    const requests = classified.evidence?.attempts.map(({ keeping }) => keeping?.requested) ?? []
    const isGuess = requests.some((requested) => requested?.isNewerThanBackup && !requested.isProjectLabelled)
    const mayBeOwn = `it is newer than the restored backup, and may be this project's although another has its record. To keep it, run "leasehold hold add ${name} --reason TEXT"`
    return { kind: 'unknown', why: isGuess ? mayBeOwn : 'it belongs to another project of this installation' }
  }
  // A member that ends with a machine in use gets that machine's forecast below.
  if (classified && !(classified.verdict.reason === 'tracked.attached' && found[0]?.tags.ref)) {
    const { ref } = classified.group
    const attempts = ref === null ? [] : await context.store.read((session) => rowsIn(session, 'attempts', 'ref', [ref]))
    const at = await context.store.now()
    const mayBeOwn = isVerifiedManaged(classified.verdict) || ['inFlight', 'settling'].includes(classified.verdict.kind)
    const scene = await context.store.read(async (session) => {
      const owner = ref !== null && mayBeOwn ? await loadOwner(session, ref, at) : undefined
      return owner && loadScene(session, context, owner, at)
    })
    return { kind: 'judged', explained: explainClassified(work, classified, { attempts, scene }, name, at), ref }
  }
  const [seen] = found
  if (seen && seen.tags.ref !== null) {
    const { kind, nativeId, location } = seen.resource
    const attached = seen.attachedTo.length === 0 ? '' : `, attached to ${seen.attachedTo.join(', ')}`
    const fact = `${kind} ${nativeId} (${seen.name}) in ${location}: ${seen.providerState}${attached}, ref ${seen.tags.ref}`
    return {
      kind: 'tracked',
      reason: kind === work.provider.ownerKind ? 'tracked.bound' : 'tracked.attached',
      ref: seen.tags.ref,
      nativeId,
      seen: node('listing', listing.startedAt, fact, [placeNode(work, listing.endedAt)]),
    }
  }
  const contradiction = listing.contradictions.find((one) => one.location === key.location && one.nativeId === key.nativeId)
  if (contradiction)
    return { kind: 'judged', explained: explainContradiction(work, name, contradiction.why, await context.store.now()), ref: null }
  const [gap] = cellsNot(inventory, 'complete').map(({ state }) => state)
  const failure = gap?.kind === 'denied' ? `permission ${gap.permission} is missing` : gap?.kind === 'partial' ? gap.why : null
  const unlisted = await exactRead(work, key, account.scope, signal)
  if (unlisted?.isShared) return { kind: 'judged', explained: explainShared(work, unlisted, name, now), ref: null }
  if (unlisted !== null && !work.provider.isEngine && unlisted.resource.nativeId !== key.nativeId)
    return readThrough(context, actor, given, { ...key, nativeId: unlisted.resource.nativeId }, signal)
  // A resource with a ref may belong to another project.
  if (unlisted !== null && (unlisted.tags.ref === null || actor.project === null))
    return {
      kind: 'judged',
      explained: explainUnlisted(work, unlisted, name, failure, await context.store.now()),
      ref: unlisted.tags.ref,
      token: unlisted.fixedAttemptToken,
    }
  return {
    kind: 'unknown',
    hasFailed: failure !== null,
    why:
      failure !== null
        ? `the listing of ${key.location} was incomplete and did not include it: ${failure}`
        : `${key.location} has no resource with that ID and a ref tag: it does not exist there, or it is unmanaged and never deleted`,
  }
}

/**
 * Only operators may trigger provider calls.
 * @param key `provider/location/native-id`
 */
export const readLive = async (context: EngineContext, actor: Actor, key: string, signal: AbortSignal): Promise<LiveRead> => {
  const [, provider, location, nativeId] = /^([^/\s]+)\/([^/\s]+)\/(\S+)$/.exec(key) ?? []
  if (provider === undefined || location === undefined || nativeId === undefined || !isOperator(actor)) return { kind: 'unknown', why: '' }
  const backends = (await context.store.read((session) => listBackends(session, actor.project))).filter((one) => one.provider === provider)
  let last: LiveRead = { kind: 'unknown', why: '' }
  let failed: LiveRead | undefined
  for (const backend of backends) {
    const work = await unenrolledWork(context, backend)
    if (!work) continue
    try {
      last = await withDeadline('the lookup', deadlineMs, signal, (inner) =>
        readThrough(context, actor, work, { provider, location, nativeId }, inner),
      )
    } catch (error) {
      last = { kind: 'unknown', why: `the lookup through backend "${backend.name}" failed: ${errorText(error)}`, hasFailed: true }
    }
    if (last.kind !== 'unknown') return last
    if (last.hasFailed) failed = last
  }
  return failed ?? last
}
