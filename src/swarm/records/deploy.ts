/**
 * A deploy with its records, in order: name check, head, intent, objects, commit, head, history. If it is killed after any call, running it
 * again resumes from the Swarm's state. At no time does the release have an object that no signed revision claims (I1).
 */
import { letterFirst } from '../../lib/ids.ts'
import { errorText } from '../../lib/redact.ts'
import type { Claim } from '../model/claims.ts'
import { newestOf } from '../model/history.ts'
import { controllerOf, ownerId, parseStamp } from '../../model/swarm/owner.ts'
import { type ReleaseName, type ReleaseUid, recordName, releaseUidLength } from '../../model/swarm/record-names.ts'
import { type NamedObject, nameProblems } from '../model/twins.ts'
import { trimHistory } from './history.ts'
import { type ReleaseRecords, type RevisionRecord, type SwarmRecords, readRecords } from './read.ts'
import { type Intent, beginRevision, commitRevision, createHead, forgetObjects, matchesIntent, settleHead } from './release.ts'
import { type RecordsContext, type Write, type WriteFailure, refused, removeRecord } from './write.ts'

export interface Applying {
  uid: ReleaseUid
  revision: number
}
/** The result of writing the objects. `made` maps claim ids to the Swarm's ids of all that now exist. */
export type Applied = { kind: 'applied'; made: ReadonlyMap<string, string> } | { kind: 'failed'; error: string }

export interface DeployInput {
  application: string
  release: string
  /** The declaration. Equal texts mean equal content. */
  manifest: string
  /** The git commit that it was rendered from. */
  commit?: string
  /** The wave that it is deployed in. Prune uses the reverse order. */
  wave?: number | undefined
  /** The Swarm's records, if they were just read. Otherwise they are read here. */
  records?: SwarmRecords
  /** The claims for all objects, given the release's uid. */
  claims(uid: ReleaseUid): readonly Claim[]
  /** All live objects, whoever owns them. Names that differ from theirs only in case are refused. */
  present: readonly NamedObject[]
  historyMax: number
  /** Claims whose recorded objects are verified gone, so that their replacements are not mistaken for unmanaged objects. */
  gone?: ReadonlySet<string>
  /** Creates or updates the objects. It must be idempotent. */
  apply(at: Applying): Promise<Applied>
  /** Applies the recorded revision again without writing a new one, to correct drift. */
  again?: true
}

export type Deployed =
  | { kind: 'deployed'; uid: ReleaseUid; revision: number; trimmed: readonly number[]; warning: string | null }
  | { kind: 'unchanged'; uid: ReleaseUid; revision: number }
  /** No object was changed. */
  | { kind: 'refused'; why: readonly string[] }
  /** The intent is recorded, and the next run resumes from it. */
  | { kind: 'failed'; uid: ReleaseUid; revision: number; error: string }
  | WriteFailure

/** Reads all records with one listing. The result is `unknown` if the listing is incomplete. */
export const loadRecords = async (
  context: Pick<RecordsContext, 'swarm' | 'clusterId' | 'trustedKeys' | 'signal'>,
): Promise<{ kind: 'read'; records: SwarmRecords } | { kind: 'unknown'; error: string }> => {
  const listed = await context.swarm.configs.list({}, context)
  if (listed.kind === 'incomplete') return { kind: 'unknown', error: listed.why }
  return { kind: 'read', records: readRecords(listed.objects, context.clusterId, context.trustedKeys) }
}

/** The owning controller by the newest revision, or by the head if that has no stamp. */
const controllerBehind = ({ stamp, head }: ReleaseRecords): string | null =>
  controllerOf(parseStamp(stamp ?? head?.state.stamp)?.owner ?? '')

/** A head that a crash left before its first intent. No object was created for it, so it can be deleted if another head has its name. */
export const isEmpty = ({ signer }: Pick<RecordsContext, 'signer'>, one: ReleaseRecords): boolean =>
  one.head !== null && one.highest === 0 && one.folded === null && one.head.key.publicKey === signer.publicKey

export const noHead = ({ release, uid }: ReleaseRecords): string =>
  `${release} has no head record that is valid: restore config ${recordName.head(uid)}, or remove the stack and all configs with ${uid} in their name, then sync again`

const sameName = (records: SwarmRecords, release: string): ReleaseRecords[] =>
  records.releases.filter((one) => one.release.toLowerCase() === release.toLowerCase())

