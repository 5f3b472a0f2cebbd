/** What ends a box without a coordinator: its guard, then automatic cleanup or `cleanup`. */
import { iso } from '../../lib/iso-time.ts'
import { notesOf } from '../direct/auto-cleanup.ts'
import { storedWait } from '../direct/wait.ts'
import { changesSomething, decideCleanup, type CleanupFacts, waitText } from '../direct/cleanup.ts'
import { directDeadlineMs, directLifetimeSeconds, type FixedLimit } from '../direct/lifetime.ts'
import { decideEndAtTtl } from '../direct/touch.ts'
import { firesWithinMs } from '../keeping/backstop.ts'
import { type Stay, stayFor, staysUntil } from '../lease/stay.ts'
import type { Cause, Outlook } from './forecast.ts'
import { step, stopStep, type Step } from './next-step.ts'
import { endlessMs, isHeldElsewhere } from '../direct/floor.ts'

export interface DirectFacts extends Pick<CleanupFacts, 'claim' | 'removal' | 'sight' | 'isKept' | 'nowMs'> {
  /** What ending the machine does to its files. */
  backstop: 'none' | 'stops' | 'destroys'
  /** The cloud itself limits the machine's lifetime, and nothing can move that limit. */
  hasFixedLifetime: boolean
  /** That limit, as the create recorded it. */
  fixedLimit?: FixedLimit | null
  /** The machine has a keep label that its guard obeys. */
  obeysKeepLabel: boolean
  /** `leasehold cp` reads the box after it has stopped. */
  keepsFiles: boolean
  /** It has stopped, and nothing but its expiry would prevent a restart. */
  canStart: boolean
  ttlEndsAt: number
  /** A `run` on this machine is executing a command in the box. */
  liveRun: boolean
  /** A hold or a freeze blocks its deletion at the TTL. */
  isBlocked: boolean
  /** Its reasons to stay once it is no longer in use. */
  reasons: readonly Stay[]
  /** As in `decideEndAtTtl`. */
  hasUncollected: boolean
  /** A program on this machine has it open. */
  isOpen: boolean
  /** It is the current box of a work tree, whose next run starts it again after its expiry. */
  wakes: boolean
  /** By `automaticAt`; null if automatic cleanup leaves this box. */
  autoCleanupAt: number | null
  hasWatcher?: boolean
  /** The provider's command that starts a cloud machine which its guard has stopped. */
  startCommand?: string | null
  /** The `autoCleanup` of the command that asks; null if it is off. */
  graceMs: number | null
}

/** An extension or a retention changes the labels but not the limit, so the recorded time comes first. Infinity without a limit. */
const limitOf = ({ hasFixedLifetime, fixedLimit, nowMs }: DirectFacts, labels: Record<string, string>): number => {
  if (fixedLimit && Date.parse(fixedLimit.at) > nowMs) return Date.parse(fixedLimit.at)
  const lifetime = directLifetimeSeconds(labels)
  return lifetime === null || !hasFixedLifetime ? Infinity : (Number(labels['created_at']) + lifetime) * 1000
}

const guardCauses = (facts: DirectFacts): Cause[] => {
  const { sight, backstop, fixedLimit, obeysKeepLabel, ttlEndsAt, removal } = facts
  if (sight.kind !== 'present' || sight.labels === null || sight.guard?.kind === 'ended') return []
  const { labels, guard } = sight
  const [deadline, limit, onlyStops] = [directDeadlineMs(labels), limitOf(facts, labels), backstop === 'stops']
  if (deadline !== null && deadline < limit && guard?.kind === 'armed' && !obeysKeepLabel) {
    // Labels have whole seconds.
    const renewableUntil = removal === 'none' && deadline + 1000 <= ttlEndsAt ? ttlEndsAt : undefined
    return [{ condition: 'box-expired', dueAt: deadline, latest: deadline + firesWithinMs, onlyStops, renewableUntil }]
  }
  return limit === Infinity ? [] : [{ condition: 'still-running', dueAt: limit, onlyStops: onlyStops || fixedLimit?.action === 'stops' }]
}

/** An attached client sends a heartbeat at the TTL, which ends the box long before the guard's grace period does. */
const attachedCause = (facts: DirectFacts): Cause | null => {
  const { liveRun, removal, isKept, sight, ttlEndsAt, nowMs } = facts
  if (!liveRun || removal !== 'none' || isKept || sight.kind !== 'present') return null
  const end = decideEndAtTtl({ ...facts, hasStopped: sight.guard?.kind === 'ended' })
  // Only its guard can stop a box.
  if (end === 'leave' || (end === 'stop' && sight.guard?.kind !== 'armed')) return null
  const dueAt = Math.max(nowMs, ttlEndsAt)
  return { condition: 'still-attached', dueAt, latest: dueAt, onlyStops: end === 'stop' }
}

const guardNotes = ({ sight, keepsFiles }: DirectFacts): string[] => {
  if (sight.kind !== 'present' || !sight.guard || sight.guard.kind === 'armed') return []
  if (sight.guard.kind !== 'ended') return [`No guard will end the box: ${sight.guard.why}.`]
  return [`The box has stopped${keepsFiles ? ', and still has its files' : ''} (${sight.guard.why}).`]
}

