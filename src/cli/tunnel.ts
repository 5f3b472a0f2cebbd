/** `leasehold tunnel ID PORT`: forwards ports of a box to this machine's loopback interface. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import { openTunnel, type Ports } from '../box/tunnel/index.ts'
import { invalidPort, parsePort } from '../model/repo/ports.ts'
import { useBox } from './leasing/use-box.ts'
import { withConnectTimeout } from './run.ts'
import { act, type Cli } from './support/cli.ts'
import { usageError } from './support/errors.ts'
import { examples, withConnection, withJson } from './support/options.ts'

export const define = (command: Command, cli: Cli): void => {
  command
    .description(
      "Forward ports of a lease's box to localhost, and renew the lease, until interrupted. A container needs perl, bash or BusyBox.",
    )
    .argument('<id|slug>')
    .argument('<port...>', 'PORT, LOCAL:PORT, or :PORT for any free local port')
  withJson(withConnection(withConnectTimeout(command)))
  examples(command, 'tunnel brave-otter 3000', 'tunnel brave-otter 8080:80 :5432')
  act(command, async (flags, id = '', ...words) => {
    const wanted = words.map(portsOf)
    await useBox(cli, flags, id, 'renew', async ({ context, connection, signal }) => {
      const tunnel = await openTunnel(connection, wanted, { reporter: context.reporter, signal })
      const line = ({ localPort, port }: Ports): string => `Forwarding localhost:${localPort} to port ${port} of ${connection.lease.slug}\n`
      cli.show(flags, tunnel.ports, (ports) => ports.map(line).join(''))
      for (;;) await sleep(3_600_000, undefined, { signal })
    })
  })
}

const portsOf = (text: string): Ports => {
  const parsed = parsePort(text)
  if (parsed === null) throw usageError(invalidPort(text))
  return parsed
}
