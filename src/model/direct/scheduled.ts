/** The rules of `cleanup --overdue` for cloud machines and pods. For other boxes it follows automatic cleanup. */
import { iso } from '../../lib/iso-time.ts'
import { amountText } from '../cost.ts'
import { reasonsFor, stayReasons } from '../lease/stay.ts'
import type { Price } from '../wire/index.ts'
import { type DueFacts, notesOf } from './auto-cleanup.ts'
import { type CleanupRow, type CleanupVerdict, verdictOf } from './cleanup.ts'
import type { GuardState } from './guard-files.ts'
import { stopCommand } from './overdue.ts'
import { directReasons } from './table.ts'

const dayMs = 86_400_000

export interface ExpiredMachine extends DueFacts {
  provider: string
  guard: GuardState | null
  /** The provider is already deleting it. */
  isGoing: boolean
  price: Price | null
  isClaimedElsewhere: boolean
}

/** A stopped VM keeps its disk, but a stopped pod has lost its files. */
const hasFiles = ({ provider, guard, isGoing }: ExpiredMachine): boolean =>
  !isGoing && !(provider === 'kubernetes' && guard?.kind === 'ended')

export interface ResultsWait {
  /** In ms. The caller stores it in the claim. */
  reportedAt: number
  verdict: CleanupVerdict & Pick<CleanupRow, 'waitsUntil'>
}

/**
 * Postpones the deletion of an expired machine that has uncollected results; null if it is not postponed. The day counts from the first
 * report, so that a computer that has slept through the expiry does not delete the results as soon as it wakes.
 */
export const waitForResults = (verdict: CleanupVerdict, machine: ExpiredMachine, nowMs: number): ResultsWait | null => {
  const { claim, expiredAt, isBeingDeleted, stays, price, guard, isClaimedElsewhere } = machine
  const isExpiry = verdict.action === 'delete' && verdict.reason in directReasons
  const noted = Number(notesOf(claim).reportedAt ?? -Infinity)
  const wasReported = noted >= Math.min(expiredAt, nowMs)
  // Reading the output does not shorten a deadline that was printed, because the job's files may still be uncollected.
  const readOutput = wasReported ? stays.find((stay) => stay.reason === 'output')?.reason : undefined
  const reason = reasonsFor('scheduled', stays)[0] ?? readOutput
  if (!isExpiry || isBeingDeleted || reason === undefined || !hasFiles(machine)) return null
  const reportedAt = wasReported ? noted : nowMs
  if (reportedAt + dayMs <= nowMs) return null
  const waitsUntil = iso(reportedAt + dayMs)
  const sooner = guard?.kind === 'armed' ? ', unless its guard ends it first' : ''
  const cost = price === null ? 'its price is unknown' : `it costs up to ${amountText({ ...price, amount: price.perHour }, 'hourly')}/h`
  const retain = `${stopCommand([{ leaseID: claim.leaseID, isClaimedElsewhere }])} --retain`
  const why = `it has expired, but ${stayReasons[reason]}, so it is billed until ${waitsUntil}${sooner}; ${cost}; "${retain}" keeps it longer`
  return { reportedAt, verdict: { ...verdictOf('waiting'), why, waitsUntil } }
}

/** Whether a scheduled cleanup prints this row. In a shared account, an unclaimed box is usually a colleague's. */
export const isNoteworthy = ({ action, reason, waitsUntil }: CleanupRow): boolean =>
  waitsUntil !== undefined || (action !== 'skip' && reason !== 'unclaimed')
