/** `leasehold admin claims`: the local claim files. `list` and `show` take no locks and make no calls. */
import type { Command } from 'commander'
import { sharedSlug, type Claim } from '../model/direct/claim-file.ts'
import { isLeaseId } from '../model/ids.ts'
import { openClaims, type ClaimStore } from '../store/claims.ts'
import { defineAdopt } from './claims-adopt.ts'
import { act, type Cli } from './support/cli.ts'
import { CliError, exitCodes, usageError } from './support/errors.ts'
import { examples, withConnection, withJson } from './support/options.ts'
import { jsonText, labelsText, relative } from './output/text.ts'

export const define = (command: Command, cli: Cli): void => {
  const list = command
    .command('list')
    .summary('List local claims')
    .description("List this machine's claims and any errors in their files. Exit 2 if a file is invalid.")
  withJson(withConnection(list))
  examples(list, 'admin claims list', 'admin claims list --json')
  act(list, async (flags) => {
    const settings = await cli.settings(flags)
    const { claims, problems, problemsOmitted } = openClaims(settings.data.value).list()
    if (problems.length > 0) cli.exitCode = exitCodes.usage
    if (flags.json) {
      const more = problemsOmitted > 0 ? { problemsOmitted } : {}
      cli.io.out(jsonText({ version: 1, source: 'local-claims', claims, problems, ...more }, 2))
      return
    }
    const now = cli.io.now()
    cli.list(
      flags,
      claims,
      [
        { title: 'LEASE', cell: (one) => one.leaseID },
        { title: 'SLUG', cell: (one) => one.slug },
        { title: 'STATE', cell: (one) => one.labels['state'], style: (one) => (one.labels['state'] === 'ready' ? 'green' : 'yellow') },
        { title: 'PROVIDER', cell: (one) => one.provider },
        { title: 'REPOSITORY', cell: (one) => one.repoRoot },
        { title: 'CLAIMED', cell: (one) => relative(one.claimedAt, now) },
        { title: 'LAST USED', cell: (one) => relative(one.lastUsedAt, now) },
        { title: 'COORDINATOR', cell: (one) => one.coordinator },
      ],
      'no claims',
    )
    for (const { file, problem } of problems) cli.warn(`${file} ${problem}`)
    if (problemsOmitted > 0) cli.warn(`and ${problemsOmitted} more invalid files`)
  })
  defineShow(command.command('show'), cli)
  defineAdopt(command.command('adopt'), cli)
}

/** An id is never looked up as a slug, and a slug must match exactly one claim. */
const findClaim = (store: ClaimStore, key: string): Claim | undefined => {
  if (isLeaseId(key)) {
    const read = store.read(key)
    if (read.kind === 'bad') throw usageError(`${store.folder}/${key}.json ${read.problem}`)
    return read.kind === 'claim' ? read.claim : undefined
  }
  const named = store.list().claims.filter((claim) => claim.slug === key)
  if (named.length > 1) throw usageError(sharedSlug(key, named))
  return named[0]
}

const defineShow = (command: Command, cli: Cli): void => {
  command.summary('Show a claim').description('Show the contents of a claim file.').argument('<id|slug>')
  withJson(withConnection(command))
  examples(command, 'admin claims show brave-otter', 'admin claims show lh_0123456789ab --json')
  act(command, async (flags, key = '') => {
    const claim = findClaim(openClaims((await cli.settings(flags)).data.value), key)
    if (!claim) throw new CliError(`claim "${key}" not found on this machine; see "leasehold admin claims list"`, exitCodes.notFound)
    cli.show(flags, claim, () =>
      cli.fields([
        ['lease', `${claim.leaseID} (${claim.slug})`],
        ['coordinator', claim.coordinator],
        ['provider', claim.provider],
        ['account', claim.providerScope],
        ['resource', claim.cloudID],
        ['identity', claim.cloudImmutableID],
        ['repository', claim.repoRoot],
        ['claimed', claim.claimedAt],
        ['last used', claim.lastUsedAt],
        ['labels', labelsText(claim.labels)],
        ['revision', claim.revision],
      ]),
    )
  })
}
