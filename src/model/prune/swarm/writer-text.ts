/** What a plan says about two writers on one volume. */
import { nameIn } from '../diff/observed.ts'
import { valueAt, type JsonMap } from '../document.ts'
import { nodeText, removeNodeAdvice, type Read, type SwarmNode } from '../sweep/facts.ts'
import { removalAdvice, removeCommand, type DroppedServices, type Refusal } from './dropped.ts'
import { sharingAdvice, sharingLabel, sharingOf } from './sharing.ts'
import { writableMountsOf } from './volume-mounts.ts'
import type { Overlap, StoppingWriter } from './writers.ts'

export interface OverlapFacts {
  /** Whether the apply creates or updates the service. */
  isWritten: boolean
  dropped: DroppedServices
  /** Whether one revision declared both services. The records do not show that for two releases. */
  declaredWith: (other: string) => 'together' | 'apart' | 'unknown'
}

const otherText = ({ other, standing }: Overlap): string => {
  if (standing.kind === 'dropped') return `the dropped service ${other}`
  if (standing.kind === 'stopping') return `the stopping tasks of ${other}`
  return standing.application === null ? `the unmanaged service ${other}` : `service ${other} of application ${standing.application}`
}

const remedyText = ({ other, standing }: Overlap, dropped: DroppedServices): string => {
  if (standing.kind === 'dropped') return removalAdvice(other, dropped)
  if (standing.kind === 'stopping') return `scale ${other} to zero in an earlier commit`
  return `if it replaces ${other}, drop that from its application and ${removeCommand(other)}`
}

const severityOf = (overlap: Overlap, { isWritten, dropped, declaredWith }: OverlapFacts): 'refusal' | 'warning' | 'none' => {
  const { other, standing, sharing, isNew, isSameRepository } = overlap
  if (isNew && (!isWritten || dropped.get(other)?.pruned === 'before-apply')) return 'none'
  if (sharing === 'with-all')
    return standing.kind === 'dropped' && isSameRepository && declaredWith(other) !== 'together' ? 'warning' : 'none'
  if (!isNew && standing.kind === 'stopping') return 'none'
  if (!isNew) return isSameRepository || declaredWith(other) === 'apart' ? 'warning' : 'none'
  // Git says nothing about an unmanaged service, so it is no sign of a rename.
  return standing.kind === 'foreign' && standing.application === null ? 'warning' : 'refusal'
}

export const overlapReport = (
  service: JsonMap,
  overlaps: readonly Overlap[],
  facts: OverlapFacts,
): { refusals: Refusal[]; warnings: string[] } => {
  const refused = overlaps.filter((one) => severityOf(one, facts) === 'refusal')
  const warned = overlaps.filter((one) => severityOf(one, facts) === 'warning')
  const partners = [...refused, ...warned].map((one) => one.other)
  const describe = (overlap: Overlap, remedy: string): string => {
    const writes = `service ${nameIn(service)} ${overlap.isNew ? 'would write' : 'writes'} to volume ${overlap.volume}`
    return `${writes} beside ${otherText(overlap)}, which can corrupt its data: ${remedy}; ${sharingAdvice(service, partners)}`
  }
  return {
    refusals: refused.map((overlap) => ({ text: describe(overlap, remedyText(overlap, facts.dropped)), causedBy: overlap.other })),
    warnings: warned.map((overlap) => {
      const stop = overlap.isNew ? `first ${removeCommand(overlap.other)}` : 'stop one of them'
      const labelled = `${sharingLabel}: "true" allows this, so for a database ${stop} and remove the label`
      return describe(overlap, overlap.sharing === 'with-all' ? labelled : 'stop one of them')
    }),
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

/** With `start-first`, the old and the new task of a single replica run at once. */
export const startFirstWarnings = (service: JsonMap): string[] => {
  const sections = Object.entries({ UpdateConfig: 'update_config', RollbackConfig: 'rollback_config' })
  const keys = sections.flatMap(([field, key]) => (valueAt(service, [field, 'Order']) === 'start-first' ? [`deploy.${key}.order`] : []))
  const isSingle = (valueAt(service, ['Mode', 'Replicated', 'Replicas']) ?? 1) === 1
  if (keys.length === 0 || !isSingle || sharingOf(service, service) !== 'none') return []
  const name = nameIn(service)
  const remedy = `set ${keys.join(' and ')} to stop-first; ${sharingAdvice(service, [name])}`
  return writableMountsOf(service)
    .filter((one) => !one.isRemote)
    .map((one) => `service ${name} uses start-first, so two of its tasks write to volume ${one.name} during an update: ${remedy}`)
}
