/** One service for a whole run, started by the first file that asks for it. The files ask over a socket, because each is a separate process. */
import { mkdtempSync, rmSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

export interface OnDemand {
  /** Where to ask; null if the service is unavailable, and `problem` says why. */
  socket: string | null
  problem: string | null
}

/** Runs in the process of the test run. */
export const offer = async (
  problem: string | null,
  start: () => Promise<{ stop: () => Promise<unknown> }>,
): Promise<{ service: OnDemand; stop: () => Promise<void> }> => {
  if (problem !== null) return { service: { socket: null, problem }, stop: async () => {} }
  const folder = mkdtempSync(join(tmpdir(), 'leasehold-engine-'))
  const socket = join(folder, 'ask')
  let started: ReturnType<typeof start> | null = null
  const server = createServer((asking) => {
    asking.on('error', () => {})
    started ??= start()
    started.then(
      (facts) => asking.end(JSON.stringify(facts)),
      (error: unknown) => asking.end(JSON.stringify({ error: String(error) })),
    )
  })
  await new Promise<void>((resolve) => server.listen(socket, resolve))
  server.unref()
  return {
    service: { socket, problem: null },
    stop: async () => {
      server.close()
      await started?.then(
        (running) => running.stop(),
        () => {},
      )
      rmSync(folder, { recursive: true, force: true })
    },
  }
}

/** Starts the service if necessary and returns what its `start` returned. */
export const ask = async <T>({ socket, problem }: OnDemand): Promise<T> => {
  if (socket === null) throw new Error(problem ?? 'the service is unavailable')
  let text = ''
  for await (const chunk of connect(socket) as AsyncIterable<Buffer>) text += chunk.toString()
  const answer = JSON.parse(text) as T & { error?: string }
  if (answer.error !== undefined) throw new Error(answer.error)
  return answer
}
