/** `leasehold tunnel ID PORT`: forwards ports of a box to this machine's loopback interface. */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'
import { pipeline } from 'node:stream/promises'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Command } from 'commander'
import type { Entrance } from '../box/connect.ts'
import { useBox, type UsedBox } from './leasing/use-box.ts'
import { withConnectTimeout } from './run.ts'
import { act, type Cli, type Flags } from './support/cli.ts'
import { CliError, messageOf, usageError } from './support/errors.ts'
import { examples, withConnection, withJson } from './support/options.ts'
import { findRelay, forward } from '../box/tunnel/forward.ts'

export const define = (command: Command, cli: Cli): void => {
  command
    .description(
      "Forward ports of a lease's box to 127.0.0.1, and renew the lease, until interrupted. The box needs perl, bash or BusyBox.",
    )
    .argument('<id|slug>')
    .argument('<port...>', 'PORT, LOCAL:PORT, or :PORT for any free local port')
  withJson(withConnection(withConnectTimeout(command)))
  examples(command, 'tunnel brave-otter 3000', 'tunnel brave-otter 8080:80 :5432')
  act(command, async (flags, id = '', ...words) => {
    const ports = words.map(portsOf)
    await useBox(cli, flags, id, 'renew', (box) => tunnel(cli, flags, box, ports))
  })
}

interface Ports {
  localPort: number
  port: number
}

const portsOf = (text: string): Ports => {
  const [, local, remote = '0'] = /^(?:(\d*):)?(\d+)$/.exec(text) ?? []
  const [localPort, port] = [Number(local ?? remote), Number(remote)]
  if (port > 0 && Math.max(port, localPort) < 65_536) return { localPort, port }
  throw usageError(`${JSON.stringify(text)} is not a port from 1 to 65535: use PORT, LOCAL:PORT or :PORT`)
}

type Carry = (port: number, socket: Socket) => Promise<void>

const carryLocally: Carry = async (port, socket) => {
  const server = connect({ host: 'localhost', port, allowHalfOpen: true, noDelay: true })
  await once(server, 'connect')
  await Promise.all([pipeline(socket, server), pipeline(server, socket)])
}

/** An unused shared connection closes and an access token expires, so the login is checked again after this time. */
const loginMs = 60_000

const carryInto = async ({ lease, signal, enter }: UsedBox, first: Entrance): Promise<Carry> => {
  const relay = await findRelay(first.box(signal))
  if (relay === null)
    throw new CliError(
      `cannot forward ports of this ${lease.provider} box: it has no perl, bash or BusyBox nc. Use an image with one of them`,
    )
  let [entrance, enteredAt] = [Promise.resolve(first), performance.now()]
  return async (port, socket) => {
    if (performance.now() - enteredAt > loginMs) [entrance, enteredAt] = [enter(), performance.now()]
    const entered = await entrance.catch((error: unknown) => {
      enteredAt = -Infinity
      throw error
    })
    await forward(entered.box(AbortSignal.any([signal])), relay, port, socket)
  }
}

const listen = async (server: Server, { localPort, port }: Ports): Promise<number> => {
  await once(server.listen(localPort, '127.0.0.1'), 'listening').catch((error: unknown) => {
    throw new CliError(
      `cannot listen on local port ${localPort}: ${messageOf(error)}. Name another with LOCAL:${port}, or any with :${port}`,
    )
  })
  return (server.address() as AddressInfo).port
}

/** A client that leaves is no failure of the tunnel. */
const clientLeft = new Set(['ECONNRESET', 'EPIPE', 'ERR_STREAM_PREMATURE_CLOSE'])

const tunnel = async (cli: Cli, flags: Flags, box: UsedBox, wanted: Ports[]): Promise<void> => {
  const { lease, signal } = box
  const entrance = await cli.waiting(flags, 'Connecting to the box', box.enter())
  const sharesNetwork = entrance.access.kind === 'namespace' || entrance.access.kind === 'session'
  const carry = sharesNetwork ? carryLocally : await carryInto(box, entrance)
  const [servers, sockets, open] = [[] as Server[], new Set<Socket>(), [] as Ports[]]
  const accept = (port: number, socket: Socket): void => {
    sockets.add(socket.on('error', () => {}).on('close', () => sockets.delete(socket)))
    carry(port, socket).catch((error: NodeJS.ErrnoException) => {
      socket.destroy()
      if (!signal.aborted && !clientLeft.has(error.code ?? ''))
        cli.warn(`a connection to port ${port} of the box failed: ${error.message || error.code}`)
    })
  }
  try {
    for (const { localPort, port } of wanted) {
      const server = createServer({ allowHalfOpen: true, noDelay: true }, (socket) => accept(port, socket))
      servers.push(server)
      const isHere = sharesNetwork && localPort === port
      if (isHere) cli.say(`a process box shares this machine's network, so port ${port} needs no forwarding; the lease is still renewed`)
      open.push({ localPort: isHere ? port : await listen(server, { localPort, port }), port })
    }
    cli.show(flags, open, () => open.map((one) => `Forwarding 127.0.0.1:${one.localPort} to port ${one.port} of ${lease.slug}\n`).join(''))
    for (;;) await sleep(3_600_000, undefined, { signal })
  } finally {
    for (const server of servers) server.close()
    for (const socket of sockets) socket.destroy()
  }
}
