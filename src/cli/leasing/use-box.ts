/** Works in the box of an existing lease. */
import { beat, heartbeatWarning, keepBeating } from '../../client/heartbeat.ts'
import type { LeaseView } from '../../model/wire/index.ts'
import type { Cli, Flags } from '../support/cli.ts'
import { CliError, messageOf } from '../support/errors.ts'
import { patiently } from '../support/http.ts'
import { catchInterrupts, Interrupted, signalStatus } from '../support/interrupts.ts'
import type { Session } from '../support/session.ts'
import { hasEnded } from '../output/lease-text.ts'
import { keepClaims, type ClaimKeeper } from './claim-keeper.ts'
import { enterBox, type Entrance } from '../../box/connect.ts'
import { getLease } from '../../box/lease/get.ts'

/** The lease in `flags.id`. @throws CliError unless its box can be entered */
export const findLease = async ({
  session,
  keeper,
  flags,
}: {
  session: Session
  keeper: ClaimKeeper
  flags: Flags
}): Promise<LeaseView> => {
  const lease = await getLease(session.client, flags['id'] as string, keeper.store)
  const isRetained = lease.releaseDeletesServer === false && lease.cleanup.state === 'none'
  if (isRetained && flags['entersRetained']) return lease
  if (hasEnded(lease)) {
    await keeper.settle(lease)
    throw new CliError(
      `lease ${lease.id} (${lease.slug}) has ended (state ${lease.state})${lease.failureError === null ? '' : `: ${lease.failureError}`}${isRetained ? `; "leasehold ssh ${lease.id}" enters its retained box` : ''}`,
    )
  }
  if (lease.state === 'provisioning')
    throw new CliError(`lease ${lease.id} is not ready yet; wait with "leasehold status ${lease.id} --wait"`)
  return lease
}

/** A direct box that stays is idle from now on. Never throws, so that the command's status is kept. */
export const markReady = async (cli: Pick<Cli, 'warn'>, { direct }: Session, lease: LeaseView): Promise<LeaseView | void> => {
  if (!hasEnded(lease)) return direct?.touch(lease.id, { state: 'ready' }).catch((error: unknown) => cli.warn(messageOf(error)))
}

export interface UsedBox {
  session: Session
  lease: LeaseView
  /** Aborts on an interrupt, or when a heartbeat finds that the lease has ended. */
  signal: AbortSignal
  /** Logs in, or checks the earlier connection. */
  enter: () => Promise<Entrance>
}

/** Also enters a retained box. It takes no claim, so it works from any folder. An interrupt sets the exit code. */
export const useBox = async (
  cli: Cli,
  given: Flags,
  id: string,
  mode: 'renew' | 'read',
  work: (box: UsedBox) => Promise<void>,
): Promise<void> => {
  const flags: Flags = { ...given, id, entersRetained: true }
  const session = await cli.session(flags)
  const keeper = keepClaims(cli, session)
  const lease = await findLease({ session, keeper, flags })
  const renews = mode === 'renew' && !hasEnded(lease)
  if (renews) await beat(session.client, lease.id, {}, patiently)
  const unlock = renews ? await session.direct?.lockRun(lease.id) : undefined
  const [interrupts, ended] = [catchInterrupts(), new AbortController()]
  const signal = AbortSignal.any([interrupts.abortOnNext(), ended.signal])
  const onEnd = (why: string): void => ended.abort(new CliError(`lease ${lease.id} (${lease.slug}) has ended: ${why}`))
  const beats = renews ? keepBeating(session.client, lease, onEnd, (error, last) => cli.warn(heartbeatWarning(error, last))) : null
  const say = (text: string): void => void (flags['quiet'] || cli.say(text))
  try {
    await work({ session, lease, signal, enter: () => enterBox({ cli, session, claims: keeper.store, lease, flags, say }, signal) })
  } catch (error) {
    if (!(signal.reason instanceof Interrupted)) throw signal.aborted ? signal.reason : error
    cli.exitCode = signalStatus(signal.reason.signal)
  } finally {
    beats?.stop()
    unlock?.()
    interrupts.close()
    if (renews && !ended.signal.aborted) await markReady(cli, session, lease)
  }
}
