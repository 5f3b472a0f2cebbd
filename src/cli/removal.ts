/** `leasehold admin removals show|acknowledge|close`: operator actions on a stopped removal. */
import type { Command } from 'commander'
import { backstopText } from '../model/keeping/backstop.ts'
import type { RemovalView } from '../model/wire/removals.ts'
import { act, type Cli } from './support/cli.ts'
import { usageError } from './support/errors.ts'
import { segment } from './support/http.ts'
import { examples, withConnection, withJson } from './support/options.ts'

const removalName = "the removal's ID or, while it is unfinished, its lease's ID or slug"

const removalText = (one: RemovalView): string =>
  [
    `removal ${one.id} of ${one.name} is ${one.state}${one.stuck ? ' (stuck)' : ''}, requested ${one.openedAt} (${one.cause})`,
    ...one.members.map((member) => `  ${member.state.padEnd(8)}${member.kind} ${member.nativeID} in ${member.location}`),
    ...(one.reason === null ? [] : [`reason       ${one.reason}`]),
    ...(one.closedBy === null ? [] : [`closed       by ${one.closedBy}: ${one.closedReason ?? ''}`]),
    `next step    ${one.nextStep}`,
    `fingerprint  ${one.fingerprint}`,
  ]
    .join('\n')
    .concat('\n')

/** Names the resources that are no longer tracked, and may cost money while they exist. */
const leftBehind = (one: RemovalView): string =>
  one.left.length === 0 && one.leftSeenAt !== null
    ? 'The provider reports no remaining resources.'
    : one.left.length === 0
      ? `Remaining resources are unknown: search ${one.location} in ${one.scope} for resources tagged with ref ${one.ref}.`
      : `Remaining resources${one.leftSeenAt === null ? ' (not confirmed by the provider)' : ''}: ${one.left.join(', ')}`

const needed = (value: unknown, option: string): string => {
  if (typeof value !== 'string' || value.trim() === '') throw usageError(`${option} is required`)
  return value
}

export const define = (command: Command, cli: Cli): void => {
  const show = command
    .command('show')
    .summary('Show a removal')
    .description('Show a removal with its resources and next step.')
    .argument('<id>', removalName)
  withJson(withConnection(show))
  examples(show, 'admin removals show rm_0190f3c2a1b47d4c8e5f60718293a4b5')
  act(show, async (flags, id = '') => {
    const { client } = await cli.session(flags)
    const { removal } = await client.get<{ removal: RemovalView }>(`/v1/removals/${segment(id)}`)
    cli.show(flags, removal, () => removalText(removal))
  })

  const acknowledge = command
    .command('acknowledge')
    .summary('Acknowledge missing resources and resume the removal')
    .description(
      'Acknowledge that resources of the group were deleted outside Leasehold, and resume the removal. Each missing resource is checked again before anything else is deleted.',
    )
    .argument('<id>', removalName)
    .option('--fingerprint <hash>', 'fingerprint from "admin removals show", or its first 12 digits (required)')
    .option('--reason <text>', 'why the resources are missing, for the audit log (required)')
  withJson(withConnection(acknowledge))
  examples(
    acknowledge,
    'admin removals acknowledge rm_0190f3c2a1b47d4c8e5f60718293a4b5 --fingerprint 3f9a1c0b7d22 --reason "replaced by hand"',
  )
  act(acknowledge, async (flags, id = '') => {
    const body = { fingerprint: needed(flags['fingerprint'], '--fingerprint HASH'), reason: needed(flags['reason'], '--reason TEXT') }
    const { client } = await cli.session(flags)
    const answer = await client.call<{ removal: RemovalView }>('POST', `/v1/removals/${segment(id)}/acknowledge-absence`, { body })
    const { removal } = answer.body
    cli.show(flags, removal, () => `Acknowledged the missing resources and resumed removal ${removal.id}.\n`)
  })

  const close = command
    .command('close')
    .summary('Close a failed or blocked removal without verifying deletion')
    .description(
      'Close a removal without verifying deletion. Allowed if its retries are exhausted, it needs manual review or its account is gone; for an orphan, also if it is blocked or has not called the provider yet. The provider is first queried for remaining resources, for up to 15s. A sweep deletes those only if they form a complete group again. Otherwise delete them manually; "admin lease-audit" reports them while they exist, and so do "machines" and "status" once a sweep has found them.',
    )
    .argument('<id>', `${removalName}; or the box record (in_…) of an uncertain create, pool box or host whose account is gone`)
    .option('--reason <text>', 'reason for the audit log (required)')
    .option('--fingerprint <hash>', 'fail unless the removal still has this fingerprint')
  withJson(withConnection(close))
  examples(close, 'admin removals close rm_0190f3c2a1b47d4c8e5f60718293a4b5 --reason "the account is closed"')
  act(close, async (flags, id = '') => {
    const fingerprint = flags['fingerprint']
    const body = { reason: needed(flags['reason'], '--reason TEXT'), ...(typeof fingerprint === 'string' ? { fingerprint } : {}) }
    const { client } = await cli.session(flags)
    const { removal } = (await client.call<{ removal: RemovalView }>('POST', `/v1/removals/${segment(id)}/close`, { body })).body
    if (removal.destroyedAt !== undefined) cli.warn(backstopText(removal.name, removal.destroyedAt))
    cli.show(flags, removal, () => `Closed removal ${removal.id} without verifying deletion.\n${leftBehind(removal)}\n`)
  })
}
