/** `stop` with several leases or `--mine`. */
import type { Command } from 'commander'
import { eachBounded } from '../../lib/bounded.ts'
import { attachLease } from '../../leasing/handle.ts'
import { isEndless } from '../../leasing/mode.ts'
import type { Session } from '../../leasing/session.ts'
import { unsavedWarning } from '../../leasing/unreturned.ts'
import { myLiveLeases, namedLease } from '../../leasing/work-tree.ts'
import { counted } from '../../lib/counted.ts'
import { stopAdvice } from '../../model/lease/stopped.ts'
import { isTreeName, thisTree } from '../../model/lease/tree-name.ts'
import type { LeaseView } from '../../model/wire/index.ts'
import { leaseColumns } from '../output/lease-text.ts'
import type { Cli, Flags } from '../support/cli.ts'
import { confirm } from '../support/confirm.ts'
import { asCliError, CliError, exitCodes, messageOf, usageError } from '../support/errors.ts'
import { holderOf } from './box-context.ts'
import { identifierOf } from './lease-actions.ts'
import { otherBoxesText, requireStoppable } from './stop-tree.ts'

type StopOne = (cli: Cli, flags: Flags, identifier: string) => Promise<void>

const atOnce = 16

export const withSeveralLeases = (command: Command): Command =>
  command
    .argument('[id|slug...]', 'with several leases or --mine, --json prints an array, and the first failure sets the exit code')
    .option('--reuse <name>', 'stop your lease with this reuse name, unless its box is in use; "." is the box that "status ." shows')
    .option('--mine', 'stop all your live leases, after listing them and asking')
    .option('-y, --yes', 'with --mine, do not ask')

const confirmedLeases = async (cli: Cli, flags: Flags, session: Session): Promise<string[]> => {
  const leases = await myLiveLeases(session.client)
  if (leases.length === 0) return (cli.say('you have no live leases'), [])
  cli.io.err(
    cli.table(
      leaseColumns(cli.io.now(), (lease) => isEndless(session, lease)),
      leases,
    ),
  )
  const holder = holderOf(cli, session, flags)
  const warnings = flags['retain'] ? [] : leases.flatMap((lease) => unsavedWarning(holder, lease) ?? [])
  for (const text of warnings) cli.warn(text)
  const boxes = flags['retain'] ? 'retains' : 'deletes'
  await confirm(cli, flags, `--mine releases ${counted(leases.length, 'lease')} and ${boxes} each box`, 'released')
  return leases.map(({ id }) => id)
}

export const findReused = async (session: Session, reuse: string): Promise<LeaseView> => {
  const lease = await namedLease(session, reuse)
  if (lease === undefined)
    throw new CliError(
      `you have no lease ${isTreeName(reuse) ? 'for this work tree with this branch and these options, so name one with --id' : `with the reuse name "${reuse}"`}; see "leasehold list"`,
      exitCodes.notFound,
    )
  return lease
}

const stopReused = async (cli: Cli, flags: Flags, reuse: string, stopOne: StopOne): Promise<void> => {
  const session = await cli.session(flags)
  const lease = await findReused(session, reuse)
  await requireStoppable(holderOf(cli, session, flags), lease, 'stop_named', flags['retain'] ? 'retain' : 'delete')
  await stopOne({ ...cli, session: () => Promise.resolve(session) }, flags, lease.id)
  // This is only a reminder, so it must not fail the stop.
  for (const other of await myLiveLeases(session.client).catch(() => []))
    if (other.keep && other.reuse === reuse && other.project === lease.project)
      cli.warn(`${other.id} also had this name, and is kept; delete it with ${stopAdvice(other)}`)
}

const stopThisTree = async (cli: Cli, flags: Flags, stopOne: StopOne): Promise<void> => {
  const session = await cli.session(flags)
  const holder = holderOf(cli, session, flags)
  const inSession = { ...cli, session: () => Promise.resolve(session) }
  const handle = await attachLease(holderOf(cli, session, { ...flags, quiet: true }), thisTree)
  const { lease } = handle
  await requireStoppable(holder, lease, 'stop_tree', flags['retain'] ? 'retain' : 'delete')
  if (!flags['retain']) {
    await (await import('./save-job.ts')).saveJobFiles(inSession, flags, handle)
    // Another job may have started during the copy.
    await requireStoppable(holder, lease, 'stop_tree', 'delete')
  }
  await stopOne(inSession, { ...flags, reuse: thisTree }, lease.id)
  // This is only a reminder, so it must not fail the stop.
  const others = await otherBoxesText(holder, lease).catch(() => null)
  if (others !== null) cli.say(others)
}

/** One failure does not keep the other leases from being stopped. */
export const stopLeases = async (cli: Cli, flags: Flags, named: string[], stopLease: StopOne): Promise<void> => {
  const stopOne: StopOne = (own, given, name) => (name === thisTree ? stopThisTree(own, given, stopLease) : stopLease(own, given, name))
  if (typeof flags['reuse'] === 'string') {
    if (named.length > 0 || flags['id'] !== undefined || flags['mine'])
      throw usageError('--reuse names the lease: omit the others, and --mine')
    return flags['reuse'] === thisTree ? stopThisTree(cli, flags, stopLease) : stopReused(cli, flags, flags['reuse'], stopLease)
  }
  if (!flags['mine'] && named.length <= 1) return stopOne(cli, flags, identifierOf(named[0], flags['id']))
  if (flags['mine'] && (named.length > 0 || flags['id'] !== undefined)) throw usageError('--mine takes no lease: use one or the other')
  for (const name of named) identifierOf(name, flags['id'])
  const session = await cli.session(flags)
  const identifiers = flags['mine'] ? await confirmedLeases(cli, flags, session) : [...new Set(named)]
  await stopEach(cli, flags, { session, identifiers }, stopOne)
}

const stopEach = async (
  cli: Cli,
  flags: Flags,
  { session, identifiers }: { session: Session; identifiers: string[] },
  stopOne: StopOne,
): Promise<void> => {
  const [results, failures] = [[] as unknown[], [] as number[]]
  const work = eachBounded([...identifiers.entries()], atOnce, async ([at, identifier]) => {
    const one: Cli = {
      ...cli,
      session: () => Promise.resolve(session),
      waiting: (_flags, _text, promise) => promise,
      show: (_flags, value, forPeople) => void (results[at] = flags.json ? value : forPeople(value)),
    }
    await stopOne(one, flags, identifier).catch((error: unknown) => {
      failures[at] = asCliError(error)?.exitCode ?? exitCodes.failure
      cli.say(`${identifier}: ${messageOf(error)}`)
    })
  })
  await cli.waiting(flags, `Stopping ${counted(identifiers.length, 'lease')}`, work)
  cli.show(flags, results.filter(Boolean), (texts) => texts.join(''))
  cli.exitCode = failures.find(Boolean) ?? exitCodes.ok
}
