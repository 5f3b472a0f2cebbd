/** `leasehold stop ID`, also `release`: ends a lease, deletes its box even if it is kept, and waits until that is verified. */
import { existsSync } from 'node:fs'
import { Option, type Command } from 'commander'
import { attachToStop, type LeaseHandle } from '../leasing/handle.ts'
import { readHidden } from '../leasing/hidden.ts'
import { proofMs, type ReleaseOutcome } from '../leasing/release.ts'
import { unsavedWarning } from '../leasing/unreturned.ts'
import { abandonedByForkText, isAbandonedByFork } from '../model/installation/stop.ts'
import type { LeaseView } from '../model/wire/index.ts'
import { holderOf } from './leasing/box-context.ts'
import { stopLeases, withSeveralLeases } from './leasing/stop-many.ts'
import {
  accountText,
  backstopWarning,
  blockedText,
  describeLease,
  directRetry,
  personText,
  remainingText,
  retryText,
  whyCommand,
} from './output/lease-text.ts'
import { act, type Cli, type Flags } from './support/cli.ts'
import { CliError, exitCodes, usageError } from './support/errors.ts'
import { examples, positiveDuration, withConnection, withJson } from './support/options.ts'

const reasonText = (given: string): string => {
  const reason = given.trim()
  if (reason === '' || reason.length > 500) throw usageError('--reason must have 1 to 500 characters; shorten or omit it')
  return reason
}

export const define = (command: Command, cli: Cli): void => {
  withSeveralLeases(command)
    .description(
      'Release a lease, delete its box and wait until the deletion is verified. ' +
        'Also deletes a kept box (created with --keep, or retained by --retain).',
    )
    .option('--id <id|slug>', 'the lease (alternative to the argument)')
    .addOption(new Option('--retain', 'release the lease but keep its box until a later "leasehold stop"').conflicts('delete'))
    .option('--delete', 'delete the box (default)')
    .option('--reclaim', "release another repository's lease; without it, direct mode and --reuse refuse, and a coordinator's stop warns")
    .option('--reason <text>', 'why, for the receipt', reasonText)
    .option('--no-wait', 'do not wait for the deletion to be verified')
    .option('--wait-timeout <duration>', 'how long to wait (default 30s, or 10m on a cloud)', positiveDuration)
  withJson(withConnection(command))
  examples(command, 'stop brave-otter', 'stop .', 'stop lh_0123456789ab --wait-timeout 5m', 'stop brave-otter --retain', 'stop --mine')
  command.addHelpText(
    'after',
    '\nExit codes:\n  1  the removal was closed, or the lease belongs to another installation\n  2  another repository has claimed the lease or, with --reuse or ".", its box is in use or has results to fetch;\n     with ".", also if it is kept, has a running or unread job, or a job\'s files cannot be copied\n  4  lease not found\n  5  the deletion was not verified in time\n  7  the deletion failed or is blocked',
  )
  act(command, (flags, ...named) => stopLeases(cli, flags, named, stop))
}

interface StopFlags extends Flags {
  retain?: true
  reclaim?: true
  reuse?: string
  reason?: string
  wait?: boolean
  /** In ms. */
  waitTimeout?: number
}

const stop = async (cli: Cli, flags: StopFlags, identifier: string): Promise<void> => {
  const handle = await attachToStop(holderOf(cli, await cli.session(flags), flags), identifier)
  if (handle === null) return
  // With --mine, the warning came before the question.
  const unsaved = flags.retain || flags['mine'] ? null : unsavedWarning(handle.holder, handle.lease)
  const foreign = flags.reclaim ? null : handle.holder.keeper.foreignClaim(handle.lease.id)
  const refusesForeign = handle.holder.direct !== undefined || flags.reuse !== undefined
  if (foreign && !refusesForeign)
    cli.warn(`lease ${handle.lease.id} is claimed by another repository, ${foreign.repoRoot}, which may still be using it`)
  // A missing folder may be on a disk that is not mounted.
  if (foreign && refusesForeign && !existsSync(foreign.repoRoot))
    cli.warn(`the folder that has claimed this lease no longer exists: ${foreign.repoRoot}`)
  const releasing = handle.release({
    box: flags.retain ? 'retain' : 'delete',
    ifInUse: flags.reuse === undefined ? 'release' : 'leave',
    reclaim: flags.reclaim === true,
    reason: flags.reason,
    wait: 'verified',
    waitMs: flags.wait === false ? 0 : flags.waitTimeout,
    onRetry: (lease) => cli.warn(retryText(lease)),
  })
  const outcome = await (flags.retain ? releasing : cli.waiting(flags, `Deleting the box of ${handle.lease.id}`, releasing))
  if (outcome.code === 'in_use') throw usageError(outcome.why)
  if (unsaved !== null) cli.warn(unsaved)
  for (const target of outcome.lease.duplicates ?? [])
    cli.warn(`another machine of this lease still runs, and a stop does not delete it: see ${whyCommand(target)}`)
  const proof = outcome.code === 'deleted' ? await reportProof(cli, handle) : ''
  cli.show(flags, outcome.lease, (lease) => briefText(outcome, flags, proof) ?? describeLease(cli, lease))
  if (!flags.retain && outcome.code !== 'deleted') reportUnfinished(cli, handle, outcome, flags)
}

