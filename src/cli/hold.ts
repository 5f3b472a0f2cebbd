/** `leasehold hold add|list|remove`: protects resources from deletion, with a reason and an end time. */
import type { Command } from 'commander'
import { claimedLease, getLease } from '../box/lease/get.ts'
import { ApiError } from '../client/errors.ts'
import { adoptAdvice } from '../model/direct/claim.ts'
import { wakeAdvice } from '../model/direct/wake.ts'
import { holdAmong } from '../model/removal/blocks.ts'
import { resourceKey } from '../model/removal/identity.ts'
import type { HoldView, LeaseView } from '../model/wire/index.ts'
import type { Holder } from '../leasing/holder.ts'
import { resolveWholeBranch } from '../leasing/work-tree.ts'
import { holderOf } from './leasing/box-context.ts'
import { act, type Cli, type Flags } from './support/cli.ts'
import { CliError, exitCodes, messageOf, usageError } from './support/errors.ts'
import { segment, type Client } from './support/http.ts'
import { examples, wholeSeconds, withConnection, withJson } from './support/options.ts'
import { otherModeText } from '../leasing/mode.ts'
import { relative } from './output/text.ts'
import { reportShortfall, reportUnrestored } from './support/shortfall.ts'

const types = ['resource', 'instance', 'lease', 'project', 'scope'] as const

export const define = (command: Command, cli: Cli): void => {
  defineAdd(command.command('add'), cli)

  const list = command.command('list').summary('List holds').description('List active holds.')
  list.option('--all', 'include removed and expired holds')
  withJson(withConnection(list))
  examples(list, 'hold list', 'hold list --all')
  act(list, async (flags) => {
    const { client } = await cli.session(flags)
    const { holds } = await client.get<{ holds: HoldView[] }>('/v1/holds', {
      query: { all: flags['all'] === true ? true : undefined },
    })
    const now = cli.io.now()
    cli.list(
      flags,
      holds,
      [
        { title: 'ID', cell: (one) => one.id },
        { title: 'ON', cell: (one) => `${one.targetType} ${one.targetID}${one.targetName ? ` (${one.targetName})` : ''}` },
        { title: 'REASON', cell: (one) => one.reason },
        { title: 'BY', cell: (one) => one.createdBy },
        { title: 'SINCE', cell: (one) => relative(one.createdAt, now) },
        { title: 'UNTIL', cell: (one) => (one.until === null ? 'indefinite' : relative(one.until, now)) },
        ...(flags['all'] ? [{ title: 'REMOVED', cell: (one: HoldView) => relative(one.removedAt, now) }] : []),
      ],
      'no holds',
    )
  })

  const remove = command
    .command('remove')
    .summary('Remove a hold')
    .description('Remove a hold.')
    .argument('<id>', 'the hold\'s ID, the name of a lease or resource with only one hold, or "." for every box of this branch')
  withJson(withConnection(remove))
  examples(remove, 'hold remove hd_0190f3c2a1b47d4c8e5f60718293a4b5')
  act(remove, async (flags, name = '') => {
    const session = await cli.session(flags)
    const { client } = session
    const targets = await resolveWholeBranch(holderOf(cli, session, flags), name)
    for (const [at, id] of (await heldAmong(client, targets)).entries()) {
      // A second removal changes nothing. Only the text output points that out.
      const before = flags.json ? undefined : await findHold(client, id)
      const { body } = await client.call<{ hold?: HoldView }>('DELETE', `/v1/holds/${segment(id)}`)
      const text = before?.removedAt ? `Hold ${id} was already removed at ${before.removedAt}.` : `Removed hold ${body.hold?.id ?? id}.`
      showHold(cli, flags, { hold: body.hold ?? body, text, isFirst: at === 0 })
      reportUnrestored(cli, body.hold)
      if (session.direct && body.hold) await warnOfCleanup(cli, client, body.hold)
    }
  })
}

const isUnder = (hold: HoldView, lease: LeaseView): boolean => {
  const { id, instanceID, project, scope, provider, location, cloudID } = lease
  const resourceKeys = location === null || cloudID === null ? [] : [resourceKey(provider, location, cloudID)]
  const targets = { leaseId: id, instanceId: instanceID, project, scope, resourceKeys }
  return holdAmong([{ ...hold, targetId: hold.targetID }], targets) !== undefined
}

/** A list asks the provider about every expired box, so a hold on a lease reads only that lease. */
const leasesUnder = async (client: Client, hold: HoldView): Promise<LeaseView[]> => {
  if (hold.targetType === 'lease') return [await getLease(client, hold.targetID)]
  const { leases } = await client.get<{ leases: LeaseView[] }>('/v1/leases', { query: { state: 'active', limit: 500 } })
  return leases.filter((lease) => isUnder(hold, lease))
}

/** Says when the hold's expired boxes may be deleted. The hold is removed by now, so a failed read is only a warning. */
const warnOfCleanup = async (cli: Cli, client: Client, hold: HoldView): Promise<void> => {
  try {
    for (const { id, expired } of await leasesUnder(client, hold)) {
      if (!expired?.cleanupAt) continue
      const when = Date.parse(expired.cleanupAt) > cli.io.now() ? `after ${expired.cleanupAt}` : 'at the next run'
      const next = expired.wakes ? wakeAdvice : `To keep them, run "leasehold stop ${id} --retain"`
      cli.warn(`lease ${id} has expired, so automatic cleanup may delete its box and data ${when}. ${next}`)
    }
  } catch (error) {
    cli.warn(`could not check when the boxes of hold ${hold.id} will be deleted: ${messageOf(error)}`)
  }
}

