import { setTimeout as sleep } from 'node:timers/promises'
import type { LeaseView } from '../../model/wire/index.ts'
import type { ClaimKeeper } from './claim-keeper.ts'
import type { Cli } from './cli.ts'
import { messageOf } from './errors.ts'
import { ApiError, NoAnswer } from './http.ts'
import { inAMoment, onceMore, type Interrupts } from './interrupts.ts'
import { directRetry } from './lease-text.ts'
import { leasePath, waitForRemoval } from './leases.ts'
import type { Session } from './session.ts'

/** How long `run` and `stop` wait for proof of a removal. */
export const proofMs = 30_000
/** How long a release is sent again while nobody answers; the lease ends by its idle clock then. */
const resendMs = 20_000

export interface ReleaseAfterRun {
  cli: Cli
  session: Session
  keeper: ClaimKeeper
  lease: LeaseView
  interrupts: Interrupts
  wait: boolean
  quiet: boolean
}

/**
 * The first signal of a run never ends the wait for the proof: a terminal's Ctrl-C ends the command too, and may be told to us only
 * after that. The second does.
 */
const secondSignal = (interrupts: Interrupts, say: (text: string) => void): AbortSignal => {
  const controller = new AbortController()
  interrupts.handle((signal) => {
    if (interrupts.total() > 1) return controller.abort()
    const quiet = inAMoment(() => say(`waiting for the proof that the box is gone; ${onceMore(signal)} stops waiting`))
    controller.signal.addEventListener('abort', quiet)
  })
  return controller.signal
}

/** Releases without a word on deletion (leases R30), then waits for the proof. Never throws: the command's status stands. */
export const releaseAfterRun = async ({ cli, session, keeper, lease, interrupts, wait, quiet }: ReleaseAfterRun): Promise<void> => {
  let over = false
  const signal = secondSignal(interrupts, (text) => {
    if (!quiet && !over) cli.say(text)
  })
  try {
    const released = await release(session, lease)
    if (session.direct && released.releaseDeletesServer === false)
      return cli.warn(`the box of ${lease.id} is marked keep, so it stays; end it with "leasehold stop ${lease.id}"`)
    if (!wait) {
      const final = await keeper.settle(released)
      if (session.direct && !final) cli.warn(`lease ${lease.id} is released, its removal is not proved. ${directRetry(lease)}`)
      if (!session.direct && !quiet) cli.say(`lease ${lease.id} is released; its removal goes on`)
      return
    }
    const removal = waitForRemoval(session.client, released, proofMs, signal)
    const { lease: latest, final, held, over } = await cli.waiting({ quiet }, `Deleting the box of ${lease.id}`, removal)
    if (final) {
      await keeper.settle(latest)
      return
    }
    if (held) {
      cli.warn(
        `lease ${lease.id} is released, its box is held back by ${latest.cleanup.heldBy ?? 'someone'}: ${session.direct ? '"leasehold cleanup" removes it' : 'it is removed'} once that is lifted ("leasehold hold list", "leasehold freeze --list", "leasehold admin installation")`,
      )
      return
    }
    if (over) {
      cli.warn(
        `lease ${lease.id} is released, and its removal is not tried any more${latest.cleanup.error === null ? '' : `: ${latest.cleanup.error}`}. Look with "leasehold admin removals show ${latest.cleanup.removalID ?? ''}"`,
      )
      return
    }
    const next = session.direct ? directRetry(lease) : `It goes on by itself; look with "leasehold status ${lease.id}"`
    const why = latest.cleanup.error ?? (signal.aborted ? 'the wait was interrupted' : `no proof within ${proofMs / 1000} s`)
    cli.warn(`lease ${lease.id} is released, its removal is not proved: ${why}. ${next}`)
  } catch (error) {
    // The box stays, and this may have been its last command. If the touch fails too, the warning below covers it.
    await session.direct?.touch(lease.id, { state: 'ready' }).catch(() => {})
    if (session.direct) return cli.warn(`lease ${lease.id} was not released: ${messageOf(error)}`)
    cli.warn(
      `lease ${lease.id} could not be released: ${messageOf(error)}. It ends at ${lease.expiresAt} at the latest; end it with "leasehold stop ${lease.id}"`,
    )
  } finally {
    over = true
  }
}

const release = async ({ client }: Session, lease: LeaseView): Promise<LeaseView> => {
  const deadline = performance.now() + resendMs
  for (let pauseMs = 200; ; pauseMs = Math.min(pauseMs * 2, 2000)) {
    try {
      const { body } = await client.call<{ lease: LeaseView }>('POST', `${leasePath(lease.id)}/release`, { body: {}, deadlineMs: resendMs })
      return body.lease
    } catch (error) {
      const mayWork = error instanceof NoAnswer || (error instanceof ApiError && error.status >= 500)
      if (!mayWork || performance.now() > deadline) throw error
      await sleep(pauseMs)
    }
  }
}
