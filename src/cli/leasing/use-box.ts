/** Works in the box of an existing lease. */
import { connect, type Connection } from '../../box/connection.ts'
import type { BoxContext } from '../../box/context.ts'
import { getLease } from '../../box/lease/get.ts'
import { keepRenewing } from '../../leasing/renew.ts'
import { beat } from '../../client/heartbeat.ts'
import type { LeaseView } from '../../model/wire/index.ts'
import { hasEnded } from '../output/lease-text.ts'
import type { Cli, Flags } from '../support/cli.ts'
import type { RenewedLease } from '../../leasing/direct/types.ts'
import { CliError, exitCodes, messageOf } from '../support/errors.ts'
import { patiently } from '../support/http.ts'
import { catchInterrupts, Interrupted, signalStatus } from '../support/interrupts.ts'
import type { Session } from '../../leasing/session.ts'
import { boxContext } from './box-context.ts'
import { keepClaims, type ClaimKeeper } from './claim-keeper.ts'

/** `inspect` also accepts a retained box. @throws CliError unless the lease's box can be entered */
export const findLease = async ({ client }: Session, keeper: ClaimKeeper, id: string, purpose: 'run' | 'inspect'): Promise<LeaseView> => {
  const lease = await getLease(client, id, keeper.store)
  const isRetained = lease.releaseDeletesServer === false && lease.cleanup.state === 'none'
  if (isRetained && purpose === 'inspect') return lease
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
export const markReady = async (cli: Pick<Cli, 'warn'>, { direct }: Session, lease: LeaseView): Promise<RenewedLease | void> => {
  if (!hasEnded(lease)) return direct?.touch(lease.id, { state: 'ready' }).catch((error: unknown) => cli.warn(messageOf(error)))
}

export const noDetachedCommand = ({ id, slug }: LeaseView): never => {
  const next = `start one with "leasehold run --id ${slug} --detach -- COMMAND"`
  throw new CliError(`lease ${id} (${slug}) has no detached command; ${next}`, exitCodes.notFound)
}

export interface UsedBox {
  context: BoxContext
  connection: Connection
  /** Aborts on an interrupt, or when a heartbeat finds that the lease has ended. */
  signal: AbortSignal
}

/** Also enters a retained box. It takes no claim, so it works from any folder. An interrupt sets the exit code. */
export const useBox = async (
  cli: Cli,
  flags: Flags,
  id: string,
  mode: 'renew' | 'read',
  work: (box: UsedBox) => Promise<void>,
): Promise<void> => {
  const session = await cli.session(flags)
  const context = boxContext(cli, session, flags)
  const lease = await findLease(session, keepClaims(cli, session), id, 'inspect')
  const renews = mode === 'renew' && !hasEnded(lease)
  if (renews) await beat(session.client, lease.id, {}, patiently)
  const unlock = renews ? await session.direct?.lockRun(lease.id) : undefined
  const [interrupts, ended] = [catchInterrupts(), new AbortController()]
  const signal = AbortSignal.any([interrupts.abortOnNext(), ended.signal])
  const onEnd = (why: string): void => ended.abort(new CliError(`lease ${lease.id} (${lease.slug}) has ended: ${why}`))
  const beats = renews ? keepRenewing(context, lease, onEnd) : null
  try {
    const connecting = connect(context, lease, {
      signal,
      connectTimeoutMs: flags['connectTimeout'] as number | undefined,
      failedSetup: 'warn',
    })
    await work({ context, connection: await context.reporter.during('connect', connecting), signal })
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
