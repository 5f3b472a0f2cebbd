import { ownedBy } from '../../model/prune/owner.ts'
import type { ReleaseRecords } from '../records/read.ts'

/**
 * The application of this controller that a release is of; null: none (prune R5, R6). What another installation signed under the same controller id is that
 * one's, whatever it says (prune R12, R74).
 */
export const applicationBehind = (one: ReleaseRecords, controllerId: string): string | null =>
  one.doubts.some(({ code }) => code === 'foreign-key') ? null : ownedBy(one, controllerId)
