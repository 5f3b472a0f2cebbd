/** `run --port`: forwards ports of a box to this machine for as long as the run is attached. */
import { messageOf } from '../../client/errors.ts'
import { repositoryRoot } from '../../lib/git-root.ts'
import type { PortRequest } from '../../model/repo/ports.ts'
import type { Connection } from '../connection.ts'
import type { BoxContext } from '../context.ts'
import { hasCode, invalidInput } from '../errors.ts'
import { isProcessBox } from '../transport.ts'
import { openTunnel } from '../tunnel/index.ts'
import { detectPorts } from './detect.ts'
import { substitutesFor, whyUnusable } from './local.ts'

const busyError = ({ localPort, port }: PortRequest, why: string): Error =>
  invalidInput(`--port ${localPort}:${port}: local port ${localPort} ${why}. Name another, or pass --port ${port} for any free one`)

/** Call it before a box is created. @throws BoxError invalid_input */
export const checkExactPorts = async (requests: readonly PortRequest[]): Promise<void> => {
  for (const request of requests.filter(({ ifBusy }) => ifBusy === 'fail')) {
    const why = await whyUnusable(request.localPort)
    if (why !== null) throw busyError(request, why)
  }
}

export interface Forwarding {
  /** Also forwards the ports on which this process and its descendants listen. Never rejects. @param leader null if it is unknown */
  follow(leader: number | null): Promise<void>
}

const mostDetected = 10

/** @param signal closes the listeners. @throws BoxError invalid_input, tunnel_failed */
export const forwardPorts = async (
  { reporter, folder }: BoxContext,
  connection: Connection,
  requests: readonly PortRequest[],
  signal: AbortSignal,
): Promise<Forwarding> => {
  // A server refuses connections during each of its restarts.
  const warned = new Set<string>()
  const warnOnce = (text: string): void => {
    if (!warned.has(text)) reporter.warn(text)
    warned.add(text)
  }
  const tunnel = await openTunnel(connection, [], { reporter: { ...reporter, warn: warnOnce }, signal })
  const forwarded = new Set<number>()
  /** @returns the local port, or why it cannot be used */
  const tryPort = async (localPort: number, port: number): Promise<number | string> => {
    const why = localPort === 0 ? null : await whyUnusable(localPort)
    if (why !== null) return why
    // Another run may have taken the port since it was tested.
    return tunnel
      .add({ localPort, port })
      .catch((error: unknown) => (hasCode(error, 'tunnel_failed') ? 'is in use' : Promise.reject(error)))
  }
  const forward = async (request: PortRequest): Promise<void> => {
    const { port, localPort, ifBusy } = request
    forwarded.add(port)
    if (isProcessBox(connection.access) && localPort === port) return reporter.notice(`port ${port} is at http://localhost:${port}`)
    const first = await tryPort(localPort, port)
    if (typeof first === 'number') return reporter.notice(`port ${port} is at http://localhost:${first}`)
    if (ifBusy === 'fail') throw busyError(request, first)
    for (const substitute of substitutesFor(repositoryRoot(folder), port)) {
      const other = await tryPort(substitute, port)
      if (typeof other === 'number')
        return reporter.notice(`port ${port} is at http://localhost:${other}, because local port ${localPort} ${first}`)
    }
    throw new Error(`no local port is free for port ${port}`)
  }
  // A preferred port must not take an exact one's number.
  const [exact, others] = [requests.filter(({ ifBusy }) => ifBusy === 'fail'), requests.filter(({ ifBusy }) => ifBusy !== 'fail')]
  for (const request of [...exact, ...others]) await forward(request)

  const follow = async (leader: number | null): Promise<void> => {
    if (leader === null) throw new Error('its provider does not report the process')
    for await (const port of detectPorts(connection, leader, signal)) {
      if (forwarded.has(port)) continue
      if (forwarded.size >= requests.length + mostDetected)
        return reporter.warn(`the command listens on more than ${mostDetected} ports; forward others, such as ${port}, with --port ${port}`)
      await forward({ port, localPort: port, ifBusy: 'substitute' })
    }
  }
  return {
    follow: (leader) =>
      follow(leader).catch((error: unknown) => {
        if (!signal.aborted) reporter.warn(`cannot find the command's ports in this box: ${messageOf(error)}. Name each with --port PORT`)
      }),
  }
}
