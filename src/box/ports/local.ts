/** Chooses ports on this machine. */
import { sha256 } from '../../lib/sha256.ts'
import { listenOnLoopback } from '../tunnel/listen.ts'

/** @returns null if the port is free */
export const whyUnusable = async (port: number): Promise<string | null> => {
  const result = await listenOnLoopback(port, (socket) => socket.destroy())
  if (result.kind === 'unusable') return result.why
  result.close()
  return null
}

/** Below the ranges from which Linux and macOS take outgoing ports. */
const substitutes = { first: 20_000, count: 10_000, tries: 20 }

/** The same for a work tree and port every time, so that its address is stable. The last is 0, for any free port. */
export const substitutesFor = (root: string, port: number): number[] => {
  const start = Number.parseInt(sha256(`${port} ${root}`).slice(0, 8), 16)
  return [...Array.from({ length: substitutes.tries }, (_, at) => substitutes.first + ((start + at) % substitutes.count)), 0]
}
