/** `leasehold machines`: every running machine, whatever keeps it running. */
import { InvalidArgumentError, Option, type Command } from 'commander'
import { withOwnForecasts } from '../leasing/explanation.ts'
import type { Session } from '../leasing/session.ts'
import { counted } from '../lib/counted.ts'
import { briefDuration } from '../lib/duration.ts'
import { machineKinds } from '../model/cost.ts'
import { isDirectClaim } from '../model/direct/claim-file.ts'
import { directLimitText } from '../model/direct/machines.ts'
import type { BackendView, Costs, MachineKind, MachineSort, LeaseView, MachineView, UnverifiedView } from '../model/wire/index.ts'
import { rehearsalChecks } from './backend-test/rehearsal/unfinished.ts'
import { keepClaims } from './leasing/claim-keeper.ts'
import { expiredLeases } from './leasing/expired.ts'
import { hourlyCell, runningText } from './output/cost-text.ts'
import type { Column } from './output/table.ts'
import { act, type Cli } from './support/cli.ts'
import { usageError } from './support/errors.ts'
import type { Client } from './support/http.ts'
import { examples, withConnection, withJson } from './support/options.ts'
import { untrackedCountText } from '../model/sweep/untracked-text.ts'

interface Options {
  kind?: MachineKind
  owner?: string
  project?: string
  backend?: string
  search?: string
  sort: MachineSort
}

const pageSize = 500
const orders: Record<MachineSort, 'asc' | 'desc'> = {
  cost: 'desc',
  name: 'asc',
  kind: 'asc',
  owner: 'asc',
  backend: 'asc',
  created: 'asc',
  end: 'asc',
}

const kinds = Object.keys(machineKinds) as MachineKind[]

const parseKind = (text: string): MachineKind => {
  const kind = kinds.find((one) => one === text || machineKinds[one] === text)
  if (kind === undefined) throw new InvalidArgumentError(`Allowed choices are ${kinds.join(', ')}.`)
  return kind
}

interface Page {
  machines: MachineView[]
  untracked?: number
  unverified?: UnverifiedView[]
  warnings?: string[]
}

const readMachines = async (cli: Cli, client: Client, { kind, owner, project, search, sort }: Options): Promise<Page> => {
  const all: MachineView[] = []
  for (;;) {
    const query = { kind, owner, project, search, sort, order: orders[sort], limit: pageSize, offset: all.length }
    const page = await client.get<Page>('/v1/machines', { query })
    for (const warning of page.warnings ?? []) cli.warn(warning)
    all.push(...page.machines)
    if (page.machines.length < pageSize) return { ...page, machines: all }
  }
}

const markExpired = (machines: readonly MachineView[], expired: readonly LeaseView[]): MachineView[] =>
  machines.map((machine) => {
    const status = expired.find(({ id }) => id === machine.subject.id)?.status
    return status ? { ...machine, status } : machine
  })

/** A mistyped name must not look like a backend without machines. */
const checkBackend = async (client: Client, name: string, project: string | undefined): Promise<void> => {
  const { backends } = await client.get<{ backends: BackendView[] }>('/v1/backends', { query: { project } })
  const names = [...new Set(backends.map((one) => one.name))]
  if (!names.includes(name)) throw usageError(`--backend: no backend "${name}"; available: ${names.join(', ') || 'none'}`)
}