/** `--json` prints one object, so it reports further holds on stderr. */
const showHold = (cli: Cli, flags: Flags, { hold, text, isFirst }: { hold: object; text: string; isFirst: boolean }): void => {
  if (flags.json && !isFirst) cli.say(text)
  else cli.show(flags, hold, () => `${text}\n`)
}

/** Those of a branch's leases that have a hold. Without any, the first one remains, so that its removal reports that. */
const heldAmong = async (client: Client, leaseIDs: string[]): Promise<string[]> => {
  if (leaseIDs.length === 1) return leaseIDs
  const { holds } = await client.get<{ holds: HoldView[] }>('/v1/holds')
  const holdsOn = (id: string): number => holds.filter(({ targetID }) => targetID === id).length
  // A lease with several holds is refused. It comes first, so that no hold is removed then.
  const held = leaseIDs.filter((id) => holdsOn(id) > 0).toSorted((a, b) => holdsOn(b) - holdsOn(a))
  return held.length > 0 ? held : leaseIDs.slice(0, 1)
}

const findHold = async (client: Client, id: string): Promise<HoldView | undefined> =>
  (await client.get<{ holds: HoldView[] }>('/v1/holds', { query: { all: true } })).holds.find((one) => one.id === id)

const typeOf = (target: string, said: unknown): (typeof types)[number] => {
  if (said !== undefined) {
    const type = types.find((one) => one === said)
    if (!type) throw usageError(`--type must be one of ${types.join(', ')}`)
    return type
  }
  if (/^[^/\s]+\/[^/\s]+\/\S+$/.test(target)) return 'resource'
  return /^in_[0-9a-f]{32}$/.test(target) ? 'instance' : 'lease'
}

const defineAdd = (command: Command, cli: Cli): void => {
  command
    .summary('Protect a resource from deletion')
    .description(
      'Protect a lease, instance, resource, project or scope from deletion. A held lease still expires; to keep access to a box that cannot wake, use "stop --retain". A hold does not preserve a box\'s contents: commands still start and change it, whereas "cp" reads it untouched.',
    )
    .argument(
      '<target>',
      'lease ID or slug, "." for every box of this branch, box record ID (in_...), a name or ID that Docker or the cloud shows, or provider/location/native-id; other targets need --type',
    )
    .option('--type <type>', types.join(', '))
    .option('--reason <text>', 'reason, shown on every blocked deletion (required)')
    .option(
      '--for <duration>',
      'duration (default: until the hold is removed). With CI set, a direct cloud machine needs one',
      wholeSeconds,
    )
  withJson(withConnection(command))
  command.addHelpText('after', '\nExit codes:\n  1  the hold was recorded, but a machine can be deleted before it ends')
  examples(
    command,
    'hold add brave-otter --reason "evidence for an incident" --for 2h',
    'hold add simulated/sim-a/i-3f9c2a51 --reason "owner unknown"',
    'hold add machine:0f3a --type scope --reason "account migration"',
  )
  act(command, async (flags, name = '') => {
    if (!flags['reason']) throw usageError('--reason TEXT is required')
    const session = await cli.session(flags)
    const holder = holderOf(cli, session, flags)
    for (const [at, target] of (await resolveWholeBranch(holder, name)).entries()) {
      const hold = await addHold(holder, target, flags)
      if (at === 0 && hold.targetType === 'lease' && !flags.json)
        cli.say(
          'a hold blocks only deletion: the lease still expires, and commands can still change the box, whereas "cp" reads it untouched',
        )
      const text = `Added hold ${hold.id} on ${hold.targetType} ${hold.targetID}${hold.until === null ? '' : ` until ${hold.until}`}.`
      const end = session.direct && !flags.json ? await machineEndText(holder.client, hold) : ''
      showHold(cli, flags, { hold, text: text + end, isFirst: at === 0 })
      reportShortfall(cli, hold, 'hold')
    }
  })
}

/** A direct cloud machine outlasts its hold by an hour. The hold is recorded by now, so a failed read only omits this. */
const machineEndText = async (client: Client, hold: HoldView): Promise<string> => {
  if (hold.targetType !== 'lease' || hold.destroyedAt !== undefined) return ''
  const lease = await getLease(client, hold.targetID).catch(() => null)
  return lease?.machineEndsAt ? ` Its machine stays, and is billed, until ${lease.machineEndsAt}.` : ''
}

const addHold = async (holder: Holder, target: string, flags: Flags): Promise<HoldView> => {
  const { client } = holder
  const targetType = typeOf(target, flags['type'])
  const body = {
    targetType,
    reason: flags['reason'],
    ...(flags['for'] === undefined ? {} : { durationSeconds: flags['for'] }),
  }
  const add = async (targetID: string): Promise<HoldView> =>
    (await client.call<{ hold: HoldView }>('POST', '/v1/holds', { body: { ...body, targetID } })).body.hold
  const hold = await add(target).catch(async (error: unknown) => {
    if (targetType !== 'lease') throw error
    const isUnknown = error instanceof ApiError && error.status === 404
    const elsewhere = isUnknown && otherModeText(holder, target)
    if (elsewhere) throw new CliError(elsewhere, exitCodes.notFound)
    if (isUnknown && holder.direct)
      throw new CliError(
        `${messageOf(error)}. If another data folder created it, ${adoptAdvice('ID --provider PROVIDER')}`,
        exitCodes.notFound,
      )
    return add((await claimedLease(error, client, target, holder.claims)).id)
  })
  const elsewhere = hold.targetType === 'resource' && otherModeText(holder, hold.targetID)
  if (elsewhere) {
    await client.call('DELETE', `/v1/holds/${segment(hold.id)}`)
    throw new CliError(`no hold was added, because ${elsewhere}`, exitCodes.notFound)
  }
  return hold
}
