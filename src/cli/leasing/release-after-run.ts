import { releaseLease } from '../../client/leases.ts'
import { closeShared } from '../../lib/remote/shared-ssh.ts'
import type { LeaseView } from '../../model/wire/index.ts'
import { isCloud } from '../../providers/registry.ts'
import type { ClaimKeeper } from './claim-keeper.ts'
import type { Cli } from '../support/cli.ts'
import { messageOf } from '../support/errors.ts'
import { patiently, type CallOptions } from '../support/http.ts'
import { inAMoment, onceMore, type Interrupts } from '../support/interrupts.ts'
import { blockedText, directRetry, personText, remainingText, retryText } from '../output/lease-text.ts'
import { waitForRemoval } from '../../box/lease/get.ts'
import type { Session } from '../../leasing/session.ts'

/** How long `run`, `stop` and `cleanup` wait for a deletion to be verified. */
export const proofMs = (provider: string): number => (isCloud(provider) ? 600_000 : 30_000)
/** How long `run` waits for a cloud to accept the delete. */
const acceptMs = 30_000

/** A local box is deleted within milliseconds, so the coordinator answers the release when that is done. Older ones ignore the header. */
export const releaseOptions = ({ provider }: LeaseView, wait: boolean): CallOptions =>
  wait && !isCloud(provider) ? { ...patiently, headers: { prefer: 'wait=1' } } : patiently

export interface ReleaseAfterRun {
  cli: Cli
  session: Session
  keeper: ClaimKeeper
  lease: LeaseView
  interrupts: Interrupts
  wait: boolean
  quiet: boolean
  /** Deletes the box even if the lease has `keep` or came from a fleet. */
  deletes?: boolean
}

/**
 * Only a run's second signal ends the wait for verification. A terminal's first Ctrl-C also ends the command, and may reach this process
 * only afterwards.
 */
const secondSignal = (interrupts: Interrupts, say: (text: string) => void): AbortSignal => {
  const controller = new AbortController()
  interrupts.handle((signal) => {
    if (interrupts.total() > 1) return controller.abort()
    const quiet = inAMoment(() => say(`waiting for the deletion to be verified; ${onceMore(signal)} stops waiting`))
    controller.signal.addEventListener('abort', quiet)
  })
  return controller.signal
}

/**
 * Releases the lease and waits until the deletion is verified. On a cloud with a coordinator it waits only until the delete is accepted.
 * Never throws, so that the command's status is kept.
 */
export const releaseAfterRun = async ({
  cli,
  session,
  keeper,
  lease,
  interrupts,
  wait,
  quiet,
  deletes,
}: ReleaseAfterRun): Promise<void> => {
  let over = false
  const signal = secondSignal(interrupts, (text) => {
    if (!quiet && !over) cli.say(text)
  })
  try {
    closeShared(keeper.store.privateFiles(lease.id).folder, 'exit')
    const { lease: released, warnings = [] } = await releaseLease(
      session.client,
      lease.id,
      deletes ? { delete: true } : {},
      releaseOptions(lease, wait),
    )
    for (const warning of warnings) cli.warn(warning)
    if (session.direct && released.releaseDeletesServer === false)
      return cli.warn(`kept the box of ${lease.id} because it is marked keep; delete it with "leasehold stop ${lease.id}"`)
    if (!wait) {
      const final = await keeper.settle(released)
      if (session.direct && !final) cli.warn(`released lease ${lease.id}, but its deletion is not verified. ${directRetry(lease)}`)
      if (!session.direct && !quiet) cli.say(`released lease ${lease.id}; deletion continues in the background`)
      return
    }
    const handsOver = !session.direct && isCloud(released.provider)
    const accepted = ({ cleanup }: LeaseView): boolean => handsOver && cleanup.state === 'verifying'
    const limitMs = handsOver ? acceptMs : proofMs(released.provider)
    const removal = waitForRemoval(session.client, released, limitMs, signal, accepted, {
      before: lease,
      onError: (one) => cli.warn(retryText(one)),
    })
    const { lease: latest, final, held, over } = await cli.waiting({ quiet }, `Deleting the box of ${lease.id}`, removal)
    if (final) {
      await keeper.settle(latest)
      return
    }
    if (accepted(latest)) {
      await keeper.forget(latest)
      if (!quiet) cli.say(`released lease ${lease.id}; its machine is shutting down, and the coordinator will verify the deletion`)
      return
    }
    if (held) {
      cli.warn(blockedText(latest, session.direct !== undefined))
      return
    }
    if (over && (latest.cleanup.needsPerson || latest.cleanup.state === 'gave-up'))
      return cli.warn(
        `released lease ${lease.id}, but its deletion failed: ${latest.cleanup.error}.${remainingText(latest)} ${personText(latest)}`,
      )
    if (over) {
      cli.warn(
        `released lease ${lease.id}, but its deletion will not be retried${latest.cleanup.error === null ? '' : `: ${latest.cleanup.error}`}. See "leasehold admin removals show ${latest.cleanup.removalID ?? ''}"`,
      )
      return
    }
    const next = session.direct ? directRetry(lease) : `Deletion continues in the background; check with "leasehold status ${lease.id}"`
    const why = latest.cleanup.error ?? (signal.aborted ? 'the wait was interrupted' : `timed out after ${limitMs / 1000} s`)
    cli.warn(`released lease ${lease.id}, but its deletion is not verified: ${why}.${remainingText(latest)} ${next}`)
  } catch (error) {
    // The box stays, and this may have been its last command. If the touch fails too, the warning below covers it.
    await session.direct?.touch(lease.id, { state: 'ready' }).catch(() => {})
    if (session.direct) return cli.warn(`failed to release lease ${lease.id}: ${messageOf(error)}`)
    cli.warn(
      `failed to release lease ${lease.id}: ${messageOf(error)}. It expires at ${lease.expiresAt} at the latest; release it sooner with "leasehold stop ${lease.id}"`,
    )
  } finally {
    over = true
  }
}
