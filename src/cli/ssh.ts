/** `leasehold ssh ID`: `run --id` with a shell as the default command. */
import type { Command } from 'commander'
import { run, withConnectTimeout } from './run.ts'
import { act, type Cli } from './support/cli.ts'
import { examples, withConnection } from './support/options.ts'
import { withEnvFiles } from './transfer/env-file.ts'
import { withEnv } from './transfer/flags.ts'

/** The login profile was read as for any command. A login shell would read it again, and could lose the image's PATH. */
const shell = ['/bin/sh', '-c', 'exec "${SHELL:-/bin/sh}"']

export const define = (command: Command, cli: Cli): void => {
  command
    .description(
      "Open a shell in a lease's box, or run a command there. Works on every kind of box, including a retained one, and renews the lease while it is open.",
    )
    .usage('[options] <id|slug> [-- command [arguments...]]')
    .argument('<id|slug>')
    .argument('[command...]', 'run this instead of a shell')
    .option('--reclaim', "take over the lease's claim from another repository")
    .option('-q, --quiet', 'print only warnings and errors')
  withConnection(withEnv(withConnectTimeout(command)))
  examples(command, 'ssh brave-otter', 'ssh brave-otter -- tail -f build.log')
  command.addHelpText('after', '\nExits like "leasehold run". The lease is not released.')
  act(command, async (flags, id = '', ...words) => {
    cli.exitCode = await run(
      cli,
      { flags: { ...(await withEnvFiles(flags, cli)), id }, words: words.length > 0 ? words : shell },
      'inspect',
    )
  })
}
