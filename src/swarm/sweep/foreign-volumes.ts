/** Shows before a removal's volume stage that a volume made outside its stack will stay. Only the manager's node can be asked without a job. */
import { namespaceLabel } from '../model/objects/stamp.ts'
import { volumeLeftNote } from '../../model/swarm/unit.ts'
import type { Sweep } from './context.ts'
import type { PruneItemView } from './view-types.ts'

const isUnchecked = ({ stage, volumes }: PruneItemView): boolean =>
  volumes.length > 0 && ['reported', 'quarantine', 'waiting', 'begun', 'scaled'].includes(stage)

export const withForeignVolumes = async ({ place, swarms, signal }: Sweep, items: PruneItemView[]): Promise<PruneItemView[]> => {
  if (!items.some(isUnchecked)) return items
  const listed = await place.swarm.volumes.list({}, { signal })
  if (listed.kind !== 'complete') return items
  const isSingleNode = swarms.views().find((one) => one.name === place.name)?.nodes === 1
  return items.map((item) => {
    if (!isUnchecked(item)) return item
    const isForeign = (name: string): boolean =>
      listed.objects.some((one) => one.name === name && one.labels[namespaceLabel] !== item.release)
    const foreign = item.volumes.filter(isForeign)
    const why = `it was created outside stack ${item.release}`
    const notes = foreign.map((name) =>
      isSingleNode ? volumeLeftNote({ name, why }) : `volume ${name} is kept on the manager's node: ${why}`,
    )
    const volumes = isSingleNode ? item.volumes.filter((name) => !foreign.includes(name)) : item.volumes
    return { ...item, volumes, notes: [...item.notes, ...notes] }
  })
}
