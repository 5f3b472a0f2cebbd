/** Works in the box of an existing lease. */
import type { Connection } from '../../box/connection.ts'
import type { BoxContext } from '../../box/context.ts'
import { hasCode } from '../../box/errors.ts'
import { hasEnded } from '../../client/leases.ts'
import { attachLease, type LeaseHandle, leaveIdle, usability } from '../../leasing/handle.ts'
import type { Holder } from '../../leasing/holder.ts'
import { hasStopped, readIfStopped } from '../../leasing/stopped.ts'
import { warnBeforeTtl } from '../../leasing/ttl-warning.ts'
import type { BoxUse } from '../../leasing/use.ts'
import { copyAdvice, keepsFiles } from '../../model/lease/stopped.ts'
import type { LeaseView, Access } from '../../model/wire/index.ts'
import type { Cli, Flags } from '../support/cli.ts'
import { CliError, exitCodes, usageError } from '../support/errors.ts'
import { catchInterrupts, Interrupted, signalStatus } from '../support/interrupts.ts'
import { holderOf } from './box-context.ts'

/** `inspect` also accepts a retained box. @throws CliError unless the lease's box can be entered */
export const findLease = async (holder: Holder, identifier: string, purpose: 'run' | 'inspect'): Promise<LeaseHandle> => {
  return requireUsable(await attachLease(holder, identifier), purpose)
}

/** How to reach the files of an ended lease's box, if it is kept. A copy reads a stopped box even under a hold. */
const wayIn = async (handle: LeaseHandle): Promise<string> => {
  const { holder, lease } = handle
  const isRetained = usability(handle) === 'retained'
  if (lease.cleanup.state === 'gone' && lease.failureError === null) return ', and its box was deleted'
  if (!isRetained && lease.cleanup.state !== 'held') return ''
  if (await hasStopped(holder, lease)) return `, and its box has stopped. ${copyAdvice(lease.id)}`
  return isRetained ? `; "leasehold ssh ${lease.id}" enters its retained box` : `; "leasehold stop ${lease.id} --retain" opens its held box`
}

const requireUsable = async (handle: LeaseHandle, purpose: 'run' | 'inspect'): Promise<LeaseHandle> => {
  const { id, slug, state, failureError } = handle.lease
  const found = usability(handle)
  if (found === 'active' || (found === 'retained' && purpose === 'inspect')) return handle
  if (found === 'not_ready') throw new CliError(`lease ${id} is not ready yet; wait with "leasehold status ${id} --wait"`)
  await handle.holder.keeper.settle(handle.lease)
  const next = await wayIn(handle)
  throw new CliError(`lease ${id} (${slug}) has ended (state ${state})${failureError === null ? '' : `: ${failureError}`}${next}`)
}

/** For a box that has no files of a detached command. */
export const noDetachedCommand = ({ claims }: Pick<BoxContext, 'claims'>, { id, slug }: LeaseView): never => {
  const why = 'the box has lost them, as when a reboot empties /tmp or a container is removed'
  if (claims.resultFacts(id).detached !== 'none')
    throw new CliError(`the output of the detached command in ${id} is lost, and so is its status: ${why}. ${copyAdvice(id)}`)
  const next = `start one with "leasehold run --id ${slug} --detach -- COMMAND"`
  throw new CliError(`lease ${id} (${slug}) has no detached command; ${next}`, exitCodes.notFound)
}

/** An expired direct cloud machine cannot be renewed, but has its files until a cleanup deletes it. */
export const awaitsCleanup = ({ holder, lease }: LeaseHandle, now: number): boolean =>
  Boolean(holder.direct) && !keepsFiles(lease) && !hasEnded(lease) && !lease.keep && Date.parse(lease.expiresAt) <= now

export interface UsedBox {
  handle: LeaseHandle
  context: BoxContext
  connection: Connection
  /** Aborts on an interrupt, or when a heartbeat finds that the lease has ended. */
  signal: AbortSignal
}

/**
 * Also enters a retained box. It takes no claim, so it works from any folder. An interrupt sets the exit code.
 * @param ifStopped reads a stopped box, which is then not started
 */
export const useBox = async (
  cli: Cli,
  flags: Flags,
  id: string,
  wanted: 'renew' | 'read',
  work: (box: UsedBox) => Promise<void>,
  ifStopped?: (handle: LeaseHandle, access: Access, signal: AbortSignal) => Promise<void>,
): Promise<void> => {
  const holder = holderOf(cli, await cli.session(flags), flags)
  const handle = await attachLease(holder, id)
  const mode = ifStopped && awaitsCleanup(handle, cli.io.now()) ? 'read' : wanted
  const interrupts = catchInterrupts()
  const interrupted = interrupts.abortOnNext()
  const connectTimeoutMs = flags['connectTimeout'] as number | undefined
  let use: BoxUse | undefined
  const endWatch = mode === 'renew' ? warnBeforeTtl(handle) : null
  try {
    if (ifStopped && (await readIfStopped(holder, handle.lease, (access) => ifStopped(handle, access, interrupted)))) return
    await requireUsable(handle, 'inspect')
    const isReading = mode === 'read' || ifStopped !== undefined
    use = await handle.use({
      isReading,
      as: mode === 'renew' ? 'command' : 'reader',
      signal: interrupted,
      connectTimeoutMs,
      failedSetup: 'warn',
    })
    const { connection } = use
    await use.call(interrupted, (signal) => connection.check(signal))
    await use
      .call(interrupted, (signal) => work({ handle, context: holder, connection, signal }))
      .catch(async (error: unknown) => {
        if (hasCode(error, 'lease_ended', 'box_dead') && (await hasStopped(holder, handle.lease).catch(() => false)))
          error.message += `. ${copyAdvice(handle.lease.id)}`
        // Only a failed login exits with 125.
        throw hasCode(error, 'box_dead') ? new CliError(error.message) : error
      })
  } catch (error) {
    if (!(interrupted.reason instanceof Interrupted)) throw error
    cli.exitCode = signalStatus(interrupted.reason.signal)
  } finally {
    endWatch?.()
    await use?.end()
    interrupts.close()
    if (mode === 'renew' && use?.ended.aborted === false) await leaveIdle(handle)
  }
}

/** For a command that changes a box. Another repository's claim is refused, or moved by `--reclaim`. */
export const requireClaim = async ({ holder, lease }: LeaseHandle, flags: Flags): Promise<void> => {
  const claim = holder.keeper.foreignClaim(lease.id)
  if (!claim || hasEnded(lease)) return
  if (!flags['reclaim']) throw usageError(`lease ${lease.id} is claimed from ${claim.repoRoot}. Use it from there, or add --reclaim`)
  await (holder.direct?.touch(lease.id, { intent: 'reclaim' }) ?? holder.keeper.use(lease, 'reclaim'))
}
