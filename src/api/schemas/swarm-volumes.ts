/** The volumes of pruned releases, node by node. */
import { Type } from 'typebox'
import { coverages } from '../../model/swarm/stored.ts'
import { closed, component, flag, oneOf, orNull, text, textOrNull, time } from './kinds.ts'
import { reason } from './swarm-requests.ts'

const name = (description: string) => text({ minLength: 1, maxLength: 255, description })

export const volumesQuery = closed({ release: Type.Optional(name('Return all removals of this release, including finished ones.')) })
export const acknowledgeBody = closed({
  release: name('The release being removed.'),
  node: name('The node id or host name.'),
  reason: reason(),
})

export const VolumeCoverage = component(
  'VolumeCoverage',
  {
    removalId: text(),
    clusterId: text(),
    release: text(),
    complete: flag(),
    nodes: Type.Array(
      closed({
        nodeId: text(),
        hostname: textOrNull(),
        coverage: oneOf(coverages),
        deleted: Type.Array(text()),
        left: Type.Array(text()),
        why: textOrNull(),
        acknowledged: orNull(closed({ by: text(), reason: text() })),
      }),
    ),
    reported: Type.Array(text()),
    begunAt: time(),
    askedAt: time(),
  },
  'The per-node status of volume cleanup for a release removal.',
)
