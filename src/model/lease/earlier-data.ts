/** The services of a work tree's new box start empty. This decides which box has their earlier data, and what to say about it. */
import { manualPage } from '../../lib/package.ts'
import { iso } from '../../lib/iso-time.ts'
import type { LeaseView } from '../wire/index.ts'
import { areOfOneTree, differingAspects } from './tree-name.ts'

/** `kept`: only the user deletes it. `held`: a hold or a freeze blocks a deletion that is due. `at` is in ms. */
export type DataEnd = { kind: 'deleted' | 'kept' | 'held' | 'overdue' } | { kind: 'timed'; at: number }

export type EarlierBox = LeaseView & { isGone: boolean }

const changesOf = (created: LeaseView, earlier: LeaseView): string[] => differingAspects(created.reuse ?? '', earlier.reuse ?? '')

/** Of the work tree's boxes with services, this prefers one of the same branch, then one that exists, then the one that was used last. */
export const chooseEarlierBox = (created: LeaseView, leases: readonly EarlierBox[]): EarlierBox | undefined => {
  const hadServices = ({ id, reuse = '', services = [], cloudID }: LeaseView): boolean =>
    id !== created.id && cloudID !== null && services.length > 0 && areOfOneTree(reuse, created.reuse ?? '')
  const isOfOtherBranch = (lease: LeaseView): boolean => changesOf(created, lease).includes('branch')
  const byPreference = (a: EarlierBox, b: EarlierBox): number =>
    Number(isOfOtherBranch(a)) - Number(isOfOtherBranch(b)) ||
    Number(a.isGone) - Number(b.isGone) ||
    b.lastTouchedAt.localeCompare(a.lastTouchedAt)
  return leases.filter(hadServices).toSorted(byPreference)[0]
}

/** By the lease alone. In direct mode, automatic cleanup decides the time instead. */
export const recordedDataEnd = (lease: EarlierBox): DataEnd => {
  if (lease.isGone) return { kind: 'deleted' }
  if (lease.releaseDeletesServer === false) return { kind: 'kept' }
  return lease.cleanup.state === 'held' ? { kind: 'held' } : { kind: 'timed', at: Date.parse(lease.expiresAt) }
}

export const emptyServicesText = ({ services = [] }: LeaseView): string =>
  `the new box's ${services.length === 1 ? 'service' : 'services'} ${services.join(' and ')} started empty`

export const earlierDataText = (created: LeaseView, earlier: LeaseView, end: DataEnd): string => {
  const box = `${earlier.id} (${earlier.slug})`
  if (end.kind === 'deleted') return `The earlier data, in ${box}, was deleted`
  const events = {
    kept: 'you delete that box',
    held: 'its hold or freeze ends',
    overdue: `the next run's cleanup, unless you first run "leasehold hold add ${earlier.id} --reason TEXT"`,
  }
  const until = end.kind === 'timed' ? iso(end.at) : events[end.kind]
  const isUsable = earlier.state === 'active' && earlier.expired?.wakes !== false
  // A new branch is no mistake to undo.
  const undo =
    isUsable && changesOf(created, earlier).some((aspect) => aspect !== 'branch') ? 'Undo the change to use that box again. ' : ''
  return `The earlier data stays in ${box} until ${until}. ${undo}To copy the data, see "Carry a database over" in ${manualPage('guide/docker.md')}`
}
