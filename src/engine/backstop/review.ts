/** Moves the backstop of an orphan that waits for a decision in `approve` mode. */
import { keptLookMs, retryLookAt, reviewSeconds } from '../../model/keeping/backstop.ts'
import { rearm } from '../backends/rearm.ts'
import { backstopDestroys, recordedDeadline } from '../keeping/deadline.ts'
import { backstopOf, type Look } from './restore.ts'

const distantRetryMs = 300_000

/** @param shownAt the deadline that a read showed @returns when to look again; null if the backstop need not move */
export const postponeForReview = async (look: Look, shownAt: number | undefined): Promise<number | null> => {
  const { context, provider, attempt, now } = look
  const until = attempt.review_until ?? 0
  const deadlines = [recordedDeadline(provider, look) ?? [], shownAt ?? []].flat()
  const isShort = deadlines.length > 0 && deadlines.every((at) => at < until)
  if (!isShort || until <= now || look.standing !== 'orphan' || !backstopDestroys(provider, attempt)) return null
  const moved = await rearm(context, { ...backstopOf(look), outranks: true, onlyDelays: true }, reviewSeconds(until, now))
  const deadline = Math.min(...deadlines)
  if (moved === 'moved') return now + keptLookMs
  return deadline > now + keptLookMs ? now + distantRetryMs : retryLookAt(deadline, now)
}
