/** Tells a plan and a status about the volumes that a release kept through a prune. It contacts no node. */
import type { Note } from '../../model/prune/application.ts'
import { strayTaskTexts, volumeNodeTexts } from '../../model/prune/sweep/volume-nodes.ts'
import { retainingPruneRemovals } from '../../store/prune/removals.ts'
import type { LoopContext } from '../loop/context.ts'
import type { PlannedApplication } from '../loop/plan.ts'
import type { Snapshot } from '../loop/snapshots.ts'

/** How long after a release's return a task on another node is reported. */
const reportedForMs = 30 * 86_400_000

export const withReusedVolumes = async (
  { store, controllerId }: LoopContext,
  planned: PlannedApplication,
  { records, observation: { tasks } }: Snapshot,
  now: number,
): Promise<PlannedApplication> => {
  const releases = planned.parts.flatMap(({ objects }) => (objects.volumes.length > 0 ? [objects.release] : []))
  if (releases.length === 0 || records.kind !== 'read') return planned
  const place = { controllerId, clusterId: planned.clusterId }
  const removals = await store.read((session) => retainingPruneRemovals(session, place, releases, now - reportedForMs))
  const parts = planned.parts.map((part) => {
    const body = removals.find((one) => one.body.uid === part.planned.uid)?.body
    if (body === undefined) return part
    const names = body.volumeNames.filter((name) => part.objects.volumes.some(({ Name }) => Name === name))
    const nodes = (body.volumeNodes ?? []).filter(({ volume }) => names.includes(volume))
    const isBack = records.records.releases.some(({ uid, head }) => uid === body.uid && head?.state.state === 'active')
    const reused = names.map((name) => `volume ${name} is reused with its data from before the prune, unless it has been deleted since`)
    const texts = isBack ? strayTaskTexts(nodes, tasks.ok ? tasks.list : []) : [...reused, ...volumeNodeTexts(nodes)]
    return { ...part, notes: [...texts.map((text): Note => ({ code: 'warning', text })), ...part.notes] }
  })
  return { ...planned, parts }
}
