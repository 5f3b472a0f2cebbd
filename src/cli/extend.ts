/** `leasehold extend ID --by 2h`. */
import type { Command } from 'commander'
import { formatDuration } from '../lib/duration.ts'
import { iso } from '../lib/iso-time.ts'
import { attachLease } from '../leasing/handle.ts'
import { holderOf } from './leasing/box-context.ts'
import { act, type Cli } from './support/cli.ts'
import { examples, wholeSeconds, withConnection, withJson } from './support/options.ts'

export const define = (command: Command, cli: Cli): void => {
  command
    .description("Extend a lease's TTL, and renew it. The TTL counts from creation, and is at most 24 hours or the project's maxTtl.")
    .argument('<id|slug>')
    .requiredOption('--by <duration>', 'how much time to add', wholeSeconds)
    .option('--idle <duration>', 'also set a new idle timeout, so that an unused lease lasts longer', wholeSeconds)
  examples(withJson(withConnection(command)), 'extend brave-otter --by 2h', 'extend brave-otter --by 2h --idle 4h')
  act(command, async (flags, identifier = '') => {
    const { by, idle } = flags as { by: number; idle?: number }
    const handle = await attachLease(holderOf(cli, await cli.session(flags), flags), identifier)
    await handle.extend({ bySeconds: by, idleTimeoutSeconds: idle })
    const { lease } = handle
    const end = iso(handle.endsAt())
    const ttl = formatDuration(lease.ttlSeconds * 1000)
    const untilTtl = `leasehold heartbeat ${lease.slug} --idle ${Math.ceil(lease.ttlSeconds / 3600)}h`
    const earlier =
      `It still ends earlier, at ${lease.expiresAt}, if it is idle for ${formatDuration(lease.idleTimeoutSeconds * 1000)}. ` +
      `To keep it until its TTL, run "${untilTtl}"; extend also takes --idle.\n`
    const text = `Extended lease ${lease.id} (${lease.slug}). Its TTL is now ${ttl}: it expires at ${end}.\n`
    cli.show(flags, lease, () => (lease.expiresAt < end ? text + earlier : text))
  })
}
