/** Hashes exactly what a plan would do into 64 hex digits, so that an approval covers no later change. */
import { sha256 } from '../../../lib/sha256.ts'
import { canonical } from '../canonical.ts'
import type { ReleasePlan } from './plan.ts'

export interface HashedPlan {
  clusterId: string
  /** The owner id for the release's ownership labels. */
  owner: string
  /** Null if the release has no records yet. */
  uid: string | null
  /** SHA-256 of the manifest, in which keyed digests replace the contents of secrets. */
  manifestHash: string
  plan: ReleasePlan
}

/** Includes the live version of each object that would be updated or adopted, and only the identity of the others. */
export const planHash = ({ clusterId, owner, uid, manifestHash, plan }: HashedPlan): string =>
  sha256(
    canonical({
      clusterId,
      owner,
      release: plan.release,
      uid,
      manifestHash,
      // Undeclared objects are left out: with `pruneFirst`, prune deletes them while an approved apply waits.
      entries: plan.entries
        .filter(({ action }) => action !== 'delete')
        .map(({ kind, name, action, id, version }) => [kind, name, action, id, action === 'update' || action === 'adopt' ? version : null]),
      missing: plan.missing.map(({ kind, name }) => [kind, name]),
      unknown: plan.unknown.map(({ kind }) => kind),
    }),
  )

/** Combines the hashes of an application's releases, in any order. */
export const applicationPlanHash = (hashes: readonly { release: string; hash: string }[]): string =>
  sha256(canonical(hashes.map(({ release, hash }) => `${release} ${hash}`).toSorted((a, b) => (a < b ? -1 : 1))))
