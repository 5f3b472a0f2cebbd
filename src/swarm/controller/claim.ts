/** Lets an admin claim a declared release whose revisions lost their stamps. */
import type { Actor } from '../../engine/actor.ts'
import { auditOperator } from '../../engine/operator-audit.ts'
import { LeaseholdError } from '../../model/errors.ts'
import { controllerOf, parseStamp } from '../../model/swarm/owner.ts'
import { unclaimedFingerprint, whyNoClaim } from '../model/unclaimed.ts'
import type { Store } from '../../store/store.ts'
import { loadRecords } from '../records/deploy.ts'
import type { ReleaseRecords, SwarmRecords } from '../records/read.ts'
import { restampRevision } from '../records/release.ts'
import type { RecordsContext } from '../records/write.ts'
import { mayChangeControllers } from './identity.ts'

export interface ReleaseClaim {
  application: string
  release: string
  /** The fingerprint of the records that the status shows, with all 64 digits. */
  fingerprint: string
  /** Stored in the audit log. */
  reason: string
}

export interface Claimed {
  uid: string
  /** The numbers of the revisions whose stamps were restored. */
  revisions: number[]
}

/** The revisions that a claim would stamp, and their fingerprint. */
export const unstampedOf = (clusterId: string, application: string, one: ReleaseRecords) => {
  const revisions = one.revisions.filter((each) => !each.stamped)
  return {
    revisions,
    fingerprint: unclaimedFingerprint({ clusterId, application, release: one.release, uid: one.uid, revisions }),
  }
}

const foundIn = ({ clusterId, releases }: SwarmRecords, { application, release }: ReleaseClaim) => {
  const [one, ...more] = releases.filter((each) => each.release.toLowerCase() === release.toLowerCase())
  if (one === undefined || more.length > 0 || one.release !== release) return null
  const { revisions, fingerprint } = unstampedOf(clusterId, application, one)
  return {
    one,
    revisions,
    fingerprint,
    unstamped: revisions.length,
    headController: controllerOf(parseStamp(one.head?.state.stamp)?.owner ?? ''),
    otherDoubts: one.doubts.filter(({ code }) => code !== 'unstamped').map(({ why }) => why),
  }
}

/**
 * Restores the stamp that each revision was signed with. Neither its content nor any deployed object is modified. If this is interrupted,
 * the status shows the remaining revisions.
 * @param declared the releases in the application's last plan; null if it has none
 * @throws LeaseholdError forbidden, bad_request, not_ready, records_changed
 */
export const claimRelease = async (
  store: Store,
  context: RecordsContext,
  actor: Actor,
  claim: ReleaseClaim,
  declared: readonly string[] | null,
): Promise<Claimed> => {
  mayChangeControllers(actor)
  const { application, release, fingerprint, reason } = claim
  if (reason.trim() === '') throw new LeaseholdError('bad_request', 'reason: must not be empty')
  const loaded = await loadRecords(context)
  if (loaded.kind !== 'read') throw new LeaseholdError('not_ready', `cannot read the records on the Swarm: ${loaded.error}`)
  const found = foundIn(loaded.records, claim)
  const { controllerId, clusterId } = context
  const why = whyNoClaim({ application, release, declared, found, controllerId, fingerprint })
  if (why !== null || found === null)
    throw new LeaseholdError(why?.kind === 'changed' ? 'records_changed' : 'bad_request', `${why?.why ?? ''}; nothing was changed`)
  const { uid } = found.one
  const revisions = found.revisions.map(({ number }) => number)
  await store.write((tx) =>
    auditOperator(
      tx,
      actor,
      { project: null, scope: null },
      { action: 'release-claim', application, release, clusterId, uid, revisions, fingerprint, reason },
    ),
  )
  // Oldest first, so that the release stays unowned until the current revision has its stamp.
  for (const revision of found.revisions) {
    const stamped = await restampRevision(context, revision)
    if (stamped.kind === 'lost') throw new LeaseholdError('records_changed', `${stamped.why}: check "leasehold swarm status" again`)
    if (stamped.kind !== 'done')
      throw new LeaseholdError(
        'not_ready',
        `failed to restore the ownership labels of revision ${revision.number} of ${release}: ${'why' in stamped ? stamped.why : stamped.error}`,
      )
  }
  return { uid, revisions }
}
