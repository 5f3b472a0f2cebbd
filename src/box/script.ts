/** Runs Leasehold's own shell scripts in a box. */
import { PassThrough, Readable } from 'node:stream'
import { finished } from 'node:stream/promises'
import { hex } from '../lib/ids.ts'
import { confirmOutput, lostOutput, markCommand, type Marks, readLateOutput, readMarks, shellWords, wrapped } from '../lib/remote/marks.ts'
import type { Channel, Open } from '../lib/remote/transport.ts'
import { BoxError } from './errors.ts'

export interface Shell {
  open: Open
  /** Where scripts start; null if `open` has chosen that. */
  folder: string | null
  /** The box is on this machine, so compression only costs time. */
  isLocal: boolean
  /** As for `wrapped`; default `direct`. A `stream` has no end mark, so that none of its bytes is held back. */
  mode?: 'direct' | 'hold' | 'stream'
  /** How long a script may take to start. */
  startMs?: number | undefined
  /** How long a script may print nothing before its connection counts as lost. */
  silenceMs?: number
  signal: AbortSignal
}

export interface Streams {
  input?: Iterable<Uint8Array> | AsyncIterable<Uint8Array> | string | Buffer
  /** Consumes the script's stdout. By default it is collected. */
  read?: (stdout: Readable) => Promise<void>
  /** Called once the script runs. */
  onStart?: () => void
  /** Called with all of its stderr so far, whenever that grows. */
  onErrors?: (errors: string) => void
}

export interface Script {
  /** @throws BoxError box_unreachable, connection_lost, or script_failed with the script's stderr */
  finish(streams?: Streams): Promise<{ output: Buffer; errors: string; boot: string }>
  /** Ends the script if it is still running. @param output `confirmed` if the script has done what `confirmInScript` asks */
  cancel(output?: 'confirmed'): void
  /**
   * Saves the command of `confirmOutput`, for a caller that has read all but a short rest of the output.
   * @returns the pid to which the script must send URG before it exits, if any
   */
  confirmInScript(): number | undefined
}

const mostErrorText = 1_000_000
const exitMs = 10_000

const enterFolder = `export LC_ALL=C
[ -z "$1" ] || cd -- "$1" 2> /dev/null || { mkdir -p -- "$1" && cd -- "$1"; } || exit 125
shift`

interface Session {
  channel: Channel
  marks: Marks
  stdout: PassThrough
  stderr: PassThrough
  /** The script's exit status, once all its output has arrived. Null if the connection or the box ended first. */
  status: Promise<number | null>
}

