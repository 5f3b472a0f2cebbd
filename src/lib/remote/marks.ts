/**
 * What ssh, an Engine or a cluster reports about a program does not show that it started, that it ended by itself, or that its output
 * arrived. So `wrapper.sh` reports that from the box, in marks inside the program's output.
 */
import { errorText } from '../redact.ts'
import { shellScript } from '../shell-script.ts'
import { quote } from '../shell-variables.ts'
import { linger } from './linger.ts'
import type { Channel, Open, Output } from './transport.ts'

/** Carries a command that has a terminal. The sshd of Debian and Ubuntu accepts `LC_*` by default, and the user data adds it elsewhere. */
export const variablesName = 'LC_LEASEHOLD'

/** A provider sets this in a session whose input ends when the client leaves. A wrapper in mode `hold` then reads it to its end. */
export const inputEndsName = '_lh_input_ends'

/** No text contains this byte, so the end of a chunk rarely has to be held back as the possible start of a mark. */
const lead = 0xf8
const mostMarkBytes = 200

/** A shell command that prints a mark. The shell expands `tag` and `text`. */
export const markCommand = (tag: string, text: string): string => `printf '\\${lead.toString(8)}%s%s;' "${tag}" "${text}"`

/** Splits a stream into data and the texts of its marks. Call the result with each chunk, and with null to flush what it held back. */
export const markReader = (
  tag: string,
  onData: (data: Buffer) => void,
  onMark: (text: string) => void,
): ((chunk: Buffer | null) => void) => {
  const prefix = Buffer.concat([Buffer.of(lead), Buffer.from(tag)])
  let held: Buffer = Buffer.alloc(0)
  return (chunk) => {
    let rest = chunk ?? held
    if (chunk !== null && held.length > 0) rest = Buffer.concat([held, chunk])
    for (let at = rest.indexOf(prefix); at !== -1; at = rest.indexOf(prefix)) {
      const end = rest.indexOf(';', at)
      if (end === -1) break
      onData(rest.subarray(0, at))
      onMark(rest.toString('latin1', at + prefix.length, end))
      rest = rest.subarray(end + 1)
    }
    const last = rest.lastIndexOf(lead)
    const tail = rest.subarray(last, last + prefix.length)
    const mayBeMark = last !== -1 && rest.length - last < mostMarkBytes && tail.equals(prefix.subarray(0, tail.length))
    const cut = chunk !== null && mayBeMark ? last : rest.length
    held = rest.subarray(cut)
    onData(rest.subarray(0, cut))
  }
}

const wrapperScript = shellScript('./wrapper.sh', import.meta.url)

export interface Wrapping {
  tag: string
  /**
   * `direct`: the program writes to the connection. `watch`: the wrapper then waits briefly for other writers. `copy`: the program writes
   * to pipes, which count its output and stay open for its background jobs. `hold`: after a large output the wrapper also waits
   * for `confirmOutput`, because Docker and Kubernetes drop what is undelivered when it exits.
   */
  mode: 'direct' | 'watch' | 'copy' | 'hold'
  /** `setsid` gives the program a process group of its own, if the box has that program. */
  session: 'setsid' | 'stay'
  /** As in `TransportOptions`. Only the modes `copy` and `hold` report it. */
  endFile?: string | undefined
}

export const shellWords = (script: string, ...words: string[]): string[] => ['/bin/sh', '-c', script, 'leasehold', ...words]

export const wrapped = ({ tag, mode, session, endFile }: Wrapping, words: string[]): string[] =>
  shellWords(endFile === undefined ? wrapperScript : `_lh_end_file=${quote(endFile)}\n${wrapperScript}`, tag, mode, session, ...words)

/** What has arrived so far. */
export interface Marks {
  /** `boot` changes when the box restarts. */
  ready: { pid: number; boot: string } | null
  /** The process group of the user's command. */
  group: number | null
  started: boolean
  end: { status: number; how: 'exit' | 'signalled' | 'box-ending' } | null
  /** As in `CommandEnd`. */
  endWord?: string
  /** The outputs whose end mark is missing. */
  open: Set<Output>
  /** The outputs that a process in the box may still write to. */
  writable: Set<Output>
  bytes: number
  /** Bytes that the box counted, and that did not arrive. */
  lostBytes: number
  /** Set if the kernel killed a process for lack of memory while a failed command ran. The limit is NaN or huge if there is none. */
  oom: { limitBytes: number } | null
  /** The end of stdout before the first mark: a login shell's greeting, or why the wrapper did not start. */
  preamble: string
}

export interface MarkHandlers {
  onData(output: Output, data: Buffer): void
  onMark(): void
  /** How long output that looks like the start of a mark is held back. Default: until more arrives. */
  holdMs?: number | undefined
}

