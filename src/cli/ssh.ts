/** `leasehold ssh ID`: `run --id` with a shell as the default command. */
import type { Command } from 'commander'
import { isTreeName } from '../model/lease/tree-name.ts'
import { attachLease } from '../leasing/handle.ts'
import { holderOf } from './leasing/box-context.ts'
import { applyRepoFile, type Defaulted } from './repo/defaults.ts'
import { ownFailure, run, withConnectTimeout } from './run.ts'
import { act, type Cli, type Flags } from './support/cli.ts'
import { examples, withConnection } from './support/options.ts'
import { withEnvFiles } from './transfer/env-file.ts'
import { withEnv } from './transfer/flags.ts'

/** The login profile was read as for any command. A login shell would read it again, and could lose the image's PATH. */
const shell = ['/bin/sh', '-c', 'exec "${SHELL:-/bin/sh}"']

/** In this work tree's box, a command gets the variables of `.leasehold.yml`, and none of its other defaults. */
const withTreeEnv = async (cli: Cli, flags: Flags, id: string, words: string[]): Promise<Defaulted> => {
  const holder = holderOf(cli, await cli.session(flags), flags)
  const { lease } = await attachLease(holder, id)
  if (!isTreeName(lease.reuse ?? '') || holder.keeper.foreignClaim(lease.id)) return { flags: { ...flags, id }, words }
  const { flags: applied, approve } = await applyRepoFile(cli, 'run', { ...flags, id, sync: false }, words)
  holder.reporter.info('nothing was synced, so the box has the files of the last run')
  return { flags: { ...flags, id, env: applied['env'] }, words, approve }
}

export const define = (command: Command, cli: Cli): void => {
  command
    .description(
      "Open a shell in a lease's box, or run a command there. Works on every kind of box, including a retained one, and renews the lease while it is open.",
    )
    .usage('[options] <id|slug> [-- command [arguments...]]')
    .argument('<id|slug>')
    .argument('[command...]', 'run this instead of a shell')
    .option('--reclaim', "take over the lease's claim from another repository")
    .option('--trust', 'approve the env of .leasehold.yml for this call')
    .option('--no-defaults', "ignore that env, which otherwise applies in a work tree's box")
    .option('-q, --quiet', 'print only warnings and errors')
  withConnection(withEnv(withConnectTimeout(command)))
  examples(command, 'ssh brave-otter', 'ssh brave-otter -- tail -f build.log')
  command.addHelpText('after', '\nExits like "leasehold run". The lease is not released.')
  act(command, async (flags, id = '', ...words) => {
    const given = await withEnvFiles(flags, cli)
    const session = await cli.session(flags).catch(ownFailure)
    const connected = { ...cli, session: () => Promise.resolve(session) }
    const defaulted = await withTreeEnv(connected, given, id, words.length > 0 ? words : shell).catch(ownFailure)
    cli.exitCode = await run(connected, defaulted, 'inspect')
  })
}
