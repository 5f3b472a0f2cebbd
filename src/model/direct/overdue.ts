/** The expired boxes of a data folder, and the command that deletes only those whose reasons to stay have ended. */
import type { Stay } from '../lease/stay.ts'

export interface ExpiredBox {
  leaseID: string
  slug: string
  provider: string
  /** `stop` needs `--reclaim` for it. */
  isClaimedElsewhere: boolean
}

/** Leaves out the boxes that no `cleanup` would delete now, such as held ones. */
export interface ExpiredBoxes {
  overdue: ExpiredBox[]
  /** Only a typed `cleanup` would delete these. */
  waiting: (ExpiredBox & { stay: Stay })[]
}

type Named = Pick<ExpiredBox, 'leaseID' | 'isClaimedElsewhere'>

export const stopCommand = (boxes: readonly Named[]): string => {
  const reclaim = boxes.some(({ isClaimedElsewhere }) => isClaimedElsewhere) ? ' --reclaim' : ''
  return `leasehold stop ${boxes.map(({ leaseID }) => leaseID).join(' ')}${reclaim}`
}

/** `cleanup` could also delete the boxes that still wait. */
export const overdueCommand = ({ overdue, waiting }: ExpiredBoxes): string =>
  waiting.length > 0 ? stopCommand(overdue) : 'leasehold cleanup'
