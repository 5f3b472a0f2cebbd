/** Moves the releases of another controller id to this one, after that id was renamed or retired. */
import type { Actor } from '../../engine/actor.ts'
import { auditOperator } from '../../engine/operator-audit.ts'
import { LeaseholdError } from '../../model/errors.ts'
import { keysOf } from '../model/controller.ts'
import { currentOf, newestOf } from '../model/history.ts'
import { applicationOf, controllerOf, ownerId, parseStamp, stampOf } from '../../model/swarm/owner.ts'
import { addControllerKey } from '../../store/swarm/controllers.ts'
import type { Store } from '../../store/store.ts'
import { loadRecords } from '../records/deploy.ts'
import { writeFolded } from '../records/history.ts'
import type { ReleaseRecords } from '../records/read.ts'
import { beginRevision, commitRevision, moveHead, matchesIntent } from '../records/release.ts'
import type { RecordsContext, Write } from '../records/write.ts'
import { mayChangeControllers } from './identity.ts'

export interface Adoption {
  from: string
  /** The admin's confirmation that the other controller is stopped. Otherwise both would keep redeploying the same release. */
  originalIsStopped: true
  /** Stored in the audit log. */
  reason: string
}

export interface Adopted {
  moved: string[]
  left: { release: string; why: string }[]
}

const headController = (one: ReleaseRecords): string | null => controllerOf(parseStamp(one.head?.state.stamp)?.owner ?? '')

/** Why a release cannot be moved. The other controller's key and an already started move are expected, and do not count. */
const whyNot = (one: ReleaseRecords): string | null => {
  const doubt = one.doubts.find(({ code }) => code !== 'foreign-key' && code !== 'handover')
  return doubt?.why ?? (newestOf(one.revisions) === null ? `${one.release} has no revision` : null)
}

/**
 * For each release, writes a new revision with the same content, signed by this controller, and then updates the head. If this is
 * interrupted, the same command resumes it. No deployed object is modified.
 * @throws LeaseholdError bad_request, not_found, forbidden
 */
export const adoptFromController = async (
  store: Store,
  context: RecordsContext,
  actor: Actor,
  { from, reason }: Adoption,
): Promise<Adopted> => {
  mayChangeControllers(actor)
  if (from === context.controllerId) throw new LeaseholdError('bad_request', `"${from}" is this controller's own id`)
  if (!context.ownsLease())
    throw new LeaseholdError('not_ready', 'cannot adopt releases: this controller does not own its lease on the Swarm')
  const loaded = await loadRecords(context)
  if (loaded.kind !== 'read') throw new LeaseholdError('not_ready', `cannot read the records on the Swarm: ${loaded.error}`)
  const registration = loaded.records.controllers.find((one) => one.body.controllerId === from)
  const theirs = loaded.records.releases.filter((one) => headController(one) === from)
  if (registration === undefined && theirs.length === 0)
    throw new LeaseholdError('not_found', `controller "${from}" has no records on this Swarm`)
  await store.write(async (tx) => {
    for (const publicKey of registration ? keysOf(registration) : [])
      await addControllerKey(tx, {
        public_key: publicKey,
        private_key: null,
        controller_id: from,
        instance_uid: registration?.body.instanceUid ?? from,
        pinned_by: actor.name,
      })
    const body = {
      action: 'controller-adopt',
      from,
      to: context.controllerId,
      clusterId: context.clusterId,
      releases: theirs.map((one) => one.release),
      reason,
    }
    await auditOperator(tx, actor, { project: null, scope: null }, body)
  })
  const adopted: Adopted = { moved: [], left: [] }
  for (const one of theirs) {
    const why = whyNot(one)
    const moved = why === null ? await moveRelease(context, one, from) : null
    if (moved?.kind === 'done') adopted.moved.push(one.release)
    else adopted.left.push({ release: one.release, why: why ?? (moved === null ? '' : 'why' in moved ? moved.why : moved.error) })
  }
  return adopted
}

const moveRelease = async (context: RecordsContext, one: ReleaseRecords, from: string): Promise<Write<unknown>> => {
  const newest = newestOf(one.revisions)
  const source = currentOf(one.revisions) ?? newest
  const application = applicationOf(parseStamp(one.head?.state.stamp)?.owner ?? '', from)
  if (one.head === null || source === null || newest === null || application === null)
    return { kind: 'refused', why: `${one.release} does not belong to an application of ${from}` }
  const owner = ownerId(context.controllerId, application)
  const { manifest, commit, wave } = source.body
  const intent = { owner, manifest, commit, wave, claims: source.body.claims.filter(({ id }) => Object.hasOwn(source.objects, id)) }
  const begun: Write<typeof newest> = matchesIntent(newest, intent)
    ? { kind: 'done', value: newest }
    : await beginRevision(context, one, intent)
  if (begun.kind !== 'done') return begun
  // An unfinished first deploy stays an intent, so that the next apply creates what is missing.
  const unfinished = source.state === 'intent'
  const committed: Write<typeof newest> =
    unfinished || begun.value.state === 'committed' ? begun : await commitRevision(context, begun.value, new Map())
  if (committed.kind !== 'done') return committed
  if (one.folded !== null) {
    const folded = await writeFolded(context, one, one.folded.claims)
    if (folded.kind !== 'done') return folded
  }
  return moveHead(context, one.head, {
    stamp: stampOf(owner, one.release),
    revision: unfinished ? one.head.state.revision : committed.value.number,
    state: one.head.state.state,
  })
}
