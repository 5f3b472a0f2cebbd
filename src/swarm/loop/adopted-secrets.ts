/** Compares adopted secrets with git. The Engine never returns their content, so each comparison is an update of a label, which keeps the result. */
import { needsComparison } from '../model/adoption.ts'
import { labelsIn, type LiveObject } from '../model/diff/observed.ts'
import { contentLabel } from '../model/objects/stamp.ts'
import { secretDigest } from '../model/objects/stamp-objects.ts'
import type { FileObjectSpec, Labels, ReleaseObjects } from '../model/objects/types.ts'
import { fileSpec } from '../apply/specs.ts'
import { relabelObject } from '../apply/write-object.ts'
import { claimsOf } from '../records/read.ts'
import type { RecordsContext } from '../records/write.ts'
import type { LoopContext } from './context.ts'
import { applicationBehind } from './ownership.ts'
import type { Snapshot } from './snapshots.ts'

interface Comparison {
  uid: string
  declared: FileObjectSpec
  digest: string
  live: LiveObject
}

/**
 * The application's adopted secrets that have not been compared with their current content in git.
 * @param releases with the recorded names of their secrets
 */
export const uncomparedSecrets = (
  { controllerId, identity }: LoopContext,
  application: string,
  releases: readonly ReleaseObjects[],
  { records, observation }: Snapshot,
): Comparison[] => {
  const { secrets } = observation.objects
  if (records.kind !== 'read' || !secrets.ok) return []
  return releases.flatMap(({ release, secrets: all }) => {
    const own = records.records.releases.find((one) => one.release === release && applicationBehind(one, controllerId) === application)
    if (own === undefined) return []
    return all.flatMap((declared) => {
      const claim = claimsOf(own).find(({ kind, name }) => kind === 'secret' && name === declared.Name)
      const live = secrets.list.find(({ ID }) => ID === claim?.object)
      if (live === undefined || declared.Driver !== undefined) return []
      const digest = secretDigest(release, declared, identity.signer.digest)
      return needsComparison(live.Spec, digest) ? [{ uid: own.uid, declared, digest, live }] : []
    })
  })
}

/** @returns why a secret could not be compared; null if all were */
export const compareSecrets = async (context: RecordsContext, comparisons: readonly Comparison[]): Promise<string | null> => {
  for (const { uid, declared, digest, live } of comparisons) {
    const target = { context, uid, kind: 'secret', name: declared.Name } as const
    const labels = { ...(labelsIn(live.Spec) as Labels), [contentLabel]: digest }
    const outcome = await relabelObject(target, { id: live.ID, version: live.Version?.Index ?? null }, labels, fileSpec(declared).Data)
    if (outcome.kind === 'failed') return `the adopted secret ${declared.Name} could not be compared with git: ${outcome.error}`
  }
  return null
}
