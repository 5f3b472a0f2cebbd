/** Lists a Swarm's nodes in the form that the model uses. */
import type { PlacementNode } from '../model/objects/placement.ts'
import { known, type Read, rejoinedAs, unread } from '../model/sweep/facts.ts'
import type { Swarm } from '../docker/index.ts'

/** An unrecognized state or availability counts as one in which no task runs. */
export const nodesOn = async ({ swarm, signal }: { swarm: Swarm; signal: AbortSignal }): Promise<Read<PlacementNode[]>> => {
  const listed = await swarm.nodes({ signal })
  if (listed.kind !== 'complete') return unread(listed.why)
  return known(
    listed.objects.map((node) => ({
      id: node.id,
      hostname: node.hostname,
      attributes: node.attributes,
      rejoinedAs: rejoinedAs(node, listed.objects),
      state: (['ready', 'down', 'disconnected'] as const).find((one) => one === node.state) ?? 'unknown',
      availability: (['active', 'drain'] as const).find((one) => one === node.spec.Availability) ?? 'pause',
    })),
  )
}
