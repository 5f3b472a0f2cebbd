/**
 * `leasehold admin simulate`: changes the simulated cloud directly, like a cloud console. It works on the account's file and needs no
 * coordinator.
 */
import { existsSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { Option, type Command } from 'commander'
import { formatDuration } from '../lib/duration.ts'
import type { Cloud, Fault, Resource } from '../providers/simulated/cloud.ts'
import type * as simulatedCloud from '../providers/simulated/cloud.ts'
import { act, type Cli, type Flags } from './support/cli.ts'
import { CliError, exitCodes, messageOf, usageError } from './support/errors.ts'
import { examples, keyValue, positiveDuration, wholeNumber, withConnection, withJson } from './support/options.ts'
import { changeResource, type Changes } from './support/simulated-change.ts'
import { labelled, relative, type Style } from './output/text.ts'

/** What is printed of a resource with --json. */
interface ResourceView extends Omit<Resource, 'createdAt' | 'version'> {
  createdAt: string
}
interface FaultView {
  id: number
  op: string
  effect: string
  /** null: until cleared. */
  remaining: number | null
  struck: number
  forMs: number | null
  page: number | null
  location: string | null
  kind: string | null
}

type Module = typeof simulatedCloud

const resourceView = (one: Resource): ResourceView => ({
  id: one.id,
  kind: one.kind,
  location: one.location,
  name: one.name,
  state: one.state,
  tags: one.tags,
  clientToken: one.clientToken,
  createdAt: new Date(one.createdAt).toISOString(),
  attachedTo: one.attachedTo,
})

const faultView = ({ operation, lengthMs, ...one }: Fault): FaultView => ({
  id: one.id,
  op: operation,
  effect: one.effect,
  remaining: one.remaining,
  struck: one.struck,
  forMs: lengthMs,
  page: one.page,
  location: one.location,
  kind: one.kind,
})

const withPath = (command: Command): Command =>
  withConnection(
    withJson(command.addOption(new Option('--path <file>', 'simulated account file (default: simulated.db in the data folder)'))),
  )

/** Opens the account, works on it and closes it. Null: there is none, and `make` does not ask for one. */
const withCloud = async <T>(
  cli: Cli,
  flags: Flags,
  make: 'make' | 'look',
  work: (cloud: Cloud, module: Module) => T,
): Promise<T | null> => {
  const module = await import('../providers/simulated/cloud.ts')
  const path = await pathOf(cli, flags)
  if (!existsSync(path)) {
    if (typeof flags['path'] === 'string' && (make === 'look' || !existsSync(dirname(path))))
      throw usageError(`account file not found: ${path}${make === 'look' ? '' : ' (its folder does not exist)'}`)
    if (make === 'look') return null
    if (typeof flags['path'] === 'string') cli.say(`created a new account in ${path}`)
  }
  let cloud: Cloud
  try {
    cloud = module.openCloud(path)
  } catch (error) {
    throw new CliError(`failed to open the simulated account: ${messageOf(error)}`)
  }
  try {
    return work(cloud, module)
  } catch (error) {
    if (error instanceof module.NotFoundError) throw new CliError(error.message, exitCodes.notFound)
    throw error
  } finally {
    cloud.close()
  }
}

const pathOf = async (cli: Cli, flags: Flags): Promise<string> => {
  const given = flags['path']
  if (given === '') throw usageError('--path must not be empty')
  return typeof given === 'string' ? resolve(cli.io.folder, given) : join((await cli.settings(flags)).data.value, 'simulated.db')
}

const noAccount = async (cli: Cli, flags: Flags): Promise<never> => {
  throw new CliError(
    `no simulated account in ${await pathOf(cli, flags)}; create one with "leasehold admin simulate launch"`,
    exitCodes.notFound,
  )
}

const text = (flags: Flags, name: string): string => {
  const value = flags[name]
  if (typeof value !== 'string' || value === '') throw usageError(`--${name} ${name.toUpperCase()} is required`)
  return value
}

/** Accepts the locations in use and the provider's own. A backend's other locations count once something is created in them. */
const placeOf = (flags: Flags, cloud: Cloud, defaults: readonly string[]): string => {
  const location = text(flags, 'location')
  const known = [...new Set([...defaults, ...cloud.locations()])].toSorted()
  if (!known.includes(location))
    throw usageError(`--location: unknown location ${JSON.stringify(location)}; known locations: ${known.join(', ')}`)
  return location
}

const choice = <T extends string>(flag: string, value: unknown, values: readonly T[]): T => {
  const known = values.find((one) => one === value)
  if (known === undefined) throw usageError(`--${flag} must be one of ${values.join(', ')}`)
  return known
}

const stateStyle = ({ state }: ResourceView): Style | null => {
  if (state === 'running' || state === 'attached' || state === 'available') return 'green'
  return state === 'terminated' || state === 'deleted' ? 'dim' : 'yellow'
}

const tagLines = (tags: ResourceView['tags']): string[] =>
  tags === null ? ['(unreadable)'] : Object.entries(tags).map(([key, value]) => `${key}=${value}`)

const shown = (cli: Cli, one: ResourceView): string =>
  cli.fields([
    ['id', one.id],
    ['kind', one.kind],
    ['location', one.location],
    ['name', one.name],
    ['state', one.state],
    ...labelled('tags', tagLines(one.tags)),
    ['client token', one.clientToken],
    ['created', one.createdAt],
    ['attached to', one.attachedTo.join(' ')],
  ])

export const define = (command: Command, cli: Cli): void => {
  command.addHelpText(
    'after',
    `
The provider "simulated" stores its cloud in a file. These commands change that file directly, bypassing the coordinator:
  $ leasehold backend add sim --provider simulated
  $ leasehold admin simulate launch --kind machine --location sim-a --name unmanaged
  $ leasehold admin simulate fault add --op delete --effect ignore`,
  )
  defineList(command.command('list'), cli)
  defineLaunch(command.command('launch'), cli)
  defineCopy(command.command('copy'), cli)
  defineSet(command.command('set'), cli)
  defineRemove(command.command('remove'), cli)
  const fault = command
    .command('fault')
    .helpCommand(false)
    .summary('Inject, list or clear faults')
    .description('Inject, list or clear faults in the simulated provider.')
  defineFaultAdd(fault.command('add'), cli)
  defineFaultList(fault.command('list'), cli)
  defineFaultClear(fault.command('clear'), cli)
}

const defineList = (command: Command, cli: Cli): void => {
  withPath(
    command
      .summary('List all simulated resources')
      .description('List all simulated resources, including untagged ones and those that provider listings do not show yet.'),
  )
  examples(command, 'admin simulate list', 'admin simulate list --json --path ./cloud.db')
  act(command, async (flags) => {
    const resources = ((await withCloud(cli, flags, 'look', (cloud) => cloud.all())) ?? []).map(resourceView)
    const now = cli.io.now()
    cli.list(
      flags,
      resources,
      [
        { title: 'ID', cell: (one) => one.id },
        { title: 'KIND', cell: (one) => one.kind },
        { title: 'LOCATION', cell: (one) => one.location },
        { title: 'NAME', cell: (one) => one.name },
        { title: 'STATE', cell: (one) => one.state, style: stateStyle },
        { title: 'CREATED', cell: (one) => relative(one.createdAt, now) },
        { title: 'ATTACHED TO', cell: (one) => one.attachedTo.join(' ') },
        { title: 'REF', cell: (one) => (one.tags === null ? '(unreadable)' : one.tags['leasehold_ref']) },
      ],
      'the simulated cloud is empty',
    )
  })
}

const defineLaunch = (command: Command, cli: Cli): void => {
  command
    .summary('Create a resource outside Leasehold')
    .description('Create an unmanaged resource. Whatever its tags say, no immutable attribute links it to this installation.')
    .option('--kind <kind>', 'machine, disk, nic or ip')
    .option('--location <location>', 'location, such as sim-a')
    .option('--name <name>', 'display name; need not be unique')
    .option('--tag <key=value>', 'tag; repeatable', keyValue)
    .option('--ref <ref>', 'shorthand for --tag leasehold_ref=REF')
  withPath(command)
  examples(
    command,
    'admin simulate launch --kind machine --location sim-a --name unmanaged',
    'admin simulate launch --kind disk --location sim-b --name data --tag team=web --tag keep=true',
    'admin simulate launch --kind machine --location sim-a --name ghost --ref r0123456789a',
  )
  act(command, async (flags) => {
    const [name, ref] = [text(flags, 'name'), flags['ref']]
    const tags = (flags['tag'] ?? {}) as Record<string, string>
    if (ref === '') throw usageError('--ref must not be empty')
    if (typeof ref === 'string' && tags['leasehold_ref'] !== undefined)
      throw usageError('--ref and --tag leasehold_ref set the same tag: use only one')
    const made = await withCloud(cli, flags, 'make', (cloud, { kinds, defaultLocations }) => {
      const kind = choice('kind', flags['kind'], kinds)
      const location = placeOf(flags, cloud, defaultLocations)
      return cloud.launch([{ kind, location, name, tags: typeof ref === 'string' ? { ...tags, leasehold_ref: ref } : tags }]).resources[0]
    })
    if (made) cli.show(flags, resourceView(made), (one) => shown(cli, one))
  })
}

const defineCopy = (command: Command, cli: Cli): void => {
  command
    .summary('Clone a resource with its tags')
    .description('Clone a resource under a new ID. Tags are copied; immutable attributes and attachments are not.')
    .argument('<id>')
  withPath(command)
  examples(command, 'admin simulate copy i-00000001')
  act(command, async (flags, id = '') => {
    const made = (await withCloud(cli, flags, 'look', (cloud) => cloud.copy(id))) ?? (await noAccount(cli, flags))
    cli.show(flags, resourceView(made), (one) =>
      cli.fields([
        ['id', one.id],
        ['copy of', `${id}, with its tags`],
        ['location', one.location],
      ]),
    )
  })
}

const defineSet = (command: Command, cli: Cli): void => {
  command
    .summary("Change a resource's tags or delete-with-machine flag")
    .description("Change a resource's tags or its delete-with-machine flag, as in a cloud console. Other tags stay.")
    .argument('<id>')
    .option('--tag <key=value>', 'add or replace a tag; repeatable', keyValue)
    .option('--untag <key>', 'remove a tag; repeatable', (key, before?: string[]) => [...(before ?? []), key])
    .addOption(new Option('--delete-with-machine <state>', 'whether it is deleted with its machine').choices(['on', 'off']))
  withPath(command)
  examples(
    command,
    'admin simulate set d-00000002 --delete-with-machine off',
    'admin simulate set i-00000001 --tag DoNotDelete=true',
    'admin simulate set i-00000001 --untag DoNotDelete',
  )
  act(command, async (flags, id = '') => {
    const changes = flags as Changes
    if (!(changes.tag ?? changes.untag ?? changes.deleteWithMachine))
      throw usageError('nothing to change: pass --tag, --untag or --delete-with-machine')
    const changed = await withCloud(cli, flags, 'look', (cloud) => changeResource(cloud, id, changes))
    if (changed === null) throw new CliError(`resource ${id} not found in ${await pathOf(cli, flags)}`, exitCodes.notFound)
    cli.show(flags, resourceView(changed), () => `Updated ${id}.\n`)
  })
}

const defineRemove = (command: Command, cli: Cli): void => {
  command
    .summary('Delete a resource outside Leasehold')
    .description(
      'Delete a resource immediately, bypassing Leasehold. An attached resource cannot be deleted before the one it is attached to.',
    )
    .argument('<id>')
    .option('--spot', 'report the deletion as a spot interruption by the provider')
  withPath(command)
  examples(command, 'admin simulate remove i-00000001', 'admin simulate remove i-00000001 --spot')
  act(command, async (flags, id = '') => {
    const ending =
      (await withCloud(cli, flags, 'look', (cloud) => cloud.end(id, { spot: flags['spot'] === true }))) ?? (await noAccount(cli, flags))
    if (ending.kind === 'absent') throw new CliError(`resource ${id} not found in ${await pathOf(cli, flags)}`, exitCodes.notFound)
    if (ending.kind === 'blocked') throw new CliError(`${id} is attached to ${ending.by}, which must be deleted first`)
    cli.show(flags, { id, outcome: ending.kind }, () => (ending.kind === 'ended' ? `Deleted ${id}.\n` : `Started deleting ${id}.\n`))
  })
}

const defineFaultAdd = (command: Command, cli: Cli): void => {
  command
    .summary('Inject a fault')
    .description(
      'Make provider calls fail, hang, respond late or return wrong results, until the fault is cleared or its count is used up.',
    )
    .option('--op <operation>', 'create, list, get, delete, wipe or tag')
    .option(
      '--effect <effect>',
      'error-before, error-after, hang, slow, lag, ignore, denied, not-found, fail-page, empty-page, repeat-page or throttle',
    )
    .option('--count <number>', 'number of times to trigger (default: until cleared)', wholeNumber(1))
    .option('--for <duration>', 'delay for slow and lag (required) and for hang; retry-after time for throttle', positiveDuration)
    .option('--page <number>', 'only this page of a listing', wholeNumber(1))
    .option('--location <location>', 'only in this location')
    .option('--kind <kind>', 'only for this kind: machine, disk, nic or ip')
  withPath(command)
  examples(
    command,
    'admin simulate fault add --op create --effect error-after --count 1',
    'admin simulate fault add --op list --effect fail-page --page 2 --kind disk',
    'admin simulate fault add --op delete --effect slow --for 20s',
  )
  command.addHelpText(
    'after',
    '\nValues of --effect:\n  error-before  fail without acting\n  error-after   act, then return an error\n  hang          neither act nor respond\n  slow          act and respond after a delay\n  lag           omit new resources from listings\n  ignore        accept a deletion but never perform it\n  denied        return a permission error\n  not-found     report that the location does not exist\n  throttle      return a rate limit error\n  fail-page     fail one page of a listing\n  empty-page    return an empty page before the real one\n  repeat-page   return a page twice',
  )
  act(command, async (flags) => {
    const fault = await withCloud(
      cli,
      flags,
      flags['path'] === undefined ? 'make' : 'look',
      (cloud, { operations, effects, kinds, faultProblem, defaultLocations }) => {
        const spec = {
          operation: choice('op', flags['op'], operations),
          effect: choice('effect', flags['effect'], effects),
          count: (flags['count'] as number | undefined) ?? null,
          lengthMs: (flags['for'] as number | undefined) ?? null,
          page: (flags['page'] as number | undefined) ?? null,
          location: flags['location'] === undefined ? null : placeOf(flags, cloud, defaultLocations),
          kind: flags['kind'] === undefined ? null : choice('kind', flags['kind'], kinds),
        }
        const problem = faultProblem(spec)
        if (problem !== null)
          throw usageError(spec.lengthMs === null && problem.includes('duration') ? `${problem}: --for DURATION` : problem)
        return cloud.addFault(spec)
      },
    )
    if (fault) cli.show(flags, faultView(fault), (one) => `fault ${one.id}: ${describe(one)}\n`)
  })
}

const describe = (one: FaultView): string => {
  const where = [one.kind, one.location === null ? null : `in ${one.location}`, one.page === null ? null : `page ${one.page}`]
  const length = one.forMs === null ? null : `for ${formatDuration(one.forMs)}`
  const often = one.remaining === null ? 'until cleared' : one.remaining === 1 ? 'once' : `${one.remaining} times`
  return [one.op, ...where, one.effect, length, often].filter((part) => part !== null).join(' ')
}

const defineFaultList = (command: Command, cli: Cli): void => {
  withPath(command.summary('List faults').description('List active faults.'))
  examples(command, 'admin simulate fault list')
  act(command, async (flags) => {
    const faults = ((await withCloud(cli, flags, 'look', (cloud) => cloud.faults())) ?? []).map(faultView)
    cli.list(
      flags,
      faults,
      [
        { title: 'ID', cell: (one) => one.id },
        { title: 'OP', cell: (one) => one.op },
        { title: 'EFFECT', cell: (one) => one.effect },
        { title: 'FOR', cell: (one) => (one.forMs === null ? null : formatDuration(one.forMs)) },
        { title: 'KIND', cell: (one) => one.kind },
        { title: 'LOCATION', cell: (one) => one.location },
        { title: 'PAGE', cell: (one) => one.page },
        { title: 'TRIGGERED', cell: (one) => one.struck, align: 'right' },
        { title: 'REMAINING', cell: (one) => one.remaining ?? 'until cleared' },
      ],
      'no active faults',
    )
  })
}

const defineFaultClear = (command: Command, cli: Cli): void => {
  withPath(command.summary('Clear all faults').description('Clear all faults.'))
  examples(command, 'admin simulate fault clear')
  act(command, async (flags) => {
    const cleared = (await withCloud(cli, flags, 'look', (cloud) => cloud.clearFaults())) ?? 0
    cli.show(flags, { cleared }, () => `Cleared ${cleared} ${cleared === 1 ? 'fault' : 'faults'}.\n`)
  })
}