export const readMarks = (channel: Channel, tag: string, handlers: MarkHandlers): Marks => {
  const marks: Marks = {
    ready: null,
    group: null,
    started: false,
    end: null,
    open: new Set(),
    writable: new Set(),
    bytes: 0,
    lostBytes: 0,
    oom: null,
    preamble: '',
  }
  for (const output of ['stdout', 'stderr'] as const) {
    const from = channel[output]
    if (!from) continue
    marks.open.add(output)
    marks.writable.add(output)
    let received = 0
    const onData = (data: Buffer): void => {
      marks.bytes += data.length
      received += data.length
      if (output === 'stdout' && marks.ready === null) marks.preamble = (marks.preamble + data.toString()).slice(-500)
      else if (marks.writable.has(output) && data.length > 0) handlers.onData(output, data)
    }
    const read = markReader(tag, onData, (text) => {
      const [name, first, second = ''] = text.split(' ')
      if (name === 'closed') {
        marks.lostBytes += Math.max(0, Number(first) - received)
        marks.writable.delete(output)
        // Without setsid, the box has checked another process group than the command's.
        const [group, word] = second.split('/')
        if (word && Number(group) === marks.group) marks.endWord = word
      }
      // The box counts all that follows the first mark, including the other marks with their two delimiters.
      received = name === 'ready' ? 0 : received + tag.length + text.length + 2
      if (name === 'oom') marks.oom = { limitBytes: Number(first) }
      if (name === 'ready') marks.ready = { pid: Number(first), boot: second }
      if (name === 'group') marks.group = Number(first ?? marks.ready?.pid)
      if (name === 'started') marks.started = true
      if (name === 'ended') {
        marks.end = { status: Number(first), how: second === 'signalled' || second === 'box-ending' ? second : 'exit' }
        marks.open.delete(output)
      }
      handlers.onMark()
    })
    const { holdMs } = handlers
    const timer = holdMs ? setTimeout(() => from.isPaused() || read(null), holdMs).unref() : null
    from.on('end', () => read(null))
    from.on('data', (chunk: Buffer) => {
      read(chunk)
      timer?.refresh()
      if (holdMs === 0 && marks.ready !== null) read(null)
    })
  }
  return marks
}

/** As `linger`, on a channel. @param closed resolves when no output is writable */
export const readLateOutput = (channel: Channel, marks: Marks, closed: Promise<unknown>): Promise<string | null> =>
  linger({
    closed: Promise.race([channel.closed, closed]),
    receivedBytes: () => marks.bytes,
    isPaused: () => [...marks.writable].some((output) => channel[output]?.isPaused()),
  })

export const lostOutput = ({ lostBytes }: Marks): string => `${lostBytes} bytes of output that the box sent did not arrive`

/** Runs a short command to its end, or until `signal` aborts. */
export const collect = async (
  channel: Channel,
  input: string,
  signal?: AbortSignal,
): Promise<{ status: number | null; output: string; errors: string }> => {
  const [output, errors]: [string[], string[]] = [[], []]
  const close = (): void => channel.close()
  channel.stdin?.on('error', () => {}).end(input)
  channel.stdout.setEncoding('utf8').on('data', (text: string) => output.push(text))
  channel.stderr?.setEncoding('utf8').on('data', (text: string) => errors.push(text))
  signal?.addEventListener('abort', close)
  if (signal?.aborted) close()
  const status = await channel.closed
  signal?.removeEventListener('abort', close)
  return { status, output: output.join(''), errors: errors.join('') }
}

/** Below the size at which the wrapper waits. */
const confirmedBytes = 200_000

/**
 * Lets a wrapper in mode `hold` exit. If this fails, the wrapper exits after an hour. Other processes ignore the signal.
 * A background job's output may still grow beyond that size.
 */
export const confirmOutput = (open: Open, { ready, bytes, end, writable }: Marks): void => {
  if (ready === null || (bytes < confirmedBytes && (end === null || writable.size === 0))) return
  open(shellWords(`kill -URG ${ready.pid}`))
    .then((channel) => collect(channel, '', AbortSignal.timeout(20_000)))
    .catch(() => {})
}

/**
 * Kills the two `cat` of a wrapper that stays, which then discards the output of background jobs. Only they have its descriptor 4, and
 * their input on 9. Call this only after the end marks have arrived.
 * @returns a warning if that failed
 */
export const discardLaterOutput = async (open: Open, { ready, writable }: Marks): Promise<string | null> => {
  if (writable.size === 0 || ready === null) return null
  const script = `cd /proc && for pid in [0-9]*; do
  [ "$pid/fd/4" -ef ${ready.pid}/fd/4 ] && [ "$pid/fd/9" -ef "$pid/fd/0" ] && kill -KILL "$pid"
done
exit 0`
  const { status, errors } = await open(shellWords(script))
    .then((channel) => collect(channel, '', AbortSignal.timeout(20_000)))
    .catch((error: unknown) => ({ status: null, errors: errorText(error) }))
  if (status === 0) return null
  return `could not detach the output of background jobs, so they may block when they print: ${errors.trim() || 'the connection was lost'}`
}
