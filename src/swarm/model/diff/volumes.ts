/** A node creates a volume from the first mount that names it, and ignores the driver, options and labels of every later one. */
import { explicitKeepLabel } from '../../../model/keeping/explicit-label.ts'
import { valueAt, mapOf, type JsonMap } from '../../../lib/yaml/document.ts'
import { isReserved, namespaceLabel } from '../objects/stamp.ts'
import type { ReleaseObjects } from '../objects/types.ts'
import { changesBetween, type Change } from './changes.ts'
import type { ReleasePlan } from './plan.ts'

/** A service spec that the release has deployed. `comparable` masks a declared spec in the same way as this one. */
export interface DeployedSpec {
  spec: JsonMap
  from: 'live' | 'record'
  comparable: (declared: JsonMap) => JsonMap
}

/** What the nodes reported of a volume whose definition changed. `where` is a clause for the refusal. */
export type OldVolume = { state: 'absent' } | { state: 'present' | 'unknown'; where: string }
export type OldVolumes = ReadonlyMap<string, OldVolume>

/** How the spec would create the volume; null unless it mounts the volume as the release's own. */
const definitionIn = (spec: JsonMap, release: string, volume: string): JsonMap | null => {
  const mounts = valueAt(spec, ['TaskTemplate', 'ContainerSpec', 'Mounts'])
  const mount = (Array.isArray(mounts) ? mounts : []).find(
    (one) => valueAt(one, ['Source']) === volume && valueAt(one, ['VolumeOptions', 'Labels', namespaceLabel]) === release,
  )
  if (mount === undefined) return null
  const options = mapOf(valueAt(mount, ['VolumeOptions']))
  const driver = mapOf(options['DriverConfig'])
  const labels = Object.entries(mapOf(options['Labels'])).filter(([key]) => !isReserved(key))
  return { Driver: driver['Name'] || 'local', Options: mapOf(driver['Options']), Labels: Object.fromEntries(labels) }
}

/** Empty if the volume is new, or was deployed as it is declared. Otherwise the difference from its latest definition. */
const volumeChanges = ({ release, services }: ReleaseObjects, volume: string, deployed: Iterable<DeployedSpec>): Change[] => {
  const declared = (services as unknown as JsonMap[]).find((one) => definitionIn(one, release, volume) !== null) ?? {}
  let latest: Change[] | undefined
  for (const { spec, from, comparable } of deployed) {
    const before = definitionIn(spec, release, volume)
    if (before === null) continue
    const changes = changesBetween(before, definitionIn(comparable(declared), release, volume))
    if (changes.length === 0) return []
    latest ??= changes
    // An older revision may describe a volume that has since been deleted and created differently.
    if (from === 'record') break
  }
  return latest ?? []
}

const immutable =
  'the driver, options and labels of a volume are immutable: give it a new name and copy its data, revert the change, or, if its data is remote or disposable, remove the services that mount it and delete the volume on every node'

/**
 * Blocks each volume whose declared change could not take effect.
 * @param deployed the live specs, then the recorded ones from the newest
 */
export const blockChangedVolumes = (
  plan: ReleasePlan,
  wanted: ReleaseObjects,
  deployed: () => Iterable<DeployedSpec>,
  old?: OldVolumes,
): ReleasePlan => ({
  ...plan,
  entries: plan.entries.map((entry) => {
    const volume = entry.kind === 'volume' ? wanted.volumes.find(({ Name }) => Name === entry.name) : undefined
    const changes = volume === undefined ? [] : volumeChanges(wanted, volume.Name, deployed())
    if (volume === undefined || changes.length === 0) return entry
    const found = old?.get(volume.Name)
    if (found?.state === 'absent')
      return { ...entry, action: 'update', changes, why: 'no node has the old volume, so it is created as declared' }
    const why = found === undefined ? immutable : `${immutable} (${found.where})`
    const addsKeep = changes.some(({ field }) => field === `Labels.${explicitKeepLabel(volume.Labels)}`)
    return { ...entry, action: 'blocked', changes, why: addsKeep ? `${why}. To protect the existing volume, add a hold` : why }
  }),
})
