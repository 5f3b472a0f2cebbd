/** Runs the helper scripts of a transfer in a box. */
import { PassThrough, Readable } from 'node:stream'
import type { Channel, Open } from '../lib/remote/marked.ts'

export interface Box {
  open: Open
  /** Where scripts start; null if `open` has chosen that. */
  folder: string | null
  /** The box is on this machine, so compression only costs time. */
  isLocal: boolean
  /** How long a script may take to start. */
  startMs?: number | undefined
  signal: AbortSignal
}

/** A script did not start, so it changed nothing. */
export class NotReached extends Error {}

export interface Streams {
  input?: Iterable<Uint8Array> | AsyncIterable<Uint8Array> | string | Buffer
  /** Consumes the script's stdout. By default it is collected. */
  read?: (stdout: Readable) => Promise<void>
}

export interface Script {
  /** @throws with the script's stderr unless it exits with 0 */
  finish(streams?: Streams): Promise<{ output: Buffer; errors: string }>
  /** Ends the script if it is still running. */
  cancel(): void
}

/** Output before this line comes from the login shell's startup files. */
const startLine = '_lh_started\n'
const mostErrorText = 1_000_000
const exitMs = 10_000

const afterStartLine = (from: Readable, onStart: () => void): Readable => {
  const output = new PassThrough()
  let head = Buffer.alloc(0)
  const seek = (chunk: Buffer): void => {
    head = Buffer.concat([head.subarray(-startLine.length), chunk])
    const at = head.indexOf(startLine)
    if (at === -1) return
    onStart()
    output.write(head.subarray(at + startLine.length))
    from.off('data', seek).pipe(output, { end: false })
  }
  from.on('data', seek).on('close', () => output.end())
  return output
}

/** The first lines of a program's stderr, as one. */
export const firstLines = (errors: string): string =>
  errors
    .trim()
    .replaceAll(/^leasehold: /gm, '')
    .split(/\r?\n/)
    .slice(0, 3)
    .join('; ')

/**
 * Starts a script at once, so that its session opens while the caller prepares its input.
 * @param words the script's `$@`. File names travel here or on stdin, never in the script.
 */
export const startScript = (box: Box, script: string, words: string[] = []): Script => {
  const enter = `printf '${startLine.replace('\n', '\\n')}'
export LC_ALL=C
[ -z "$1" ] || cd -- "$1" 2> /dev/null || { mkdir -p -- "$1" && cd -- "$1"; } || exit 125
shift`
  box.signal.throwIfAborted()
  const failed = Promise.withResolvers<never>()
  failed.promise.catch(() => {})
  const state = { started: false, errors: '' }
  const late = box.startMs && setTimeout(() => state.started || failed.reject(new NotReached('the box did not answer')), box.startMs)
  const abort = (): void => failed.reject(box.signal.reason)
  box.signal.addEventListener('abort', abort)
  const opening = box.open(['/bin/sh', '-c', `${enter}\n${script}`, 'leasehold', box.folder ?? '', ...words]).then((channel) => {
    // A script that exits early breaks this pipe. Its status and stderr say why.
    channel.stdin?.on('error', () => {})
    channel.stderr?.setEncoding('utf8').on('data', (text: string) => (state.errors += state.errors.length < mostErrorText ? text : ''))
    return { channel, stdout: afterStartLine(channel.stdout, () => (state.started = true)) }
  })
  opening.catch((error: Error) => failed.reject(new NotReached(error.message, { cause: error })))
  const cancel = (): void => {
    clearTimeout(late)
    box.signal.removeEventListener('abort', abort)
    opening.then(({ channel }) => channel.close()).catch(() => {})
  }
  const failure = (status: number | null): Error => {
    const why = firstLines(state.errors) || (status === null ? 'the connection was lost' : `exit status ${status}`)
    if (!state.started) return new NotReached(why)
    return new Error(status === 127 ? `a program is missing in the box; transfers need tar, stat, find and xargs (${why})` : why)
  }
  const run = async (channel: Channel, stdout: Readable, source: Readable, read: Streams['read']): ReturnType<Script['finish']> => {
    if (channel.stdin) source.once('error', failed.reject).pipe(channel.stdin)
    const chunks: Buffer[] = []
    const reading = read ? read(stdout) : stdout.forEach((chunk: Buffer) => void chunks.push(chunk))
    const unread = await reading.then(
      () => null,
      (error: Error) => error,
    )
    channel.stdout.unpipe().resume()
    // Output that cannot be read usually comes from a script that failed, whose own message is the better one.
    const patience = unread && setTimeout(() => failed.reject(unread), exitMs).unref()
    const status = await channel.closed
    clearTimeout(patience ?? undefined)
    if (status !== 0 || !state.started) throw failure(status)
    if (unread) throw unread
    return { output: Buffer.concat(chunks), errors: state.errors }
  }
  return {
    cancel,
    async finish({ input = '', read } = {}) {
      const source = input instanceof Readable ? input : Readable.from(input, { objectMode: false })
      try {
        return await Promise.race([
          failed.promise,
          opening.then(
            ({ channel, stdout }) => run(channel, stdout, source, read),
            () => failed.promise,
          ),
        ])
      } finally {
        source.destroy()
        cancel()
      }
    },
  }
}

/** Runs a script to its end. @returns its stdout */
export const inBox = async (box: Box, script: string, words: string[] = [], streams?: Streams): Promise<string> =>
  (await startScript(box, script, words).finish(streams)).output.toString()
