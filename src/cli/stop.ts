/** `leasehold stop ID`, also `release`: ends a lease, deletes its box even if it is kept, and waits until that is verified. */
import { Option, type Command } from 'commander'
import { cancelCreate, releaseLease } from '../client/leases.ts'
import { closeShared } from '../lib/remote/shared-ssh.ts'
import type { LeaseView } from '../model/wire/index.ts'
import { isReady } from '../model/direct/claim-file.ts'
import { abandonedByForkText, isAbandonedByFork } from '../model/installation/stop.ts'
import { keepClaims, type ClaimKeeper } from './leasing/claim-keeper.ts'
import { act, type Cli, type Flags } from './support/cli.ts'
import { CliError, exitCodes } from './support/errors.ts'
import { ApiError, type Client } from './support/http.ts'
import { stopLeases, withSeveralLeases } from './leasing/stop-many.ts'
import {
  backstopWarning,
  blockedText,
  describeLease,
  directRetry,
  personText,
  remainingText,
  retryText,
  whyCommand,
} from './output/lease-text.ts'
import { hasFailed, waitForRemoval, getLeaseToStop } from '../box/lease/get.ts'
import { examples, positiveDuration, withConnection, withJson } from './support/options.ts'
import { proofMs, releaseOptions } from '../leasing/release.ts'

export const define = (command: Command, cli: Cli): void => {
  withSeveralLeases(command)
    .description(
      'Release a lease, delete its box and wait until the deletion is verified. ' +
        'Also deletes a kept box (created with --keep, or retained by --retain).',
    )
    .option('--id <id|slug>', 'the lease (alternative to the argument)')
    .addOption(new Option('--retain', 'release the lease but keep its box until a later "leasehold stop"').conflicts('delete'))
    .option('--delete', 'delete the box (default)')
    .option('--reclaim', 'release a direct lease even if another repository has claimed it')
    .option('--no-wait', 'do not wait for the deletion to be verified')
    .option('--wait-timeout <duration>', 'how long to wait (default 30s, or 10m on a cloud)', positiveDuration)
  withJson(withConnection(command))
  examples(command, 'stop brave-otter', 'stop lh_0123456789ab --wait-timeout 5m', 'stop brave-otter --retain', 'stop --mine')
  command.addHelpText(
    'after',
    '\nExit codes:\n  1  the removal was closed, or the lease belongs to another installation\n  4  lease not found\n  5  the deletion was not verified in time\n  7  the deletion failed or is blocked',
  )
  act(command, (flags, ...named) => stopLeases(cli, flags, named, stop))
}

