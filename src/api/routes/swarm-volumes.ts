/** The volumes of pruned releases. */
import { Type } from 'typebox'
import { wire } from '../../swarm/wire.ts'
import { answers, type Api, type PruneDoor } from '../app.ts'
import { mayGiveUpVolumes, mayRead } from '../swarm-access.ts'
import { answer, nothing, ref } from '../schemas/kinds.ts'
import { acknowledgeBody, VolumeCoverage, volumesQuery } from '../schemas/swarm-volumes.ts'

const tags = ['applications']

export const volumeRoutes = (app: Api, door: () => PruneDoor): void => {
  app.get(
    '/v1/prune/volumes',
    {
      schema: {
        operationId: 'listVolumeCoverage',
        summary: 'List per-node volume cleanup for releases being removed',
        tags,
        querystring: volumesQuery,
        response: answers({ 200: answer('Newest first.', { coverage: Type.Array(ref(VolumeCoverage)) }) }),
      },
    },
    async ({ actor, query }) => {
      mayRead(actor)
      return { coverage: wire(await door().volumes.list(query.release)) }
    },
  )
  app.post(
    '/v1/prune/volumes/acknowledge',
    {
      schema: {
        operationId: 'acknowledgeVolumes',
        summary: 'Skip the volumes of a release on a node that has left the Swarm or is not accessible',
        description: 'Deletes no volume: the removal stops waiting for that node. Audited.',
        tags,
        querystring: nothing,
        body: acknowledgeBody,
        response: answers({ 200: answer('The volume cleanup status, including the acknowledgement.', { coverage: ref(VolumeCoverage) }) }),
      },
    },
    async ({ actor, body }) => {
      mayGiveUpVolumes(actor)
      return { coverage: wire(await door().volumes.acknowledge(actor, body)) }
    },
  )
}