/** Finds the release's records, or creates its head. */
const findOrMake = async (
  context: RecordsContext,
  read: SwarmRecords,
  release: ReleaseName,
  owner: string,
): Promise<Write<ReleaseRecords>> => {
  const group = sameName(read, release)
  const [first, second] = group
  if (first !== undefined && second === undefined) {
    const controller = controllerBehind(first)
    if (controller !== context.controllerId)
      return refused(`release ${release} belongs to controller ${controller ?? '(unknown)'}: run "leasehold swarm adopt" first`)
    if (first.head === null) return refused(noHead(first))
    return { kind: 'done', value: first }
  }
  if (group.length > 1) {
    for (const one of group.filter((each) => isEmpty(context, each))) {
      if (one.head === null) continue
      const removed = await removeRecord(context, one.head)
      if (removed.kind !== 'done') return removed
    }
    return refused(
      `conflicting records ${group.map((one) => one.uid).join(' and ')} exist for ${release}: deployment is blocked until only one remains`,
    )
  }
  const uid = letterFirst(releaseUidLength) as ReleaseUid
  const made = await createHead(context, { uid, release, owner })
  if (made.kind !== 'done') return made
  // The Swarm does not enforce unique release names. Reading again shows a concurrent create to at least the later writer.
  const again = await loadRecords(context)
  if (again.kind !== 'read') return again
  const rivals = sameName(again.records, release)
  const created = rivals.find((one) => one.uid === uid)
  if (created === undefined) return { kind: 'unknown', error: `the head record of ${release} was created but is not listed` }
  if (rivals.length === 1) return { kind: 'done', value: created }
  const removed = await removeRecord(context, made.value)
  return removed.kind === 'done'
    ? refused(`another controller created release "${release}" concurrently; the next reconciliation will retry`)
    : removed
}

/** The revision to deploy under: the newest one if it has the same content, whether committed or unfinished, otherwise a new intent. */
const revisionFor = async (
  context: RecordsContext,
  records: ReleaseRecords,
  intent: Intent,
): Promise<Write<{ revision: RevisionRecord; recorded: boolean }>> => {
  const newest = newestOf(records.revisions)
  // The records must show a return from a removal, or a restored database would still delete the volumes on the old date.
  const isReturn = newest?.state === 'committed' && (records.head?.state.state ?? 'active') !== 'active'
  // An unreadable revision with a higher number may be newer, so a new one is written above both.
  if (newest !== null && newest.number === records.highest && matchesIntent(newest, intent) && !isReturn)
    return { kind: 'done', value: { revision: newest, recorded: newest.state === 'committed' } }
  const begun = await beginRevision(context, records, intent)
  return begun.kind === 'done' ? { kind: 'done', value: { revision: begun.value, recorded: false } } : begun
}

const replaced = (records: ReleaseRecords, revision: RevisionRecord): ReleaseRecords => ({
  ...records,
  highest: Math.max(records.highest, revision.number),
  revisions: [...records.revisions.filter((one) => one.number !== revision.number), revision].toSorted((a, b) => a.number - b.number),
})

export const deployRecorded = async (context: RecordsContext, input: DeployInput): Promise<Deployed> => {
  const loaded = input.records === undefined ? await loadRecords(context) : ({ kind: 'read', records: input.records } as const)
  if (loaded.kind !== 'read') return loaded
  const release = input.release as ReleaseName
  const owner = ownerId(context.controllerId, input.application)
  const known = sameName(loaded.records, release).find((one) => one.release === release)
  const why = nameProblems({
    release,
    // Names do not depend on the uid; claim ids do.
    planned: input.claims(known?.uid ?? ('aaaaaaaaaaaa' as ReleaseUid)),
    releases: loaded.records.releases.map((one) => one.release),
    present: input.present,
  })
  if (why.length > 0) return { kind: 'refused', why }
  const found = await findOrMake(context, loaded.records, release, owner)
  if (found.kind === 'refused') return { kind: 'refused', why: [found.why] }
  if (found.kind !== 'done') return found
  let records = found.value
  const { gone = new Set<string>() } = input
  const intent: Intent = {
    owner,
    manifest: input.manifest,
    commit: input.commit,
    wave: input.wave,
    claims: input.claims(records.uid),
    gone,
  }
  const begun = await revisionFor(context, records, intent)
  if (begun.kind === 'refused') return { kind: 'refused', why: [begun.why] }
  if (begun.kind !== 'done') return begun
  let { revision } = begun.value
  const { uid } = records
  records = replaced(records, revision)
  if (!begun.value.recorded || input.again === true) {
    // Clear the old ids before any replacement is created (I1).
    const forgotten = await forgetObjects(context, revision, gone)
    if (forgotten.kind !== 'done') return forgotten
    revision = forgotten.value
    const applied = await input
      .apply({ uid, revision: revision.number })
      .catch((error: unknown): Applied => ({ kind: 'failed', error: errorText(error) }))
    if (applied.kind === 'failed') return { kind: 'failed', uid, revision: revision.number, error: applied.error }
    const committed = await commitRevision(context, revision, applied.made)
    if (committed.kind !== 'done') return committed
    revision = committed.value
    records = replaced(records, revision)
  }
  const settled = await settleHead(context, records)
  if (settled.kind !== 'done') return settled
  if (begun.value.recorded && input.again !== true) return { kind: 'unchanged', uid, revision: revision.number }
  const trimmed = await trimHistory(context, { ...records, head: settled.value }, input.historyMax)
  // A failed trim does not fail the deploy. The next deploy trims again.
  return trimmed.kind === 'done'
    ? { kind: 'deployed', uid, revision: revision.number, trimmed: trimmed.value, warning: null }
    : { kind: 'deployed', uid, revision: revision.number, trimmed: [], warning: 'why' in trimmed ? trimmed.why : trimmed.error }
}
