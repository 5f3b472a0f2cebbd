/** `leasehold fleet create|list|boxes|scale|replace|delete`: warm pools of boxes. */
import { InvalidArgumentError, type Command } from 'commander'
import { counted } from '../lib/counted.ts'
import { formatDuration } from '../lib/duration.ts'
import { largestFleet } from '../model/fleet/index.ts'
import type { FleetBoxView, FleetView } from '../model/wire/index.ts'
import { act, type Cli } from './support/cli.ts'
import { cappedText } from './leasing/box-context.ts'
import { usageError } from './support/errors.ts'
import { segment } from './support/http.ts'
import { examples, keyValue, wholeNumber, wholeSeconds, withConnection, withJson } from './support/options.ts'
import { machineRequest, withMachineOptions } from './leasing/request.ts'
import { readSetupFile, withSetupFile } from './settings/setup-file.ts'
import { relative, stateStyle } from './output/text.ts'

const size = wholeNumber(0, largestFleet)

export const define = (command: Command, cli: Cli): void => {
  defineCreate(command.command('create'), cli)
  defineList(command.command('list'), cli)
  defineBoxes(command.command('boxes'), cli)
  defineScale(command.command('scale'), cli)
  defineReplace(command.command('replace'), cli)
  defineDelete(command.command('delete'), cli)
}

const defineCreate = (command: Command, cli: Cli): void => {
  command
    .summary('Create a fleet')
    .description('Create a warm pool of boxes. "leasehold run --fleet NAME" leases one without waiting for provisioning.')
    .argument('<name>')
    .option('--size <number>', 'number of ready boxes to maintain (required)', size)
    .option('--backend <backend>', "backend (default: the project's default backend)")
    .option('--project <project>', 'project name')
    .option('--ttl <duration>', 'lease TTL that each ready box must support (default 90m, maximum 22h)', wholeSeconds)
    .option('--label <key=value>', 'label for the boxes; repeatable', keyValue)
  withJson(withConnection(withSetupFile(withMachineOptions(command))))
  examples(command, 'fleet create ci --size 5', 'fleet create nightly --size 2 --backend lab --ttl 4h --setup-file setup.sh')
  act(command, async (flags, name = '') => {
    if (flags['size'] === undefined) throw usageError('--size NUMBER is required')
    const { client, settings } = await cli.session(flags)
    const body = {
      name,
      size: flags['size'] as number,
      ...(flags['backend'] === undefined ? {} : { backend: flags['backend'] }),
      ...(settings.project.value === null ? {} : { project: settings.project.value }),
      ...(flags['ttl'] === undefined ? {} : { ttlSeconds: flags['ttl'] as number }),
      ...(flags['label'] === undefined ? {} : { labels: flags['label'] }),
      ...machineRequest(flags),
      ...(await readSetupFile(flags, cli)),
    }
    const { fleet, warnings } = (await client.call<{ fleet: FleetView; warnings?: string[] }>('POST', '/v1/fleets', { body })).body
    const { ttlSeconds: requestedSeconds = 0 } = body
    // A capped TTL is the only warning that a fleet's create has.
    if (requestedSeconds > fleet.ttlSeconds) cli.warn(cappedText({ field: 'ttlSeconds', requestedSeconds, capSeconds: fleet.ttlSeconds }))
    else for (const warning of warnings ?? []) cli.warn(warning)
    cli.show(
      flags,
      fleet,
      () =>
        `Created fleet ${fleet.name} in project ${fleet.project}: a warm pool of ${counted(fleet.size, 'box', 'boxes')} on backend ${fleet.backend}.\n`,
    )
  })
}

const reasonOf = ({ createError, heldWhy, retryAt, setAsideWhy, outdated }: FleetView, now: number): string | null => {
  const retry = retryAt && Date.parse(retryAt) > now && `next retry ${relative(retryAt, now)}`
  const waiting = outdated > 0 && `${counted(outdated, 'box', 'boxes')} to be replaced`
  const failure = createError && `last error: ${createError}`
  return [failure, heldWhy, retry, setAsideWhy, waiting].filter(Boolean).join('; ') || null
}

const defineList = (command: Command, cli: Cli): void => {
  command
    .summary('List fleets')
    .description('List fleets with their target size and box counts, and the reason if creates fail or boxes are not leased.')
    .option('--project <project>', 'filter by project')
  withJson(withConnection(command))
  examples(command, 'fleet list', 'fleet list --project web --json')
  act(command, async (flags) => {
    const { project, ...rest } = flags
    const { client } = await cli.session(rest)
    const { fleets } = await client.get<{ fleets: FleetView[] }>('/v1/fleets', { query: { project: project as string } })
    const now = cli.io.now()
    cli.list(
      flags,
      fleets,
      [
        { title: 'NAME', cell: (one) => one.name },
        { title: 'PROJECT', cell: (one) => one.project },
        { title: 'BACKEND', cell: (one) => one.backend },
        { title: 'STATE', cell: (one) => one.state, style: (one) => stateStyle(one.state) },
        { title: 'SIZE', cell: (one) => one.size, align: 'right' },
        { title: 'READY', cell: (one) => one.ready, align: 'right' },
        { title: 'PENDING', cell: (one) => one.coming, align: 'right' },
        { title: 'LEASED', cell: (one) => one.taken, align: 'right' },
        { title: 'DELETING', cell: (one) => one.ending, align: 'right' },
        { title: 'SET ASIDE', cell: (one) => one.setAside, align: 'right' },
        { title: 'TTL', cell: (one) => formatDuration(one.ttlSeconds * 1000) },
        { title: 'CREATED', cell: (one) => relative(one.createdAt, now) },
        { title: 'REASON', cell: (one) => reasonOf(one, now) },
      ],
      'no fleets',
    )
  })
}

