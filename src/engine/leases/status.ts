/** Adds the status to leases that are read. */
import { blocksOn } from '../../model/removal/blocks.ts'
import { resourceKey } from '../../model/removal/identity.ts'
import { leaseStatus, type Block } from '../../model/status/lease.ts'
import type { LeaseView } from '../../model/wire/index.ts'
import type { Obstacles } from '../../store/obstacles.ts'

export const leaseBlocks = (lease: LeaseView, obstacles: Obstacles): Block[] => {
  const { id, instanceID, project, scope, provider, location, cloudID } = lease
  const resourceKeys = location === null || cloudID === null ? [] : [resourceKey(provider, location, cloudID)]
  return blocksOn({ resourceKeys, instanceId: instanceID, leaseId: id, project, scope }, obstacles)
}

export const withStatus = (lease: LeaseView, obstacles: Obstacles, now: number): LeaseView => ({
  ...lease,
  status: leaseStatus(lease, leaseBlocks(lease, obstacles), now),
})