const openSession = async (
  { open, folder, mode = 'direct' }: Shell,
  script: string,
  words: string[],
  onStart: () => void,
): Promise<Session> => {
  const tag = hex(12)
  const isStream = mode === 'stream'
  const line = shellWords(`${isStream ? markCommand(tag, 'ready') : ''}\n${enterFolder}\n${script}`, folder ?? '', ...words)
  const channel = await open(isStream ? line : wrapped({ tag, mode, session: 'stay' }, line))
  // A script that exits early breaks this pipe. Its status and stderr say why.
  channel.stdin?.on('error', () => {})
  const outputs = { stdout: new PassThrough(), stderr: new PassThrough({ encoding: 'utf8' }) }
  const resume = (): void => void channel.stdout.resume()
  outputs.stdout.on('drain', resume).on('close', resume)
  const [complete, closed] = [Promise.withResolvers<null>(), Promise.withResolvers<void>()]
  const marks = readMarks(channel, tag, {
    holdMs: isStream ? 0 : undefined,
    onData(name, data) {
      if (outputs[name].writable && !outputs[name].write(data) && name === 'stdout') channel.stdout.pause()
    },
    onMark() {
      onStart()
      if (!marks.open.has('stdout')) resume()
      if (marks.open.size === 0 || marks.lostBytes > 0) complete.resolve(null)
      if (marks.writable.size === 0) closed.resolve()
    },
  })
  const status = Promise.race([channel.closed, complete.promise]).then(async (code) => {
    if (mode === 'hold') await readLateOutput(channel, marks, closed.promise)
    outputs.stdout.end()
    await finished(outputs.stderr.end())
    if (isStream) return code
    const { end } = marks
    return end !== null && marks.open.size === 0 && (end.how === 'exit' || end.status === 0) ? end.status : null
  })
  return { channel, marks, ...outputs, status }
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
export const startScript = (box: Shell, script: string, words: string[] = []): Script => {
  box.signal.throwIfAborted()
  const failed = Promise.withResolvers<never>()
  failed.promise.catch(() => {})
  const state = { started: false, errors: '', confirmsInScript: false }
  let received: Marks | undefined
  const started = Promise.withResolvers<void>()
  const noAnswer = (): void => failed.reject(new BoxError(state.started ? 'connection_lost' : 'box_unreachable', 'the box did not answer'))
  const late = box.startMs && setTimeout(() => state.started || noAnswer(), box.startMs)
  const silence = box.silenceMs === undefined ? undefined : setTimeout(noAnswer, box.silenceMs)
  const abort = (): void => failed.reject(box.signal.reason)
  box.signal.addEventListener('abort', abort)
  const onStart = (): void => {
    state.started = true
    started.resolve()
  }
  const opening = openSession(box, script, words, onStart).then((session) => {
    received = session.marks
    session.stderr.on('data', (text: string) => {
      if (state.errors.length < mostErrorText) state.errors += text
    })
    session.channel.stdout.on('data', () => silence?.refresh())
    return session
  })
  const cancelled = Promise.withResolvers<'confirmed' | undefined>()
  Promise.all([opening, cancelled.promise])
    .then(([{ channel, marks }, output]) => {
      channel.close()
      if (box.mode === 'hold' && output !== 'confirmed') confirmOutput(box.open, marks)
    })
    .catch(() => {})
  opening.catch((error: Error) => failed.reject(new BoxError('box_unreachable', error.message)))
  const cancel: Script['cancel'] = (output) => {
    clearTimeout(late)
    clearTimeout(silence)
    box.signal.removeEventListener('abort', abort)
    cancelled.resolve(output)
  }
  const failure = (status: number | null, { preamble }: Marks): Error => {
    const why =
      firstLines(state.errors || (state.started ? '' : preamble)) || (status === null ? 'the connection was lost' : `exit status ${status}`)
    if (!state.started) return new BoxError('box_unreachable', why)
    if (status === null) return new BoxError('connection_lost', why)
    const missing = `a program is missing in the box; transfers need tar, stat, find and xargs (${why})`
    return new BoxError('script_failed', status === 127 ? missing : why, { status })
  }
  const run = async (session: Session, source: Readable, { read, onErrors }: Streams): ReturnType<Script['finish']> => {
    const { channel, marks, stdout, stderr } = session
    if (channel.stdin) source.once('error', failed.reject).pipe(channel.stdin)
    if (onErrors) stderr.on('data', () => onErrors(state.errors))
    const chunks: Buffer[] = []
    const reading = read ? read(stdout) : stdout.forEach((chunk: Buffer) => void chunks.push(chunk))
    const unread = await reading.then(
      () => null,
      (error: Error) => error,
    )
    stdout.destroy()
    // Output that cannot be read usually comes from a script that failed, whose own message is the better one.
    const patience = unread && setTimeout(() => failed.reject(unread), exitMs).unref()
    const status = await session.status
    clearTimeout(patience ?? undefined)
    if (marks.lostBytes > 0) throw new BoxError('connection_lost', lostOutput(marks))
    if (status !== 0 || !state.started) throw failure(status, marks)
    if (unread) throw unread
    return { output: Buffer.concat(chunks), errors: state.errors, boot: marks.ready?.boot ?? '' }
  }
  return {
    cancel,
    confirmInScript() {
      const pid = box.mode === 'hold' ? received?.ready?.pid : undefined
      state.confirmsInScript = pid !== undefined
      return pid
    },
    async finish(streams = {}) {
      const { input = '', onStart } = streams
      void started.promise.then(onStart)
      const source = input instanceof Readable ? input : Readable.from(input, { objectMode: false })
      try {
        return await Promise.race([
          failed.promise,
          opening.then(
            (session) => run(session, source, streams),
            () => failed.promise,
          ),
        ])
      } finally {
        source.destroy()
        cancel(state.confirmsInScript && received?.end?.status === 0 ? 'confirmed' : undefined)
      }
    },
  }
}

/** Runs a script to its end. @returns its stdout */
export const runScript = async (box: Shell, script: string, words: string[] = [], streams?: Streams): Promise<string> =>
  (await startScript(box, script, words).finish(streams)).output.toString()

export interface Dialogue extends Omit<Script, 'finish'> {
  /** The script's input. */
  input: PassThrough
  /** The script's output up to its next `printf %s "$1"`. @throws as `finish` */
  reply(): Promise<Buffer>
}

/** Starts a script that answers several requests in one session. */
export const startDialogue = (box: Shell, script: string): Dialogue => {
  const mark = hex(16)
  const running = startScript(box, script, [mark])
  const input = new PassThrough()
  const replies = new PassThrough({ objectMode: true })
  const read = async (stdout: Readable): Promise<void> => {
    let parts: Buffer[] = []
    let rest: Buffer = Buffer.alloc(0)
    for await (const chunk of stdout as AsyncIterable<Buffer>) {
      rest = Buffer.concat([rest, chunk])
      for (let at = rest.indexOf(mark); at !== -1; at = rest.indexOf(mark)) {
        replies.write(Buffer.concat([...parts, rest.subarray(0, at)]))
        parts = []
        rest = rest.subarray(at + mark.length)
      }
      parts.push(rest.subarray(0, -mark.length))
      rest = rest.subarray(-mark.length)
    }
  }
  const ending = running.finish({ input, read })
  void Promise.allSettled([ending]).then(() => replies.end())
  const iterator = replies[Symbol.asyncIterator]() as AsyncIterator<Buffer, undefined>
  return {
    input,
    cancel: (output) => running.cancel(output),
    confirmInScript: () => running.confirmInScript(),
    async reply() {
      const { value } = await iterator.next()
      if (value) return value
      await ending
      throw new BoxError('connection_lost', 'the connection was lost')
    },
  }
}
