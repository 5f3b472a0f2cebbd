/** Finds out what became of a box, after something in it ended without evidence. */
import { setTimeout as sleep } from 'node:timers/promises'
import { hasEnded, pollLease } from '../client/leases.ts'
import { withDeadline } from '../lib/deadline.ts'
import type { CommandEnd } from '../lib/remote/transport.ts'
import type { BoxCondition } from '../model/lease/command-end.ts'
import type { LeaseView } from '../model/wire/index.ts'
import type { BoxContext } from './context.ts'
import { describeEnd } from './lease/explain-end.ts'
import { askProvider, isGone } from './lease/get.ts'
import type { Link } from './link.ts'
import { startScript } from './script.ts'
import { isProcessBox } from './transport.ts'

export interface BoxCheck {
  condition: BoxCondition
  /** A sentence about an ended lease or a dead box. */
  why: string | null
  /** As last read. */
  lease: LeaseView
}

const answerMs = 10_000
/** An Engine or a cluster shows a container's exit a moment late. */
const lagPausesMs = [100, 400, 1000, 1500, 2000]

const inTime = <T>(work: (signal: AbortSignal) => Promise<T>): Promise<T | null> =>
  withDeadline('checking the box', answerMs, new AbortController().signal, work).catch(() => null)

/** Never rejects. @param known the lease as last renewed */
export const checkBox = async (
  { client }: BoxContext,
  link: Link,
  known: LeaseView,
  end: Pick<CommandEnd, 'boot' | 'evidence'> = {},
): Promise<BoxCheck> => {
  const { access } = link
  const isEnding = end.evidence === 'box-ending'
  const ask = async (): ReturnType<typeof askProvider> => {
    const asked = await inTime(() => askProvider(client, known))
    // The provider is not asked about a lease that has ended.
    return asked?.answered ? asked : { lease: (await inTime((signal) => pollLease(client, known, signal))) ?? known, answered: false }
  }
  const probing = isEnding ? null : inTime((signal) => startScript({ ...link.shell(signal, '/'), mode: 'direct' }, ':').finish())
  let { lease, answered } = await ask()
  const probe = isGone(lease) ? null : await probing
  const mayLag = probe === null && (access.kind === 'exec' || (access.kind === 'docker' && !isEnding))
  for (const ms of mayLag ? lagPausesMs : []) {
    if (!answered || isGone(lease) || lease.accessWarning !== null) break
    await sleep(ms)
    const again = await ask()
    lease = again.lease
    answered = again.answered
  }

  // A process box still answers while its backstop ends it.
  const mayHaveExpired = probe === null || (isProcessBox(access) && end.evidence === 'signalled')
  const ended = isGone(lease) || (mayHaveExpired && !hasEnded(known)) ? await describeEnd(client, lease, 'ended', Date.now()) : null
  if (ended !== null) return { condition: 'lease-ended', why: ended, lease }
  const box = `the box of lease ${lease.id} (${lease.slug})`
  if (probe !== null) {
    const wasRestarted = end.boot !== undefined && end.boot !== probe.boot
    return wasRestarted ? { condition: 'dead', why: `${box} was restarted`, lease } : { condition: 'alive', why: null, lease }
  }
  if (answered && lease.accessWarning !== null) return { condition: 'dead', why: lease.accessWarning, lease }
  return isEnding ? { condition: 'dead', why: `${box} was stopped or restarted`, lease } : { condition: 'unknown', why: null, lease }
}
