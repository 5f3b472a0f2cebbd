/**
 * The steps that change one release's records: its head, its revisions from intent to committed, and its claims, which shrink last. Each
 * function is one step, and reads only what it wrote.
 */
import { type Claim, carriedBy, withoutObjectIds, objectsAtStart, withObjects, withoutClaims } from '../model/claims.ts'
import { currentOf } from '../model/history.ts'
import { stampOf } from '../../model/swarm/owner.ts'
import { type ReleaseName, type ReleaseUid, recordName } from '../../model/swarm/record-names.ts'
import type { HeadBody, HeadLabels, HeadState, RevisionBody, RevisionLabels } from '../model/records.ts'
import { sha256 } from '../../lib/sha256.ts'
import type { FileSpec, SwarmObject } from '../docker/index.ts'
import { RecordTooLargeError, encode } from './envelope.ts'
import { headLabels, revisionLabels } from './labels.ts'
import { type HeadRecord, type ReleaseRecords, type RevisionRecord, claimsOf } from './read.ts'
import { type RecordsContext, type Write, type WriteFailure, createRecord, lost, ownKey, refused, relabelRecord } from './write.ts'

const placedAt = ({ id, name, version, spec }: SwarmObject<FileSpec>) => ({
  configId: id,
  name,
  version: version ?? 0,
  data: spec.Data ?? '',
})

/** Creates the head of a new release, before its first intent. */
export const createHead = async (
  context: RecordsContext,
  { uid, release, owner }: { uid: ReleaseUid; release: ReleaseName; owner: string },
): Promise<Write<HeadRecord>> => {
  const body: HeadBody = { uid, clusterId: context.clusterId, release, createdBy: context.controllerId, createdAt: await context.now() }
  const state: HeadLabels = { stamp: stampOf(owner, release), state: 'active', revision: 0, epoch: context.epoch }
  const { base64 } = encode('head', body, context.signer)
  const made = await createRecord(context, { name: recordName.head(uid), labels: headLabels(body, state, context.signer), base64 })
  return made.kind === 'done' ? { kind: 'done', value: { ...placedAt(made.value), body, state, key: ownKey(context) } } : made
}

/** Updates the head, conditional on the version that was read. A head of a newer epoch is left unchanged. */
export const moveHead = async (
  context: RecordsContext,
  head: HeadRecord,
  to: Partial<Omit<HeadLabels, 'epoch'>>,
): Promise<Write<HeadRecord>> => {
  if (head.key.controllerId === context.controllerId && head.state.epoch > context.epoch)
    return lost(`a newer run of this controller (epoch ${head.state.epoch}) owns release ${head.body.release}`)
  const state: HeadLabels = { ...head.state, ...to, epoch: context.epoch }
  const moved = await relabelRecord(context, head, headLabels(head.body, state, context.signer))
  return moved.kind === 'done' ? { kind: 'done', value: { ...head, ...placedAt(moved.value), state, key: ownKey(context) } } : moved
}

export interface Intent {
  owner: string
  manifest: string
  /** The commit that it was rendered from. Another commit with the same manifest is the same content. */
  commit?: string | undefined
  wave?: number | undefined
  claims: readonly Claim[]
  /** Claims whose objects are verified gone, so their ids are not carried over. */
  gone?: ReadonlySet<string>
}

/** Whether the revision already has exactly this content and owner. */
export const matchesIntent = (revision: RevisionRecord, intent: Intent): boolean => {
  const ids = new Set(revision.body.claims.map((claim) => claim.id))
  return (
    revision.body.owner === intent.owner &&
    revision.body.manifestHash === sha256(intent.manifest) &&
    ids.size === new Set(intent.claims.map((claim) => claim.id)).size &&
    intent.claims.every((claim) => ids.has(claim.id) && Object.hasOwn(revision.objects, claim.id))
  )
}

/**
 * Writes the intent, with all earlier and new claims, before the first object is created or changed (I1). If a revision number is taken,
 * the next is tried, up to five in all.
 */
