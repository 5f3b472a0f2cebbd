/** Listens on this machine's loopback addresses. A client may resolve `localhost` to either, so a port must be free on both. */
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net'

export type Listening = { kind: 'listening'; port: number; close: () => void } | { kind: 'unusable'; why: string }

const loopbacks = ['127.0.0.1', '::1'] as const
const inUse: Listening = { kind: 'unusable', why: 'is in use' }
const probeMs = 1000
const anyPortTries = 10

/** A listener with a full queue does not answer, so silence counts too. */
const hasListener = async (port: number, host: string): Promise<boolean> => {
  const socket = connect({ port, host })
  const signal = AbortSignal.timeout(probeMs)
  try {
    await once(socket, 'connect', { signal })
    return true
  } catch {
    return signal.aborted
  } finally {
    socket.destroy()
  }
}

/**
 * On macOS a loopback bind succeeds beside a wildcard listener, and takes its clients. Linux refuses that bind.
 * The check connects, because listening on the wildcard address would open the port to the network.
 */
const wouldCaptureClients = async (port: number): Promise<boolean> => {
  if (process.platform === 'linux') return false
  const answers = await Promise.all(loopbacks.map((host) => hasListener(port, host)))
  return answers.includes(true)
}

const listenAt = async (port: number, accept: (socket: Socket) => void): Promise<Listening> => {
  if (await wouldCaptureClients(port)) return inUse
  const servers: Server[] = []
  const close = (): void => servers.forEach((server) => server.close())
  for (const host of loopbacks) {
    const server = createServer({ allowHalfOpen: true, noDelay: true }, accept)
    try {
      await once(server.listen(port, host), 'listening')
      servers.push(server)
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException
      const lacksIpv6 = host === '::1' && code !== 'EADDRINUSE'
      if (lacksIpv6) continue
      close()
      return code === 'EADDRINUSE' ? inUse : { kind: 'unusable', why: `cannot be opened (${code})` }
    }
  }
  return { kind: 'listening', port, close }
}

/** The system checks only one address, so its choice may still be in use. */
const suggestPort = async (): Promise<number> => {
  const server = createServer()
  await once(server.listen(0, loopbacks[0]), 'listening')
  const { port } = server.address() as AddressInfo
  server.close()
  return port
}

/** @param port 0 for any free port */
export const listenOnLoopback = async (port: number, accept: (socket: Socket) => void): Promise<Listening> => {
  if (port !== 0) return listenAt(port, accept)
  for (let tries = 1; ; tries += 1) {
    const result = await listenAt(await suggestPort(), accept)
    if (result.kind === 'listening' || tries === anyPortTries) return result
  }
}
