/** Runs the helper scripts of a transfer through the same door as a command. */
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'

export interface Box {
  /** Starts a command in the box's working folder, with all three streams piped. */
  spawn: (command: string[]) => ChildProcess
  signal: AbortSignal
}

interface Streams {
  input?: AsyncIterable<Uint8Array> | string
  /** Consumes the script's stdout. By default it is returned as text. */
  read?: (stdout: Readable) => Promise<string>
}

const exitMs = 10_000

/**
 * @param words the script's `$@`. File names travel here or on stdin, never in the script.
 * @throws with the script's stderr unless it exits with 0
 */
export const inBox = async (box: Box, script: string, words: string[], { input = '', read = text }: Streams = {}): Promise<string> => {
  box.signal.throwIfAborted()
  const child = box.spawn(['/bin/sh', '-c', script, 'leasehold', ...words])
  const { stdin, stdout, stderr } = child
  if (!stdin || !stdout || !stderr) throw new TypeError('the streams of the box are not piped')
  const failed = Promise.withResolvers<never>()
  const source = Readable.from(input).once('error', failed.reject)
  // A script that exits early breaks this pipe. Its status and stderr say why.
  source.pipe(stdin.on('error', () => {}))
  const closed = once(child, 'close', { signal: box.signal }) as Promise<[number | null]>
  // Output that cannot be read usually comes from a script that failed, whose own message is the better one.
  const reading = read(stdout).catch(async (error: unknown) => {
    stdout.resume()
    await Promise.race([closed, sleep(exitMs, undefined, { ref: false })])
    if (!child.exitCode) throw error
    return ''
  })
  try {
    const [[status], output, errors] = await Promise.race([Promise.all([closed, reading, text(stderr)]), failed.promise])
    if (status === 0) return output
    const lines = errors
      .trim()
      .replaceAll(/^leasehold: /gm, '')
      .split('\n')
      .slice(0, 3)
      .join('; ')
    throw new Error(
      status === 127 ? 'a program is missing in the box; transfers need tar, stat and xargs' : lines || `exit status ${status}`,
    )
  } catch (error) {
    box.signal.throwIfAborted()
    throw error
  } finally {
    child.kill('SIGKILL')
    for (const stream of [source, stdin, stdout, stderr]) stream.destroy()
  }
}