export const beginRevision = async (context: RecordsContext, records: ReleaseRecords, intent: Intent): Promise<Write<RevisionRecord>> => {
  const live = claimsOf(records)
  const first = Math.max(records.highest, records.head?.state.revision ?? 0) + 1
  const createdAt = await context.now()
  let failure: WriteFailure = refused('no revision number was available')
  for (let number = first; number < first + 5; number++) {
    const body: RevisionBody = {
      uid: records.uid,
      clusterId: context.clusterId,
      release: records.release,
      owner: intent.owner,
      number,
      epoch: context.epoch,
      createdAt,
      manifestHash: sha256(intent.manifest),
      manifest: intent.manifest,
      ...(intent.commit === undefined ? {} : { commit: intent.commit }),
      ...(intent.wave === undefined ? {} : { wave: intent.wave }),
      claims: intent.claims.map(({ id, kind, name }) => ({ id, kind, name })),
      carried: carriedBy(intent.claims, live),
    }
    const state: RevisionLabels = { state: 'intent', objects: withoutObjectIds(objectsAtStart(intent.claims, live), intent.gone) }
    try {
      const { base64, hash } = encode('revision', body, context.signer)
      const labels = revisionLabels(body, hash, state, context.signer)
      const made = await createRecord(context, { name: recordName.revision(records.uid, number), labels, base64 })
      if (made.kind === 'done')
        return { kind: 'done', value: { ...placedAt(made.value), ...state, body, number, hash, key: ownKey(context), stamped: true } }
      failure = made
    } catch (error) {
      if (error instanceof RecordTooLargeError)
        return refused(`${error.message}: make the release smaller, or prune the objects it no longer declares`)
      throw error
    }
    if (failure.kind !== 'lost' || !context.ownsLease()) return failure
  }
  return failure
}

const relabelRevision = async (
  context: RecordsContext,
  revision: RevisionRecord,
  state: RevisionLabels,
): Promise<Write<RevisionRecord>> => {
  try {
    const labels = revisionLabels(revision.body, revision.hash, state, context.signer)
    const written = await relabelRecord(context, revision, labels)
    return written.kind === 'done' ? { kind: 'done', value: { ...revision, ...placedAt(written.value), ...state, stamped: true } } : written
  } catch (error) {
    if (error instanceof RecordTooLargeError) return refused(error.message)
    throw error
  }
}

/** Commits the revision once all its objects exist, with their ids by claim. */
export const commitRevision = (
  context: RecordsContext,
  revision: RevisionRecord,
  made: ReadonlyMap<string, string>,
): Promise<Write<RevisionRecord>> =>
  relabelRevision(context, revision, { state: 'committed', objects: withObjects(revision.objects, made) })

/**
 * Keeps the claims but clears their object ids, because those objects are gone and are about to be replaced.
 * @param gone claim ids
 */
export const forgetObjects = async (
  context: RecordsContext,
  revision: RevisionRecord,
  gone: ReadonlySet<string>,
): Promise<Write<RevisionRecord>> => {
  const known = Object.entries(revision.objects).some(([id, object]) => gone.has(id) && object !== '')
  return known
    ? relabelRevision(context, revision, { state: revision.state, objects: withoutObjectIds(revision.objects, gone) })
    : { kind: 'done', value: revision }
}

/**
 * Ends claims. Call it only after the deletion of their objects is verified.
 * @param gone claim ids
 */
export const shrinkRevision = (
  context: RecordsContext,
  revision: RevisionRecord,
  gone: ReadonlySet<string>,
): Promise<Write<RevisionRecord>> =>
  relabelRevision(context, revision, { state: revision.state, objects: withoutClaims(revision.objects, gone) })

/** Restores the stamp that the revision was signed with, and changes nothing else. Only an admin's claim does this. */
export const restampRevision = (context: RecordsContext, revision: RevisionRecord): Promise<Write<RevisionRecord>> =>
  relabelRevision(context, revision, { state: revision.state, objects: revision.objects })

/** Makes the head match the newest committed revision, which also repairs a crash between the two writes. */
export const settleHead = async (
  context: RecordsContext,
  records: ReleaseRecords,
  state: HeadState = 'active',
): Promise<Write<HeadRecord>> => {
  const current = currentOf(records.revisions)
  if (records.head === null || current === null) return refused(`release ${records.release} has no state to write to its head record`)
  const wanted = { stamp: stampOf(current.body.owner, current.body.release), revision: current.number, state }
  const { head } = records
  const same = head.state.stamp === wanted.stamp && head.state.revision === wanted.revision && head.state.state === wanted.state
  return same ? { kind: 'done', value: head } : moveHead(context, head, wanted)
}
