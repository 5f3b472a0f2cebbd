/** `leasehold admin claims adopt`: shows the evidence on a direct box that has no claim here, asks, and writes the claim. */
import type { Command } from 'commander'
import type { AdoptionEvidence } from '../model/direct/adopt.ts'
import { decideDirect } from '../model/direct/table.ts'
import { isLeaseId } from '../model/ids.ts'
import { act, type Cli } from './support/cli.ts'
import { CliError, usageError } from './support/errors.ts'
import { examples, withConnection, withJson } from './support/options.ts'
import { labelsText } from './output/text.ts'

export const defineAdopt = (command: Command, cli: Cli): void => {
  command
    .summary('Adopt an unclaimed direct box')
    .description(
      'Show the evidence for an unclaimed direct box that "leasehold cleanup" reported, ask for confirmation, and claim the box for this repository. Deletes nothing.',
    )
    .argument('<id>', 'lease ID')
    .option('--provider <provider>', 'provider to search (default: all providers used from this machine)')
    .option('--yes', 'skip the confirmation')
  withJson(withConnection(command))
  examples(command, 'admin claims adopt lh_0123456789ab', 'admin claims adopt lh_0123456789ab --provider docker --yes')
  act(command, async (flags, leaseID = '') => {
    const { direct } = await cli.direct(await cli.settings(flags))
    if (!isLeaseId(leaseID)) throw usageError(`${JSON.stringify(leaseID)} is not a lease ID; "leasehold cleanup --dry-run" lists the IDs`)
    const evidence = await direct.evidence(leaseID, flags['provider'] as string | undefined)
    if (!flags.json || !flags['yes']) cli.io.err(describe(cli, evidence))
    if (!flags['yes']) {
      if (!cli.io.ask) throw usageError('nothing was adopted: no terminal to prompt on. If this box is yours, rerun with --yes')
      const said = await cli.io.ask('Adopt this box? "stop" and "cleanup" on this machine can then delete it. [y/N] ')
      if (!/^y(es)?$/i.test(said.trim())) throw new CliError('nothing was adopted')
    }
    const claim = await direct.adopt(evidence)
    cli.show(flags, { claim, evidence }, () => `Adopted ${claim.leaseID} (${claim.slug}) into ${claim.repoRoot}.\n`)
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
        : `labels only: created by installation ${one.madeBy}, with no record in the local database. The box may belong to another user`,
    ],
    ['labels', one.labels === null ? 'unreadable; the box may have been deleted' : labelsText(one.labels)],
    ['cleanup would', one.labels === null ? null : `${action} it: ${why}`],
    ['replaces', one.replaces === null ? null : `claim revision ${one.replaces}`],
  ])
}
