/** Finds the recorded moves of the services that a release no longer declares, for its plan and its prune notes. */
import { labelOf, nameIn, type LiveObject } from '../../model/prune/diff/observed.ts'
import { moveOf, type LastRun } from '../../model/prune/swarm/last-runs.ts'
import { uidLabel } from '../../model/prune/swarm/stamp.ts'
import type { VolumeLocations } from '../../model/prune/swarm/successors.ts'
import { writableMountsOf } from '../../model/prune/swarm/volume-mounts.ts'
import { claimsOf, type ReleaseRecords } from '../records/read.ts'

/** The volumes that the releases claim or that their live services write to, which may be external. */
export const volumesUsedBy = (releases: readonly ReleaseRecords[], services: readonly LiveObject[]): string[] => {
  const uids = new Set<string | null>(releases.map(({ uid }) => uid))
  const own = services.filter(({ Spec }) => uids.has(labelOf(Spec, uidLabel)))
  const claimed = releases.flatMap(claimsOf).filter(({ kind }) => kind === 'volume')
  return [...claimed, ...own.flatMap(({ Spec }) => writableMountsOf(Spec))].map(({ name }) => name)
}

/** A deleted service counts for the release that claims its volume. */
export const droppedMovesOf = (
  records: ReleaseRecords,
  declared: readonly { Name: string }[],
  services: readonly LiveObject[],
  { lastRuns, now }: VolumeLocations,
): LastRun[] =>
  lastRuns.filter((run) => {
    if (moveOf(run, now) === undefined || run.isDisposable || declared.some(({ Name }) => Name === run.service)) return false
    const live = services.find(({ Spec }) => nameIn(Spec) === run.service)
    if (live !== undefined) return labelOf(live.Spec, uidLabel) === records.uid
    return claimsOf(records).some(({ kind, name }) => kind === 'volume' && name === run.volume)
  })
