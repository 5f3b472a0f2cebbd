/** A command in a container, with its streams in this process. */
import { PassThrough, Writable } from 'node:stream'
import { finished } from 'node:stream/promises'
import { setTimeout as pause } from 'node:timers/promises'
import { parseAddress } from '../../lib/docker/address.ts'
import { createEngineClient, type EngineClient } from '../../lib/docker/client.ts'
import { isStatus } from '../../lib/docker/errors.ts'
import { execResult, type ExecSpec, readOutput, startExec } from '../../lib/docker/exec.ts'
import { inputEndsName } from '../../lib/remote/marks.ts'
import type { Access } from '../../model/wire/index.ts'
import type { ExecChannel } from '../cloud/exec.ts'

export type ContainerAccess = Access & { kind: 'docker' }

export const clientOf = ({ host, tls }: ContainerAccess): EngineClient => createEngineClient(parseAddress(host, tls ?? null))

const whyNotEntered = (error: unknown, container: string): string => {
  if (isStatus(error, 404)) return 'the box no longer exists'
  if (isStatus(error, 409)) return `the box is no longer running; "docker cp ${container.slice(0, 12)}:PATH ." can still copy its files`
  return error instanceof Error ? error.message : String(error)
}

const sizeTries = 40
const sizePauseMs = 50

/** The end of the input is sent only after the program's first output, because Engine 20.10 can lose one that comes before its start. */
export const openChannel = async (
  access: ContainerAccess,
  command: string[],
  options: Pick<ExecSpec, 'user' | 'tty' | 'env'> = {},
): Promise<ExecChannel> => {
  const client = clientOf(access)
  const closing = new AbortController()
  const { signal } = closing
  const env = { ...options.env, [inputEndsName]: '1' }
  // The container's own user is root, which runs its backstop.
  const spec = { command, folder: '/', user: access.user ?? '0:0', stdin: true, ...options, env }
  const { id, stream } = await startExec(client, access.container, spec, signal).catch((error: unknown) => {
    client.close()
    throw new Error(whyNotEntered(error, access.container), { cause: error })
  })
  const outputs = { stdout: new PassThrough(), stderr: new PassThrough() }
  for (const output of Object.values(outputs)) output.on('drain', () => stream.resume())
  const firstOutput = Promise.withResolvers<void>()
  let hasOutput = false
  const end = async (): Promise<number | null> => {
    const endedCleanly = await readOutput(stream, options, (name, data) => {
      hasOutput = true
      firstOutput.resolve()
      if (!outputs[name].write(data)) stream.pause()
    })
    const reading = execResult(client, id, endedCleanly, signal)
      .catch(() => null)
      .finally(() => client.close())
    await Promise.allSettled(Object.values(outputs).map((output) => finished(output.end())))
    const result = await reading
    stream.destroy()
    // Without any output, a failure cannot be told from a connection that was cut at once.
    return result !== null && (result.status === 0 ? result.isComplete : hasOutput) ? result.status : null
  }
  const resize = async (w: number, h: number): Promise<void> => {
    for (let tries = 0; tries < sizeTries && !signal.aborted; tries += 1) {
      try {
        await client.call({ method: 'POST', path: `/exec/${id}/resize`, query: { h, w }, signal })
        return
      } catch {
        // The Engine refuses to resize a command that is still starting.
        await pause(sizePauseMs, undefined, { ref: false })
      }
    }
  }
  let lastResize = Promise.resolve()
  const stdin = new Writable({ write: (data: Buffer, _encoding, done) => void stream.write(data, done) })
  // With a terminal, the Engine would close the output too.
  if (!options.tty) stdin.on('finish', () => void firstOutput.promise.then(() => stream.end()))
  return {
    stdin,
    ...outputs,
    closed: end(),
    keepsOutputOpen: true,
    // In turn, so that the retry of an earlier size cannot replace a later one.
    resize(columns, rows) {
      lastResize = lastResize.then(() => resize(columns, rows))
    },
    close: () => {
      closing.abort()
      stream.destroy()
    },
  }
}
