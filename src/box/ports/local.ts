/** Chooses ports on this machine. */
import { once } from 'node:events'
import { createServer } from 'node:net'
import { sha256 } from '../../lib/sha256.ts'

/** @returns the code of the error, or null */
const tryToListen = async (port: number, host: string): Promise<string | null> => {
  const server = createServer()
  try {
    await once(server.listen(port, host), 'listening')
    await once(server.close(), 'close')
    return null
  } catch (error) {
    return (error as NodeJS.ErrnoException).code ?? 'unknown'
  }
}

/** A browser may resolve `localhost` to ::1, so a program that listens there counts too. @returns null if the port is free */
export const whyUnusable = async (port: number): Promise<string | null> => {
  const problem = await tryToListen(port, '127.0.0.1')
  if (problem === 'EADDRINUSE' || (await tryToListen(port, '::1')) === 'EADDRINUSE') return 'is in use'
  return problem === null ? null : `cannot be opened (${problem})`
}

/** Below the ranges from which Linux and macOS take outgoing ports. */
const substitutes = { first: 20_000, count: 10_000, tries: 20 }

/** The same for a work tree and port every time, so that its address is stable. The last is 0, for any free port. */
export const substitutesFor = (root: string, port: number): number[] => {
  const start = Number.parseInt(sha256(`${port} ${root}`).slice(0, 8), 16)
  return [...Array.from({ length: substitutes.tries }, (_, at) => substitutes.first + ((start + at) % substitutes.count)), 0]
}
