import { ownedBy } from '../../model/swarm/owner.ts'
import type { ReleaseRecords } from '../records/read.ts'

/**
 * This controller's application that owns the release; null if there is none. Records that another installation signed under the same
 * controller id belong to that installation, whatever their stamp says.
 */
export const applicationBehind = (one: ReleaseRecords, controllerId: string): string | null =>
  one.doubts.some(({ code }) => code === 'foreign-key') ? null : ownedBy(one, controllerId)
