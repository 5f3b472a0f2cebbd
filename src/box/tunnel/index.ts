/** Forwards ports of a box to this machine's loopback interface. */
import type { Socket } from 'node:net'
import type { Connection } from '../connection.ts'
import type { Reporter } from '../context.ts'
import { BoxError } from '../errors.ts'
import { isProcessBox } from '../transport.ts'
import { openCarrier } from './carriers.ts'
import { listenOnLoopback } from './listen.ts'

export interface Ports {
  /** 0: any free port. */
  localPort: number
  port: number
}

export interface Tunnel {
  ports: Ports[]
  /** Forwards one more port. @returns the local one */
  add(ports: Ports): Promise<number>
  /** Also ends the open connections. */
  close(): void
}

/** A peer that leaves is no failure of the tunnel. */
const peerLeft = new Set(['ECONNRESET', 'EPIPE'])

/** @param options `signal` closes the tunnel. @throws BoxError tunnel_failed */
export const openTunnel = async (
  connection: Connection,
  wanted: readonly Ports[],
  options: { reporter: Reporter; signal: AbortSignal },
): Promise<Tunnel> => {
  const { reporter } = options
  const closing = new AbortController()
  const signal = AbortSignal.any([options.signal, closing.signal])
  const [servers, sockets, ports] = [[] as { close(): void }[], new Set<Socket>(), [] as Ports[]]
  const close = (): void => {
    options.signal.removeEventListener('abort', close)
    closing.abort()
    for (const server of servers) server.close()
    for (const socket of sockets) socket.destroy()
  }
  options.signal.addEventListener('abort', close)
  try {
    const carry = await openCarrier(connection, reporter, signal)
    const accept = (port: number, socket: Socket): void => {
      sockets.add(socket.on('error', () => {}).on('close', () => sockets.delete(socket)))
      carry(port, socket).catch((error: NodeJS.ErrnoException) => {
        // After a reset, the client cannot take a part of a response for the whole.
        if (socket.bytesWritten > 0 && socket.writable) socket.resetAndDestroy()
        else socket.destroy()
        if (!signal.aborted && !peerLeft.has(error.code ?? ''))
          reporter.warn(`a connection to port ${port} of the box failed: ${error.message || error.code}`)
      })
    }
    const add: Tunnel['add'] = async ({ localPort, port }) => {
      const server = await listenOnLoopback(localPort, (socket) => accept(port, socket))
      if (server.kind === 'unusable')
        throw new BoxError('tunnel_failed', `local port ${localPort} ${server.why}. Name another with LOCAL:${port}, or any with :${port}`)
      servers.push(server)
      if (signal.aborted) close()
      return server.port
    }
    for (const { localPort, port } of wanted) {
      const isHere = isProcessBox(connection.access) && localPort === port
      if (isHere)
        reporter.notice(`a process box shares this machine's network, so port ${port} needs no forwarding; the lease is still renewed`)
      ports.push({ localPort: isHere ? port : await add({ localPort, port }), port })
    }
    signal.throwIfAborted()
    return { ports, add, close }
  } catch (error) {
    close()
    throw error
  }
}