const stop = async (cli: Cli, flags: Flags, identifier: string): Promise<void> => {
  const session = await cli.session(flags)
  const { client } = session
  const keeper = keepClaims(cli, session)
  const body = { delete: !flags['retain'], ...(session.direct && flags['reclaim'] ? { reclaim: true } : {}) }
  let id: string
  let before: LeaseView
  let released: LeaseView
  try {
    before = await getLeaseToStop(client, identifier, keeper.store, cli.warn)
    id = before.id
    const answer = await releaseLease(client, id, body, releaseOptions(before, flags['wait'] !== false && !flags['waitTimeout']))
    for (const warning of answer.warnings ?? []) cli.warn(warning)
    released = answer.lease
  } catch (error) {
    if (!session.direct && error instanceof ApiError && error.status === 404 && (await cancelUnborn(cli, client, keeper, identifier)))
      return
    throw error
  }
  // Dropping the claim ends the connection. If the claim stays, a command that still runs in the box may finish.
  cli.atEnd.push(async () => closeShared(keeper.store.privateFiles(id).folder, 'stop'))
  if (flags['retain']) {
    const isRetained = released.retainedAt !== null && released.cleanup.state === 'none' && released.destroyedAt === undefined
    const brief = `Lease ${id} (${released.slug}) ${released.state}.\nIts box is retained until "leasehold stop ${id}".\n`
    cli.show(flags, released, () => (isRetained ? brief : describeLease(cli, released)))
    await keeper.settle(released)
    return
  }
  const limitMs = flags['wait'] === false ? 0 : ((flags['waitTimeout'] as number | undefined) ?? proofMs(released.provider))
  const removal = waitForRemoval(client, released, limitMs, undefined, undefined, { before, onError: (one) => cli.warn(retryText(one)) })
  const { lease, final, held, over } = await cli.waiting(flags, `Deleting the box of ${id}`, removal)
  const remaining = remainingText(lease)
  const result =
    remaining === '' ? 'Deletion verified.' : `Its box was deleted.${remaining} See ${whyCommand(lease.id, session.direct !== undefined)}.`
  cli.show(flags, lease, () => {
    const heading = `Lease ${lease.id} (${lease.slug}) ${lease.state}.`
    if (final) return `${heading} ${result}\n`
    // The error below names the hold or freeze.
    const isOnlyHeld = held && !lease.cleanup.needsPerson && lease.cleanup.error === null
    if (isOnlyHeld && flags['wait'] !== false) return `${heading} Deletion is blocked.${remaining}\n`
    return describeLease(cli, lease)
  })
  if (final) {
    await keeper.settle(lease)
    return
  }
  if (lease.cleanup.state === 'closed' && over) throw new CliError(closedText(lease), exitCodes.failure)
  const failed = over || (session.direct ? hasFailed(lease) : lease.cleanup.state === 'failed')
  if (flags['wait'] === false && !(session.direct && failed)) return
  const { retryAt, state, needsPerson } = lease.cleanup
  const retry = session.direct ? directRetry(lease) : `The coordinator will retry; check with "leasehold status ${lease.id}"`
  const look =
    over || (state === 'failed' && (retryAt === null || needsPerson))
      ? `${personText(lease)}${session.direct ? '. Its claim is kept' : ''}`
      : retry
  const warning = backstopWarning(lease)
  if (warning !== null) cli.warn(warning)
  if (session.direct && needsPerson && !lease.keep && lease.retainedAt === null)
    cli.warn(`the box's guard, if it has one, still ends it after ${lease.expiresAt}, whatever blocks the deletion`)
  if (failed)
    throw new CliError(
      `failed to delete the box of ${lease.id}: ${lease.cleanup.error ?? 'no reason given'}.${remaining} ${look}`,
      exitCodes.removalFailed,
    )
  if (held) throw new CliError(blockedText(lease, session.direct !== undefined), exitCodes.removalFailed)
  throw new CliError(
    `${lease.id} is ${lease.state}, but its deletion was not verified within ${limitMs / 1000} s.${remaining} ${look}`,
    exitCodes.waitTimeout,
  )
}

/** A closed removal is never retried. Says who closed it, and what is left to delete manually. */
const closedText = ({ id, cleanup }: LeaseView): string => {
  const { closedBy, mayBeLeft, removalID, leftTo } = cleanup
  if (isAbandonedByFork(cleanup)) return `${id} was not released: ${abandonedByForkText}`
  if (leftTo !== null)
    return `${id} has belonged to installation ${leftTo} since this database was forked: release it through that installation's coordinator`
  const by = `the removal of ${id} was closed by ${closedBy ?? 'an unknown user'} and will not be retried`
  if (mayBeLeft === null)
    return `${by}; the provider reported no remaining resources. See "leasehold admin removals show ${removalID ?? ''}"`
  const left =
    mayBeLeft.length === 0 ? 'remaining resources are unknown' : `manually delete any of these that still exist: ${mayBeLeft.join(', ')}`
  return `${by}; ${left}. Check them with "leasehold admin lease-audit"; "leasehold admin removals show ${removalID ?? ''}" gives the reason for closing`
}

/** A claim whose create never arrived: cancelled by its key, so that it can't arrive later, and dropped. */
const cancelUnborn = async (cli: Cli, client: Client, keeper: ClaimKeeper, identifier: string): Promise<boolean> => {
  const claim = keeper.store.list().claims.find(({ leaseID, slug }) => leaseID === identifier || slug === identifier)
  if (!claim || claim.createAttemptID === null || isReady(claim) || claim.coordinator !== client.url) return false
  if (await cancelCreate(client, { leaseID: claim.leaseID, createAttemptID: claim.createAttemptID })) return false
  await keeper.drop(claim)
  cli.say(`lease ${claim.leaseID} was never created; cancelled the request and dropped its claim`)
  return true
}