const defineBoxes = (command: Command, cli: Cli): void => {
  command
    .summary("List a fleet's boxes")
    .description("List a fleet's boxes with their state, oldest first.")
    .argument('<name>')
    .option('--project <project>', 'project name')
  withJson(withConnection(command))
  examples(command, 'fleet boxes ci')
  act(command, async (flags, name = '') => {
    const { client, settings } = await cli.session(flags)
    const request = { query: { project: settings.project.value } }
    const { boxes } = await client.get<{ boxes: FleetBoxView[] }>(`/v1/fleets/${segment(name)}/boxes`, request)
    const now = cli.io.now()
    cli.list(
      flags,
      boxes,
      [
        { title: 'NAME', cell: (one) => one.name },
        { title: 'STATE', cell: (one) => one.state, style: (one) => stateStyle(one.state) },
        { title: 'CLOUD ID', cell: (one) => one.cloudID },
        { title: 'CREATED', cell: (one) => relative(one.createdAt, now) },
        { title: 'REASON', cell: (one) => one.setAsideWhy },
      ],
      'no boxes',
    )
  })
}

const defineReplace = (command: Command, cli: Cli): void => {
  command
    .summary('Replace one idle box')
    .description('Replace one idle box of a fleet. No lease gets the box any more, and it is deleted when its replacement is ready.')
    .argument('<name>')
    .argument('<box>', 'name or cloud id from "leasehold fleet boxes", or instance id')
    .option('--project <project>', 'project name')
  withJson(withConnection(command))
  examples(command, 'fleet replace ci ci-3fa9c1')
  act(command, async (flags, name = '', key = '') => {
    const { client, settings } = await cli.session(flags)
    const request = { body: { box: key }, query: { project: settings.project.value } }
    const marked = await client.call<{ box: FleetBoxView; warnings: string[] }>('POST', `/v1/fleets/${segment(name)}/replace`, request)
    const { box, warnings } = marked.body
    for (const warning of warnings) cli.warn(warning)
    cli.show(flags, box, () => `Took box ${box.name} out of leasing. Fleet ${name} deletes it when its replacement is ready.\n`)
  })
}

const defineScale = (command: Command, cli: Cli): void => {
  command
    .summary('Resize, pause or resume a fleet')
    .description(
      'Resize, pause or resume a fleet. Any change except --pause also resumes a fleet that was suspended after failures (state "held").',
    )
    .argument('<name>')
    .argument('[size]', 'number of ready boxes to maintain', (text: string) => {
      if (text === '') throw new InvalidArgumentError('It is empty.')
      return size(text) as unknown as string
    })
    .option('--pause', 'stop creating and replacing boxes')
    .option('--resume', 'resume a paused or suspended fleet')
    .option('--project <project>', 'project name')
  withJson(withConnection(command))
  examples(command, 'fleet scale ci 10', 'fleet scale ci --pause', 'fleet scale ci --resume')
  act(command, async (flags, name = '', wanted) => {
    if (flags['pause'] && flags['resume']) throw usageError('--pause and --resume cannot be combined')
    if (wanted === undefined && !flags['pause'] && !flags['resume']) throw usageError('specify a size, --pause or --resume')
    const { client, settings } = await cli.session(flags)
    const body = {
      ...(wanted === undefined ? {} : { size: Number(wanted) }),
      ...(flags['pause'] ? { paused: true } : {}),
      ...(flags['resume'] ? { paused: false } : {}),
    }
    const request = { body, query: { project: settings.project.value } }
    const updated = await client.call<{ fleet: FleetView; warnings?: string[] }>('PATCH', `/v1/fleets/${segment(name)}`, request)
    const { fleet, warnings = [] } = updated.body
    for (const warning of warnings) cli.warn(warning)
    cli.show(flags, fleet, () => `Updated fleet ${fleet.name} (${fleet.state}): ${fleet.ready} of ${fleet.size} boxes ready.\n`)
  })
}

const defineDelete = (command: Command, cli: Cli): void => {
  command
    .summary('Drain and delete a fleet')
    .description('Delete a fleet and its idle boxes. Leases on its other boxes continue until they end.')
    .argument('<name>')
    .option('--project <project>', 'project name')
  withJson(withConnection(command))
  examples(command, 'fleet delete ci --project web')
  act(command, async (flags, name = '') => {
    const { client, settings } = await cli.session(flags)
    const request = { query: { project: settings.project.value } }
    const deleted = await client.call<{ fleet: FleetView; warnings?: string[] }>('DELETE', `/v1/fleets/${segment(name)}`, request)
    const { fleet, warnings = [] } = deleted.body
    for (const warning of warnings) cli.warn(warning)
    const left = fleet.ready + fleet.coming + fleet.ending + (fleet.outdated ?? 0)
    const held =
      fleet.taken === 0
        ? ''
        : `; draining until ${counted(fleet.taken, 'other box is', 'other boxes are')} neither leased nor retained (see "leasehold explain ${fleet.name} --verbose")`
    cli.show(flags, fleet, () => `Deleted fleet ${fleet.name}. Deleting ${counted(left, 'box', 'boxes')}${held}.\n`)
  })
}
