/** Notes the releases that a sync drops while it adds a similar release or service. Later plans cannot tell that both happened at once. */
import type { JsonMap } from '../../lib/yaml/document.ts'
import { newestOf } from '../model/history.ts'
import { readManifest } from '../model/manifest.ts'
import type { DeclaredRelease } from '../model/places.ts'
import type { Rename } from '../model/rollout/types.ts'
import { volumesLeftBehind, volumesMergedAway } from '../model/sweep/renamed.ts'
import type { ReleaseRecords } from '../records/read.ts'
import { openFindings, unitIn } from '../sweep/watch.ts'
import type { LoopContext } from './context.ts'
import type { Entry } from './entry.ts'
import type { PlannedApplication, PlannedPart } from './plan.ts'

const isActive = ({ head }: ReleaseRecords): boolean => head?.state.state === 'active'

const createdVolumes = ({ planned }: PlannedPart): string[] =>
  planned.plan.entries.flatMap(({ kind, action, name }) => (kind === 'volume' && action === 'create' ? [name] : []))

const stackOf = ({ objects }: PlannedPart) => ({ release: objects.release, services: objects.services as unknown as JsonMap[] })

/** @param grown the existing releases that get a new volume */
const renamesOf = ({ uid, release, revisions }: ReleaseRecords, added: readonly PlannedPart[], grown: readonly PlannedPart[]): Rename[] => {
  const dropped = { release, services: [...(readManifest(newestOf(revisions)?.body.manifest ?? '')?.services.values() ?? [])] }
  const renames: Rename[] = [
    ...added.map((part) => ({ uid, to: part.objects.release, volumes: volumesLeftBehind(dropped, stackOf(part)) })),
    ...grown.map((part): Rename => ({
      uid,
      to: part.objects.release,
      volumes: volumesMergedAway(dropped, stackOf(part), createdVolumes(part)),
      isMerge: true,
    })),
  ]
  return renames.filter(({ volumes }) => volumes.length > 0)
}

/** False if the other application has left the app set, or follows the same branch and has yet to plan this commit. */
export const keepsItsReleases = (other: Entry | undefined, { source }: Entry['application'], commit: string): boolean => {
  if (other === undefined || other.state === 'draining') return false
  const { repoURL, revision } = other.application.source
  return repoURL !== source.repoURL || revision !== source.revision || other.shown.declaredFrom?.commit === commit
}

/**
 * Call before the plan becomes the entry's status.
 * @param others the releases that other applications are known to keep
 */
export const noteRenames = async (
  { store, controllerId }: LoopContext,
  entry: Entry,
  { parts, orphaned, clusterId }: PlannedApplication,
  records: readonly ReleaseRecords[],
  others: readonly DeclaredRelease[],
): Promise<void> => {
  const declared = new Set(
    [...parts.map((one) => one.planned), ...others.filter((one) => one.clusterId === clusterId)].map((one) => one.release),
  )
  const dropped = records.filter(({ release }) => !declared.has(release))
  const renames = (entry.rolloutHistory.renames ?? []).filter(({ uid }) => dropped.some((one) => one.uid === uid))
  const added = parts.filter(
    ({ planned: { release, uid } }) => !entry.shown.declared?.includes(release) && !records.some((one) => one.uid === uid && isActive(one)),
  )
  const grown = parts.filter((part) => part.planned.revision !== null && !added.includes(part) && createdVolumes(part).length > 0)
  if (added.length + grown.length > 0 && dropped.length > 0) {
    const found = [...(await store.read((session) => openFindings(session, { controllerId, clusterId }))).values()].map(unitIn)
    // A release with a finding was dropped by an earlier sync, unless that commit is still not applied.
    const isDroppedNow = ({ uid, release }: ReleaseRecords): boolean =>
      !found.some((one) => one.uid === uid && one.rule !== 'undeclared') ||
      (entry.shown.sync === 'out-of-sync' && orphaned.includes(release))
    const fresh = dropped.filter((one) => isActive(one) && isDroppedNow(one) && !renames.some(({ uid }) => uid === one.uid))
    renames.push(...fresh.flatMap((one) => renamesOf(one, added, grown)))
  }
  entry.rolloutHistory = { ...entry.rolloutHistory, renames }
}
