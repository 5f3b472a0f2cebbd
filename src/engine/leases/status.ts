/** Adds `status` and `held` to the view of a lease. */
import { hardEnd } from '../../model/lease/clocks.ts'
import { isLive } from '../../model/lease/index.ts'
import { blocksOn } from '../../model/removal/blocks.ts'
import { resourceKey } from '../../model/removal/identity.ts'
import { expiredStatus, leaseStatus, type Block } from '../../model/status/lease.ts'
import type { LeaseView } from '../../model/wire/index.ts'
import type { Obstacles } from '../../store/obstacles.ts'

const leaseBlocks = (lease: LeaseView, obstacles: Obstacles): Block[] => {
  const { id, instanceID, project, scope, provider, location, cloudID } = lease
  const resourceKeys = location === null || cloudID === null ? [] : [resourceKey(provider, location, cloudID)]
  return blocksOn({ resourceKeys, instanceId: instanceID, leaseId: id, project, scope }, obstacles)
}

const outlivesTtl = (lease: LeaseView, { holds, frozenScopes }: Obstacles): boolean => {
  const ttlEndsAt = hardEnd({ createdAt: Date.parse(lease.createdAt), ttlSeconds: lease.ttlSeconds })
  const lasting = holds.filter(({ untilAt }) => (untilAt ?? Infinity) > ttlEndsAt)
  return leaseBlocks(lease, { holds: lasting, frozenScopes }).length > 0
}

/** @param isOver it has expired, although no coordinator has ended it */
export const withStatus = (lease: LeaseView, obstacles: Obstacles, now: number, isOver = false): LeaseView => {
  const blocks = leaseBlocks(lease, obstacles)
  const isHeld = blocks.length > 0 && isLive(lease.state) && outlivesTtl(lease, obstacles)
  return { ...lease, ...(isHeld && { held: true }), status: isOver ? expiredStatus(blocks) : leaseStatus(lease, blocks, now) }
}
