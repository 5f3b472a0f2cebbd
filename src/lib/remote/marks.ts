/**
 * What ssh, an Engine or a cluster reports about a program does not show that it started, that it ended by itself, or that its output
 * arrived. So `wrapper.sh` reports that from the box, in marks inside the program's output.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { errorText } from '../redact.ts'
import { shellScript } from '../shell-script.ts'
import type { Channel, Open, Output } from './transport.ts'

/** Carries a command that has a terminal. The sshd of Debian and Ubuntu accepts `LC_*` by default, and the user data adds it elsewhere. */
export const variablesName = 'LC_LEASEHOLD'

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
   * `direct`: the program writes to the connection. `copy`: it writes to pipes that stay open for its background jobs. `hold`: after a
   * large output the wrapper also waits for `confirmOutput`, because Docker and Kubernetes drop what is undelivered when it exits.
   */
  mode: 'direct' | 'copy' | 'hold'
  /** `setsid` gives the program a process group of its own, if the box has that program. */
  session: 'setsid' | 'stay'
}

export const shellWords = (script: string, ...words: string[]): string[] => ['/bin/sh', '-c', script, 'leasehold', ...words]

export const wrapped = ({ tag, mode, session }: Wrapping, words: string[]): string[] =>
  shellWords(wrapperScript, tag, mode, session, ...words)

/** What has arrived so far. */
export interface Marks {
  /** `boot` changes when the box restarts. */
  ready: { pid: number; boot: string } | null
  /** The process group of the user's command. */
  group: number | null
  started: boolean
  end: { status: number; how: 'exit' | 'signalled' | 'box-ending' } | null
  /** The outputs whose end mark is missing. */
  open: Set<Output>
  bytes: number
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
  const marks: Marks = { ready: null, group: null, started: false, end: null, open: new Set(), bytes: 0, preamble: '' }
  for (const output of ['stdout', 'stderr'] as const) {
    const from = channel[output]
    if (!from) continue
    marks.open.add(output)
    const onData = (data: Buffer): void => {
      marks.bytes += data.length
      if (output === 'stdout' && marks.ready === null) marks.preamble = (marks.preamble + data.toString()).slice(-500)
      else if (marks.open.has(output) && data.length > 0) handlers.onData(output, data)
    }
    const read = markReader(tag, onData, (text) => {
      const [name, first, second = ''] = text.split(' ')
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
 * @param marks `bytes` is infinite if output was dropped before it could be counted
 */
export const confirmOutput = (open: Open, { ready, bytes }: Marks): void => {
  if (ready === null || bytes < confirmedBytes) return
  open(shellWords(`kill -URG ${ready.pid}`))
    .then((channel) => collect(channel, '', AbortSignal.timeout(20_000)))
    .catch(() => {})
}

/** A wrapper normally exits this soon after its last mark, unless background jobs have its pipes. */
const exitMs = 500

/**
 * Kills the two `dd` of a wrapper that stays, which then discards the output of background jobs. Only they have its descriptor 4, their
 * stderr on 6, and their parent's 7. Call this only after the end marks have arrived.
 * @returns a warning if that failed
 */
export const discardLaterOutput = async (open: Open, { closed }: Channel, { ready }: Marks): Promise<string | null> => {
  const timer = new AbortController()
  const hasExited = await Promise.race([closed.then(() => true), sleep(exitMs, false, { signal: timer.signal })])
  timer.abort()
  if (hasExited || ready === null) return null
  const script = `cd /proc && for pid in [0-9]*; do
  [ "$pid/fd/4" -ef ${ready.pid}/fd/4 ] && [ "$pid/fd/2" -ef "$pid/fd/6" ] || continue
  read -r _ _ _ parent _ < "$pid/stat" && [ "$pid/fd/7" -ef "$parent/fd/7" ] && kill -KILL "$pid"
done
exit 0`
  const { status, errors } = await open(shellWords(script))
    .then((channel) => collect(channel, '', AbortSignal.timeout(20_000)))
    .catch((error: unknown) => ({ status: null, errors: errorText(error) }))
  if (status === 0) return null
  return `could not detach the output of background jobs, so they may block when they print: ${errors.trim() || 'the connection was lost'}`
}
