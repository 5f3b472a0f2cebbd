/** What a plan says about two writers on one volume. */
import { nameIn } from '../diff/observed.ts'
import type { JsonMap } from '../../../lib/yaml/document.ts'
import { nodeText, removeNodeAdvice, type Read, type SwarmNode } from '../sweep/facts.ts'
import { anonymousVolumesOf } from '../sweep/specs.ts'
import { overlapsItself } from './binding.ts'
import { removalAdvice, removeCommand, type DroppedServices, type Refusal } from './dropped.ts'
import { sharingAdvice, sharingLabel } from './sharing.ts'
import type { Overlap, Standing, StoppingWriter } from './writers.ts'

/** An overlap with the declared service that it concerns. */
export interface DeclaredOverlap extends Overlap {
  service: JsonMap
  /** Whether the apply creates or updates the service. */
  isWritten: boolean
  /** Whether one revision declared both services. The records do not show that for two releases. */
  declared: 'together' | 'apart' | 'unknown'
}

const namesText = (names: readonly string[]): string => names.join(', ')
const servicesText = (names: readonly string[]): string => `${names.length === 1 ? 'service' : 'services'} ${namesText(names)}`

const othersIn = (overlaps: readonly Overlap[]): string[] => [...new Set(overlaps.map((one) => one.other))].toSorted()

/** The other services of the overlaps, grouped by their standing. */
const othersByStanding = (overlaps: readonly Overlap[]): { standing: Standing; names: string[] }[] =>
  [...Map.groupBy(overlaps, (one) => JSON.stringify(one.standing)).values()].map((all) => ({
    standing: (all[0] as Overlap).standing,
    names: othersIn(all),
  }))

const otherText = (names: readonly string[], standing: Standing): string => {
  if (standing.kind === 'dropped') return `the dropped ${servicesText(names)}`
  if (standing.kind === 'stopping') return `the stopping tasks of ${namesText(names)}`
  return standing.application === null
    ? `the unmanaged ${servicesText(names)}`
    : `${servicesText(names)} of application ${standing.application}`
}

const remedyText = (names: readonly string[], standing: Standing, dropped: DroppedServices): string => {
  if (standing.kind === 'dropped') return removalAdvice(names, dropped)
  if (standing.kind === 'stopping') return `scale ${namesText(names)} to zero in an earlier commit`
  return `if it replaces ${namesText(names)}, drop that from its application and ${removeCommand(...names)}`
}

const severityOf = (overlap: DeclaredOverlap, dropped: DroppedServices): 'refusal' | 'warning' | 'none' => {
  const { other, standing, sharing, isNew, isSameRepository, isWritten, declared } = overlap
  if (isNew && (!isWritten || dropped.get(other)?.pruned === 'before-apply')) return 'none'
  if (sharing === 'with-all') return standing.kind === 'dropped' && isSameRepository && declared !== 'together' ? 'warning' : 'none'
  if (!isNew && (standing.kind === 'stopping' || declared === 'together')) return 'none'
  if (!isNew) return isSameRepository || declared === 'apart' ? 'warning' : 'none'
  // Git says nothing about an unmanaged service, so it is no sign of a rename.
  return standing.kind === 'foreign' && standing.application === null ? 'warning' : 'refusal'
}

const warningRemedy = (group: readonly Overlap[]): string => {
  const { isNew, sharing } = group[0] as Overlap
  if (sharing !== 'with-all') return 'stop one of them'
  const stop = isNew ? `first ${removeCommand(...othersIn(group))}` : 'stop one of them'
  return `${sharingLabel}: "true" allows this, so for a database ${stop} and remove the label`
}

/** The overlaps that one message covers: those of a volume that have the same kind of remedy. */
const groupsOf = (overlaps: readonly DeclaredOverlap[]): DeclaredOverlap[][] => [
  ...Map.groupBy(overlaps, ({ volume, isNew, sharing }) => JSON.stringify([volume, isNew, sharing])).values(),
]

/** @param overlaps those of all services of a release */
export const overlapReport = (
  overlaps: readonly DeclaredOverlap[],
  dropped: DroppedServices,
): { refusals: Refusal[]; warnings: string[] } => {
  const refused = overlaps.filter((one) => severityOf(one, dropped) === 'refusal')
  const warned = overlaps.filter((one) => severityOf(one, dropped) === 'warning')
  const partnersFor = (service: JsonMap): string[] => othersIn([...refused, ...warned].filter((one) => one.service === service))
  const describe = (group: readonly DeclaredOverlap[], remedy: string): string => {
    const { volume, isNew } = group[0] as Overlap
    const services = [...new Set(group.map((one) => one.service))]
    const present = services.length === 1 ? 'writes' : 'write'
    const writes = `${servicesText(services.map(nameIn))} ${isNew ? 'would write' : present} to volume ${volume}`
    const others = othersByStanding(group).map(({ names, standing }) => otherText(names, standing))
    return `${writes} beside ${others.join(' and ')}, which can corrupt its data: ${remedy}; ${sharingAdvice(services, partnersFor)}`
  }
  return {
    refusals: groupsOf(refused).map((group) => {
      const remedies = othersByStanding(group).map(({ names, standing }) => remedyText(names, standing, dropped))
      return { text: describe(group, remedies.join('; also ')), causedBy: othersIn(group) }
    }),
    warnings: groupsOf(warned).map((group) => describe(group, warningRemedy(group))),
  }
}

/** Why a start waits. Swarm cannot confirm the end of a task on a node that is down. */
export const stoppingText = ({ volume, service, nodeId }: StoppingWriter, nodes: Read<readonly SwarmNode[]> | undefined): string => {
  const task = service === null ? 'a task of a deleted service' : `a stopping task of ${service}`
  const mounts = `${task} still mounts volume ${volume}`
  const node = nodes?.read ? nodes.value.find(({ id }) => id === nodeId) : undefined
  if (node === undefined) return mounts
  return `${mounts} on node ${nodeText(node)}${node.state === 'ready' ? '' : `, which is ${node.state}: ${removeNodeAdvice([node])}`}`
}

export const startFirstWarnings = (declared: JsonMap): string[] => {
  if (!overlapsItself(declared)) return []
  const name = nameIn(declared)
  return [
    `service ${name} is deployed with stop-first instead of start-first, or two of its tasks would write to one volume: set stop-first; ${sharingAdvice([declared], () => [name])}`,
  ]
}

/** Swarm deletes an anonymous volume with its container. @param live the spec of a service whose tasks an apply may replace */
export const anonymousVolumeWarnings = (live: JsonMap): string[] => {
  const paths = anonymousVolumesOf(live).join(', ')
  if (paths === '') return []
  return [
    `service ${nameIn(live)} loses the data in its anonymous volumes (${paths}) when it restarts: to keep that data, first copy it to a named volume and mount that instead`,
  ]
}