const detachedNote = 'It has the output of a detached command, so automatic cleanup leaves it for a week after its expiry.'
const reasonNotes: Partial<Record<Stay['reason'], string>> = {
  unsaved_results: 'A run did not finish saving its results, so its files stay for a week.',
  detached: detachedNote,
  output: detachedNote,
}

export const directOutlook = (facts: DirectFacts): Outlook => {
  const { claim, sight, autoCleanupAt, reasons, nowMs: now } = facts
  const id = claim.leaseID
  const decideAt = (nowMs: number) =>
    decideCleanup({
      ...facts,
      nowMs,
      stay: stayFor(facts.keepsFiles ? 'cleanup' : 'automatic', reasons, nowMs),
      listingGap: null,
      blockedBy: null,
    })
  const box = sight.kind === 'present' ? sight : null
  const [present, eventual] = [decideAt(now), decideAt(isHeldElsewhere(box?.labels, notesOf(claim)) ? now : Number.MAX_SAFE_INTEGER)]
  const guard = guardCauses(facts)
  const notes = guardNotes(facts)
  const stop = stopStep(id, 'delete the box now')
  const start = facts.canStart && facts.removal === 'none' ? [step(`ssh ${id}`, 'start it again')] : []
  if (eventual.reason === 'keep') return { causes: guard, standing: 'kept', notes, next: [...start, stop] }
  if (!changesSomething(eventual))
    return {
      causes: guard,
      standing: 'needs-review',
      notes: [...notes, `"leasehold cleanup" leaves it, because ${eventual.why}.`],
      next: [stop],
    }

  // The table counts whole seconds, and says `delete` from the one after the deadline.
  const expiredAt = (directDeadlineMs(box?.labels ?? {}) ?? 0) + 1000
  const attached = attachedCause(facts)
  const waitEnd = staysUntil(facts.keepsFiles || box === null ? 'cleanup' : 'automatic', reasons)
  const dueAt = changesSomething(present) && !attached ? now : Math.max(now, attached?.dueAt ?? expiredAt, waitEnd)
  const hasStopped = box?.guard?.kind === 'ended'
  // Automatic cleanup deletes no box for its expiry while that box runs.
  const willStop = !facts.keepsFiles || hasStopped || guard.length > 0 || box === null || eventual.reason === 'removal_unfinished'
  const condition = facts.hasWatcher ? 'watcher-lives' : 'next-box'
  const automatic: Cause[] = autoCleanupAt !== null && willStop ? [{ condition, dueAt: Math.max(autoCleanupAt, dueAt) }] : []
  const wakes = facts.wakes && facts.removal === 'none' && box !== null && (facts.canStart || !hasStopped)
  const wake = wakes ? [step('warmup --reuse .', 'start it again, from its work tree and branch, with its options')] : []
  const next: Step[] = [
    ...(attached ? [step(`extend ${id} --by 1h`, 'give the command more time')] : []),
    ...(now < Math.min(expiredAt, facts.ttlEndsAt) ? start : wake),
    ...(guard[0]?.renewableUntil !== undefined && dueAt > now && !attached ? [step(`heartbeat ${id}`, 'renew the lease')] : []),
    ...(hasStopped && facts.keepsFiles ? [step(`cp ${id}:PATH .`, 'save its files')] : []),
    ...(guard.length > 0 && dueAt > now ? [step(`stop ${id} --retain`, 'keep the box indefinitely')] : []),
    stop,
  ]
  if (attached && guard[0]) notes.push(`If the command's client dies first, the guard ends the box at ${iso(guard[0].dueAt)}.`)
  else if (guard.length > 0 && box?.labels?.['state'] === 'running')
    notes.push('These times include a grace period, because a command is running or its client died. It ends when a command finishes.')
  if (wakes)
    notes.push(
      "Until it is deleted, its work tree's next run starts it again, with its files and its services' data, if the branch and options are the same.",
    )
  const wait = storedWait(notesOf(claim))
  if (automatic.length > 0 && wait.kind === 'timed' && (facts.graceMs ?? Infinity) > wait.ms)
    notes.push('The box was leased with a shorter autoCleanup than is set here, and commands without your setting apply that one.')
  if (facts.removal === 'none') notes.push(...reasons.flatMap(({ reason, until }) => (until > now && reasonNotes[reason]) || []))
  const results = reasons.find(({ reason, until }) => reason === 'results' && until > now)
  if (results && box && facts.removal === 'none' && results.until < endlessMs)
    notes.push(`It ${waitText({ ...results, guardAt: guard[0]?.onlyStops === false ? guard[0].dueAt : undefined })}.`)
  if (results && box && facts.removal === 'none' && facts.startCommand)
    notes.push(
      `A stopped machine stays billed. To copy its results, run "leasehold stop ${id} --retain", then "${facts.startCommand}", then "leasehold cp".`,
    )
  if (facts.isOpen) notes.push('A program has the box open, and no cleanup deletes it until that program closes it.')
  if (attached && !attached.onlyStops) return { causes: [attached], notes, next }
  return { causes: [...(attached ? [attached] : guard), { condition: 'cleanup-run', dueAt }, ...automatic], notes, next }
}