/** What may be running although the list has no row for it. Each part names the command that lists it. */
const leftOut = (cli: Cli, session: Session, { unverified = [], untracked }: Page, { backend }: Options): string[] => {
  const { claims } = keepClaims(cli, session).store.list()
  const ofOtherMode = claims.filter((claim) => isDirectClaim(claim) !== (session.direct !== undefined)).length
  if (session.direct)
    return [
      ...(ofOtherMode === 0 ? [] : [`${counted(ofOtherMode, 'lease')} of a coordinator ("leasehold machines --url URL")`]),
      directLimitText,
    ]
  const unowned = unverified.filter((one) => one.backend === (backend ?? one.backend)).length
  const atLeast = unverified.length === pageSize ? 'at least ' : ''
  return [
    ...(unowned === 0 ? [] : [`${atLeast}${counted(unowned, 'resource')} of unverified ownership ("leasehold findings")`]),
    ...(untracked ? [`${untrackedCountText(untracked)} ("leasehold sweep --dry-run")`] : []),
    ...(ofOtherMode === 0 ? [] : [`${counted(ofOtherMode, 'direct box', 'direct boxes')} ("leasehold machines --direct")`]),
  ]
}

const columnsOf = (machines: readonly MachineView[], nowMs: number): Column<MachineView>[] => [
  { title: 'NAME', cell: (one) => one.name },
  ...(machines.some(({ name, title }) => title !== name) ? [{ title: 'CREATED AS', cell: (one: MachineView) => one.title }] : []),
  { title: 'KIND', cell: (one) => one.status?.text ?? machineKinds[one.kind] },
  { title: 'OWNER', cell: (one) => one.ownerName ?? one.owner },
  ...(machines.some(({ project }) => project !== 'default') ? [{ title: 'PROJECT', cell: (one: MachineView) => one.project }] : []),
  { title: 'BACKEND', cell: (one) => one.backend },
  { title: 'AGE', cell: (one) => briefDuration(Math.max(0, nowMs - Date.parse(one.createdAt))) },
  { title: 'COST/H', cell: (one) => hourlyCell(one.price) ?? 'unknown', align: 'right' },
  { title: 'WILL END BY', cell: (one) => one.endedBy },
]

export const define = (command: Command, cli: Cli): void => {
  command
    .description(
      'List every machine, also those that are stopped or without a live lease. "leasehold explain" shows when one will be deleted.',
    )
    .addOption(new Option('--kind <kind>', 'filter by kind; words such as "orphaned" work too').choices(kinds).argParser(parseKind))
    .option('--owner <name>', 'filter by owner')
    .option('--project <project>', 'filter by project')
    .option('--backend <backend>', 'filter by backend')
    .option('--search <text>', "filter by a part of the name, owner, lease ID or the cloud's ID")
    .addOption(
      new Option('--sort <column>', 'the most expensive, oldest or next to be deleted comes first')
        .choices(Object.keys(orders))
        .default('cost'),
    )
  examples(withJson(withConnection(command)), 'machines', 'machines --kind orphan', 'machines --owner ana --sort created --json')
  act(command, async (flags) => {
    const options = flags as unknown as Options
    const session = await cli.session(flags)
    const { client } = session
    // This saves the prices.
    await session.direct?.machines()
    const page = await readMachines(cli, client, options)
    const listed = page.machines.filter(({ backend }) => backend === (options.backend ?? backend))
    const machines = markExpired(await withOwnForecasts(session, listed, (text) => cli.warn(text)), await expiredLeases(session))
    if (options.backend !== undefined && machines.length === 0) await checkBackend(client, options.backend, options.project)
    const isFiltered = [options.kind, options.owner, options.project, options.backend, options.search].some(Boolean)
    const missing = flags.json || options.kind || options.owner || options.search ? [] : leftOut(cli, session, page, options)
    const none = isFiltered ? 'no running machine matches' : 'this list has no running machines'
    cli.list(flags, machines, columnsOf(machines, cli.io.now()), none)
    if (!flags.json && machines.length > 0) {
      const { costs } = await client.get<{ costs: Costs }>('/v1/costs')
      cli.say(`${isFiltered ? `${machines.length} of ` : ''}${runningText(costs.running)}`)
    }
    for (const text of missing) cli.say(`not listed: ${text}`)
    for (const { message, remedy } of rehearsalChecks(session.settings)) cli.warn(`${message}; ${remedy}`)
  })
}
