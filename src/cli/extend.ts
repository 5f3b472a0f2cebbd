/** `leasehold extend ID --by 2h`. */
import type { Command } from 'commander'
import { formatDuration } from '../lib/duration.ts'
import { iso } from '../lib/iso-time.ts'
import { isLeaseId } from '../model/ids.ts'
import type { LeaseView } from '../model/wire/index.ts'
import { keepClaims } from './leasing/claim-keeper.ts'
import { getLease, leasePath } from '../box/lease/get.ts'
import { act, type Cli } from './support/cli.ts'
import { examples, wholeSeconds, withConnection, withJson } from './support/options.ts'

export const define = (command: Command, cli: Cli): void => {
  command
    .description("Extend a lease's TTL, and renew it. The TTL counts from creation, and is at most 24 hours or the project's maxTtl.")
    .argument('<id|slug>')
    .requiredOption('--by <duration>', 'how much time to add', wholeSeconds)
  examples(withJson(withConnection(command)), 'extend brave-otter --by 2h')
  act(command, async (flags, identifier = '') => {
    const session = await cli.session(flags)
    const { client } = session
    const id = isLeaseId(identifier) ? identifier : (await getLease(client, identifier, keepClaims(cli, session).store)).id
    // Not retried, because a repeated request would add the time twice.
    const options = { body: { bySeconds: flags['by'] }, deadlineMs: 120_000 }
    const { lease } = (await client.call<{ lease: LeaseView }>('POST', `${leasePath(id)}/extend`, options)).body
    const end = iso(Date.parse(lease.createdAt) + lease.ttlSeconds * 1000)
    const ttl = formatDuration(lease.ttlSeconds * 1000)
    const idle = lease.expiresAt < end ? `, or at ${lease.expiresAt} without a heartbeat` : ''
    cli.show(flags, lease, () => `Extended lease ${lease.id} (${lease.slug}). Its TTL is now ${ttl}: it expires at ${end}${idle}.\n`)
  })
}
