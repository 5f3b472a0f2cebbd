/** What exactly a plan would do, as one text of 64 hex digits: whoever approves it approves that, and nothing that came to be since (prune 7.1, P5). */
import { sha256 } from '../../../lib/sha256.ts'
import { canonical } from '../canonical.ts'
import type { ReleasePlan } from './plan.ts'

export interface HashedPlan {
  clusterId: string
  /** The owner id that the release would be stamped with. */
  owner: string
  /** Null: the release is not on record yet. */
  uid: string | null
  /** SHA-256 of what is declared, secrets' contents by their keyed digests. */
  manifestHash: string
  plan: ReleasePlan
}

/** Of what would be written the version that was read is in it; of what would not, only that it is there. */
export const planHash = ({ clusterId, owner, uid, manifestHash, plan }: HashedPlan): string =>
  sha256(
    canonical({
      clusterId,
      owner,
      release: plan.release,
      uid,
      manifestHash,
      // What is dropped is prune's business: with `pruneFirst` it goes while an approved apply waits.
      entries: plan.entries
        .filter(({ action }) => action !== 'delete')
        .map(({ kind, name, action, id, version }) => [kind, name, action, id, action === 'update' || action === 'adopt' ? version : null]),
      missing: plan.missing.map(({ kind, name }) => [kind, name]),
      unknown: plan.unknown.map(({ kind }) => kind),
    }),
  )

/** Of all releases of one application, in any order. */
export const applicationPlanHash = (hashes: readonly { release: string; hash: string }[]): string =>
  sha256(canonical(hashes.map(({ release, hash }) => `${release} ${hash}`).toSorted((a, b) => (a < b ? -1 : 1))))