/** Warns of a box that was only hidden. @returns a sentence about the deletion */
const reportProof = async (cli: Cli, { holder, lease }: LeaseHandle): Promise<string> => {
  // Some tokens may not read receipts.
  const hidden = await readHidden(holder.client, lease).catch(() => 'unreadable' as const)
  if (hidden === 'unreadable') return 'The provider no longer shows its box.'
  for (const text of hidden) cli.warn(text)
  return hidden.length > 0 ? 'The provider hid its box instead of deleting it.' : 'Deletion verified.'
}

/** Null if the whole lease should be shown. */
const briefText = ({ code, lease }: ReleaseOutcome, flags: StopFlags, proof: string): string | null => {
  const { id, cleanup } = lease
  const [heading, remaining] = [`Lease ${id} (${lease.slug}) ${lease.state}.`, remainingText(lease)]
  const isRetained = lease.retainedAt !== null && cleanup.state === 'none' && lease.destroyedAt === undefined
  if (flags.retain) return isRetained ? `${heading}\nIts box is retained until "leasehold stop ${id}".\n` : null
  if (code === 'in_background') return `${heading} Deletion continues in the background.\n`
  if (code === 'deleted' && remaining === '') return `${heading} ${proof}\n`
  if (code === 'deleted') return `${heading} Its box was deleted.${remaining} See ${whyCommand(id)}.\n`
  // The error that follows names the hold or freeze.
  const isOnlyHeld = code === 'blocked' && !cleanup.needsPerson && cleanup.error === null
  return isOnlyHeld && flags.wait !== false ? `${heading} Deletion is blocked.${remaining}\n` : null
}

/** @throws CliError, unless the user did not want to wait and the deletion may still succeed */
const reportUnfinished = (cli: Cli, { collector }: LeaseHandle, { code, lease }: ReleaseOutcome, flags: StopFlags): void => {
  const needsCleanup = collector === 'cleanup'
  if (code === 'closed') throw new CliError(closedText(lease, needsCleanup), exitCodes.failure)
  const hasFailed = code === 'failed' || code === 'needs_review'
  if (flags.wait === false && !(needsCleanup && hasFailed)) return
  const { retryAt, state, needsPerson, error } = lease.cleanup
  const retry = needsCleanup
    ? directRetry(lease)
    : `The coordinator will retry; check with "leasehold status ${lease.id}"${accountText(lease)}`
  const needsReview = code === 'needs_review' || (state === 'failed' && (retryAt === null || needsPerson))
  const next = `${remainingText(lease)} ${needsReview ? personText(lease) + (needsCleanup ? '. Its claim is kept' : '') : retry}`
  const warning = backstopWarning(lease)
  if (warning !== null) cli.warn(warning)
  if (needsCleanup && needsPerson && !lease.keep && !lease.held && lease.retainedAt === null)
    cli.warn(`the box's guard, if it has one, can still end it after ${lease.expiresAt}. To keep it, add a hold`)
  if (hasFailed)
    throw new CliError(`failed to delete the box of ${lease.id}: ${error ?? 'no reason given'}.${next}`, exitCodes.removalFailed)
  if (code === 'blocked') throw new CliError(blockedText(lease, needsCleanup), exitCodes.removalFailed)
  const seconds = (flags.waitTimeout ?? proofMs(lease.provider)) / 1000
  throw new CliError(`${lease.id} is ${lease.state}, but its deletion was not verified within ${seconds} s.${next}`, exitCodes.waitTimeout)
}

/** A closed removal is never retried. Says who closed it, and what is left to delete manually. */
const closedText = ({ id, cleanup }: LeaseView, needsCleanup: boolean): string => {
  const { closedBy, mayBeLeft, removalID, leftTo } = cleanup
  if (isAbandonedByFork(cleanup)) return `${id} was not released: ${abandonedByForkText}`
  if (leftTo !== null)
    return `${id} has belonged to installation ${leftTo} since this database was forked: release it through that installation's coordinator`
  const by = `the removal of ${id} was closed by ${closedBy ?? 'an unknown user'} and will not be retried`
  const see = `See "leasehold admin removals show ${removalID ?? ''}"`
  if (mayBeLeft === null) return `${by}; the provider reported no remaining resources. ${see}`
  const left =
    mayBeLeft.length === 0 ? 'remaining resources are unknown' : `manually delete any of these that still exist: ${mayBeLeft.join(', ')}`
  return `${by}; ${left}. ${see}${needsCleanup ? '' : ', and check them with "leasehold admin lease-audit"'}`
}
