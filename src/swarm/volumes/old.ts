/** Asks the nodes whether they still have the volumes whose definition a plan would change. It deletes nothing. */
import type { LiveTask, Listing } from '../model/diff/observed.ts'
import type { OldVolume, OldVolumes } from '../model/diff/volumes.ts'
import { namespaceLabel } from '../model/objects/stamp.ts'
import { mayExpandTo } from '../../model/swarm/templates.ts'
import { nodeText } from '../model/sweep/facts.ts'
import { mountsOf } from '../model/sweep/node-volumes.ts'
import type { PlannedApplication } from '../loop/plan.ts'
import type { RecordsContext } from '../records/write.ts'
import { nodesOn } from './nodes.ts'
import type { Reach } from './reach.ts'

interface ChangedVolume {
  release: string
  name: string
}

/** Plans, and if a changed volume blocks that plan, plans again with what the nodes report. */
export const planWithOldVolumes = async (
  plan: (oldVolumes: OldVolumes) => PlannedApplication,
  find: (volume: ChangedVolume) => Promise<OldVolume>,
): Promise<PlannedApplication> => {
  const found = new Map<string, OldVolume>()
  const first = plan(found)
  for (const { release, entries } of first.parts.map((one) => one.planned.plan))
    for (const { kind, action, name } of entries)
      if (kind === 'volume' && action === 'blocked') found.set(name, await find({ release, name }))
  return found.size === 0 ? first : plan(found)
}

export const findOldVolume = async (
  reach: Reach,
  context: RecordsContext,
  tasks: Listing<LiveTask>,
  { release, name }: ChangedVolume,
): Promise<OldVolume> => {
  if (!tasks.ok) return { state: 'unknown', where: `the tasks could not be listed: ${tasks.why}` }
  // Such a task would create the old volume again at its next start.
  const active = tasks.list.filter((one) => one.desiredState === 'running' || one.desiredState === 'ready')
  if (active.some((one) => mountsOf(one.spec).some(({ volume }) => volume === name)))
    return { state: 'present', where: 'a task still mounts it' }
  const nodes = await nodesOn(context)
  if (!nodes.read) return { state: 'unknown', where: `the nodes could not be listed: ${nodes.why}` }
  const ask = reach.open(context, nodes.value, async () => 'this request only lists volumes')
  // A node waits for the containers of `stack` to end. These keep running, so the stack's label selects the volumes as `uid` instead.
  const request = { uid: [namespaceLabel, release], stack: [namespaceLabel, ''], names: [name], doomed: null } as const
  const replies = await ask(
    nodes.value.map((one) => one.id),
    request,
  )
  const having: string[] = []
  const unchecked: string[] = []
  for (const node of nodes.value) {
    const reply = replies.get(node.id) ?? { error: 'it needs to be active with volumeJobImage set, or listed in nodeEngines' }
    if ('error' in reply) unchecked.push(`node ${nodeText(node)} could not be checked: ${reply.error}`)
    else if (reply.report.volumes.some((one) => mayExpandTo(name, one.name))) having.push(nodeText(node))
  }
  if (having.length > 0) return { state: 'present', where: `it still exists on ${having.join(', ')}` }
  return unchecked.length > 0 ? { state: 'unknown', where: unchecked.join('; ') } : { state: 'absent' }
}
