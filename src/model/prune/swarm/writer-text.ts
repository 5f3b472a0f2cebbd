/** What a plan says about two writers on one volume. */
import { nameIn } from '../diff/observed.ts'
import { valueAt } from '../document.ts'
import type { RecordedNode } from '../sweep/coverage.ts'
import { nodeText } from '../sweep/facts.ts'
import { constraintOf } from '../sweep/volume-nodes.ts'
import { sharingLabel, type Overlap, type Standing } from './writers.ts'

export interface WriterReport {
  refusals: string[]
  /** The apply starts by itself once these have ended. */
  waits: string[]
  warnings: string[]
}

/** The nodes that have the overlap's volume; null on a Swarm of one node. */
export type NodesOfVolume = (overlap: Overlap) => readonly RecordedNode[] | null

const isPinned = ({ service }: Overlap): boolean => {
  const constraints = valueAt(service, ['TaskTemplate', 'Placement', 'Constraints'])
  return Array.isArray(constraints) && constraints.some((one) => typeof one === 'string' && /^node\.(?:hostname|id)\s*==/.test(one))
}

const placementTexts = (overlap: Overlap, nodes: ReturnType<NodesOfVolume>): string[] => {
  if (nodes === null || overlap.volume.isRemote) return []
  const constraint = nodes.length === 0 ? 'of the node that has the volume' : nodes.map(constraintOf).join(' or ')
  return [
    `to find the data in volume ${overlap.volume.name}, service ${nameIn(overlap.service)} needs the placement constraint ${constraint}`,
  ]
}

const otherText = (name: string, standing: Standing): string => {
  if (standing.kind !== 'foreign') return `the dropped service ${name}`
  return standing.application === null ? `the unmanaged service ${name}` : `service ${name} of application ${standing.application}`
}

const remedyText = (name: string, standing: Standing): string => {
  const remove = `run "docker service rm ${name}"`
  if (standing.kind === 'foreign') return `if it replaces ${name}, drop that from its application and ${remove}`
  if (standing.kind === 'dropped-elsewhere') return remove
  return `set ${standing.missing.map((key) => `syncPolicy.${key}`).join(' and ')} to delete ${name} before the apply, or ${remove}`
}

/** @param isWritten whether the apply creates or updates the service */
export const writerReport = (overlaps: readonly Overlap[], isWritten: (name: string) => boolean, nodesOf: NodesOfVolume): WriterReport => {
  const report: WriterReport = { refusals: [], waits: [], warnings: [] }
  for (const overlap of overlaps) {
    const { volume, other, isNew } = overlap
    const service = nameIn(overlap.service)
    if (isNew && !isWritten(service)) continue
    const nodes = isNew ? nodesOf(overlap) : null
    if (other === null) {
      const where =
        nodes === null ? '' : ` on node ${nodes.map(nodeText).join(', ')}; if that node is down, restore it or remove it from the Swarm`
      if (isNew) report.waits.push(`service ${service} needs volume ${volume.name}, which a task of a deleted service still mounts${where}`)
      continue
    }
    const { name, standing } = other
    const sharing = `if both may write at once, add ${sharingLabel}: "true" to the deploy.labels of ${service}`
    const beside = `volume ${volume.name} beside ${otherText(name, standing)}, which can corrupt its data`
    const isPrunedFirst = standing.kind === 'dropped-here' && standing.missing.length === 0
    const placement = placementTexts(overlap, nodes)
    // Git says nothing about an unmanaged service, so it is no sign of a rename.
    const isUnmanaged = standing.kind === 'foreign' && standing.application === null
    if (!isNew || isUnmanaged) report.warnings.push(`service ${service} writes to ${beside}: stop one of them; ${sharing}`)
    else if (isPrunedFirst) report.warnings.push(...(isPinned(overlap) ? [] : placement))
    else
      report.refusals.push([`service ${service} would write to ${beside}: ${remedyText(name, standing)}`, ...placement, sharing].join('; '))
  }
  return { ...report, waits: [...new Set(report.waits)] }
}
