/** `leasehold admin claims adopt`: shows the evidence on a direct box that has no claim here, asks, and writes the claim. */
import type { Command } from 'commander'
import type { AdoptionEvidence } from '../model/direct/adopt.ts'
import { decideDirect } from '../model/direct/table.ts'
import { isLeaseId } from '../model/ids.ts'
import { act, type Cli } from './support/cli.ts'
import { CliError, usageError } from './support/errors.ts'
import { examples, withConnection, withJson } from './support/options.ts'
import { labelsText } from './support/text.ts'

export const defineAdopt = (command: Command, cli: Cli): void => {
  command
    .summary('take over a direct box that has no claim')
    .description(
      'Shows what is known of a direct box that "leasehold cleanup" reports, asks, and claims it for this repository. Deletes nothing.',
    )
    .argument('<id>', 'the id of its lease')
    .option('--provider <provider>', 'where to look (default: every provider that was used from here)')
    .option('--yes', "don't ask")
  withJson(withConnection(command))
  examples(command, 'admin claims adopt lh_0123456789ab', 'admin claims adopt lh_0123456789ab --provider docker --yes')
  act(command, async (flags, leaseID = '') => {
    if (!isLeaseId(leaseID)) throw usageError(`${JSON.stringify(leaseID)} is not a lease id; "leasehold cleanup --dry-run" shows the ids`)
    const { direct } = await cli.direct(await cli.settings(flags))
    const evidence = await direct.evidence(leaseID, flags['provider'] as string | undefined)
    if (!flags.json || !flags['yes']) cli.io.err(describe(cli, evidence))
    if (!flags['yes']) {
      if (!cli.io.ask) throw usageError('nothing was adopted: there is no terminal to ask on. If this box is yours, repeat with --yes')
      const said = await cli.io.ask('Adopt it? "stop" and "cleanup" on this machine can then delete it. [y/N] ')
      if (!/^y(es)?$/i.test(said.trim())) throw new CliError('nothing was adopted')
    }
    const claim = await direct.adopt(evidence)
    cli.show(flags, { claim, evidence }, () => `${claim.leaseID} (${claim.slug}) is now claimed from ${claim.repoRoot}\n`)
  })
}

const describe = (cli: Cli, one: AdoptionEvidence): string => {
  const { action, why } = decideDirect(one.labels, cli.io.now())
  return cli.fields([
    ['lease', `${one.leaseID} (${one.slug})`],
    ['provider', `${one.provider} (backend ${one.backend})`],
    ['account', `${one.scope}, ${one.location}`],
    ['resource', one.cloudID],
    ['identity', one.cloudImmutableID],
    [
      'evidence',
      one.madeBy === null
        ? 'the local database has this lease on record'
        : `only the box itself: installation ${one.madeBy} made it, and the local database has no record of it. It may be somebody else's`,
    ],
    ['labels', one.labels === null ? 'none could be read; the box may be gone' : labelsText(one.labels)],
    ['cleanup would', one.labels === null ? null : `${action} it: ${why}`],
    ['replaces', one.replaces === null ? null : `claim revision ${one.replaces}`],
  ])
}
