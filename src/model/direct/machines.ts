/** The cloud machines and pods of direct mode in `status`, and their items in its review queue. */
import type { DirectMachine, Disposition } from '../reports/disposition.ts'
import type { Price, ReviewItemView, ReviewQueueView } from '../wire/index.ts'
import { stopCommand, type ExpiredBox } from './overdue.ts'

export interface GuardStop {
  at: string
  start: string
}

export interface DirectMachineView extends ExpiredBox {
  backend: string
  state: 'active' | 'kept' | 'held' | 'expired' | 'deleting' | 'deletion-failed'
  disposition: Disposition
  createdAt: string
  /** When it expired or will expire, counting the hour after a hold, or else when its deletion was ordered. */
  endsAt: string
  /** From when `cleanup` takes it for expired. That is hours after its TTL if its run was killed. */
  cleanupAt: string
  /** Its backend's configured price. Null also once only its disks or keys remain. */
  price: Price | null
  /** The last error of its deletion. */
  error: string | null
  /** It has a detached command's output or unsaved results, which a deletion would lose. */
  hasResults: boolean
  /** Until when its results are safe: its guard's time if that destroys them. Null without results, or if it is kept or held. */
  resultsUntil: string | null
  /** Only with `resultsUntil`, if its guard stops it first: when, and the command that starts it again. */
  guardStop?: GuardStop
}

/** For a machine that nothing keeps. In the hour after a hold, its lease can be over although no cleanup takes it yet. */
export const machineStateOf = ({ deletion, expiredAt, now }: DirectMachine, leaseEndsAt: number): DirectMachineView['state'] => {
  if (deletion === null) return now < Math.min(expiredAt, leaseEndsAt) ? 'active' : 'expired'
  return deletion.hasFailed ? 'deletion-failed' : 'deleting'
}

export const directLimitText = `boxes that were leased from another data folder or computer; "leasehold cleanup --dry-run" lists the accounts' boxes`

const commandOf = (machine: DirectMachineView): string => {
  if (machine.state === 'held') return `leasehold explain ${machine.leaseID}`
  // A plain `stop` would delete the results.
  return `${stopCommand([machine])}${machine.state === 'expired' && machine.hasResults ? ' --retain' : ''}`
}

/** How to reach the results of an expired machine. */
export const rescueText = (machine: DirectMachineView, directFlag = ''): string => {
  const { guardStop } = machine
  const retain = `"${stopCommand([machine])} --retain${directFlag}"`
  if (guardStop === undefined) return `to copy them first, run ${retain}, then "leasehold cp"`
  return `its guard stops it at ${guardStop.at}, and it stays billed. To copy them after that, run ${retain}, then "${guardStop.start}", then "leasehold cp"`
}

const messageOf = (machine: DirectMachineView, directFlag: string): string => {
  const { slug, backend, state, error, resultsUntil } = machine
  const subject = `${slug} on backend ${backend}`
  if (state === 'held') return `${subject} has been kept for over a day by a hold or freeze without an end, and is billed without limit.`
  if (state !== 'expired')
    return `The deletion of ${subject} ${state === 'deleting' ? 'is not verified' : 'failed'}, so it may be billed${error === null ? '' : `: ${error}`}`
  const expired = `${subject} has expired, and its machine, disk or key may be billed.`
  if (resultsUntil === null) return expired
  return `${expired} Its uncollected results can be deleted as of ${resultsUntil}: ${rescueText(machine, directFlag)}.`
}

/**
 * These items have no finding, so their `findingID` is the lease's id, which `explain` takes as well.
 * @param directFlag ` --direct` if the commands would otherwise reach a coordinator
 */
export const withDirectItems = (
  queue: ReviewQueueView,
  machines: readonly DirectMachineView[],
  { now, directFlag }: { now: number; directFlag: string },
): ReviewQueueView => {
  const waiting = machines.filter(({ disposition }) => disposition === 'review')
  const added = waiting.map((machine): ReviewItemView => ({
    findingID: machine.leaseID,
    code: machine.state,
    target: machine.leaseID,
    message: messageOf(machine, directFlag),
    resources: 1,
    since: machine.endsAt,
    ageSeconds: Math.max(0, Math.floor((now - Date.parse(machine.endsAt)) / 1000)),
    command: `${commandOf(machine)}${directFlag}`,
  }))
  const items = [...queue.items, ...added].toSorted((a, b) => b.ageSeconds - a.ageSeconds)
  return {
    findings: queue.findings + added.length,
    resources: queue.resources + added.length,
    oldestAgeSeconds: items[0]?.ageSeconds ?? 0,
    items: items.slice(0, 20),
  }
}
