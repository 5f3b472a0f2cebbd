/** A command in a container, with its streams in this process. */
import { PassThrough, Writable } from 'node:stream'
import { finished } from 'node:stream/promises'
import { callbackify } from 'node:util'
import { parseAddress } from '../../lib/docker/address.ts'
import { createEngineClient } from '../../lib/docker/client.ts'
import { isStatus } from '../../lib/docker/errors.ts'
import { execBegun, execResult, readOutput, startExec } from '../../lib/docker/exec.ts'
import type { Channel } from '../../lib/remote/transport.ts'
import type { Access } from '../../model/wire/index.ts'

export const whyNotEntered = (error: unknown): string => {
  if (isStatus(error, 404)) return 'the box no longer exists'
  if (isStatus(error, 409)) return 'the box is no longer running'
  return error instanceof Error ? error.message : String(error)
}

export const openChannel = async ({ host, tls, container, user }: Access & { kind: 'docker' }, command: string[]): Promise<Channel> => {
  const client = createEngineClient(parseAddress(host, tls ?? null))
  const closing = new AbortController()
  const { signal } = closing
  const spec = { command, folder: '/', user: user ?? '0:0', stdin: true }
  const { id, stream } = await startExec(client, container, spec, signal).catch((error: unknown) => {
    client.close()
    throw new Error(whyNotEntered(error), { cause: error })
  })
  const outputs = { stdout: new PassThrough(), stderr: new PassThrough() }
  for (const output of Object.values(outputs)) output.on('drain', () => stream.resume())
  const end = async (): Promise<number | null> => {
    const endedCleanly = await readOutput(stream, {}, (name, data) => outputs[name].write(data) || stream.pause())
    const reading = execResult(client, id, endedCleanly, signal).catch(() => null)
    await Promise.allSettled(Object.values(outputs).map((output) => finished(output.end())))
    const result = await reading
    stream.destroy()
    client.close()
    // Lost output is never a success.
    return result === null || (result.status === 0 && !result.isComplete) ? null : result.status
  }
  return {
    stdin: new Writable({
      write: (data: Buffer, _encoding, done) => void stream.write(data, done),
      final: callbackify(async () => void (await execBegun(client, id, signal), stream.end())),
    }),
    ...outputs,
    closed: end(),
    close: () => {
      closing.abort()
      stream.destroy()
    },
  }
}
