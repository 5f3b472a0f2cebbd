/** Runs commands under the wrapper of `marks.ts`, over any connection that carries their streams. */
import { hex } from '../ids.ts'
import { shellScript } from '../shell-script.ts'
import { quote } from '../shell-variables.ts'
import {
  collect,
  confirmOutput,
  discardLaterOutput,
  lostOutput,
  type Marks,
  readLateOutput,
  readMarks,
  shellWords,
  variablesName,
  wrapped,
  type Wrapping,
} from './marks.ts'
import { type Relay, relayCommand, type SendSignal } from './relay.ts'
import {
  type Channel,
  type CommandEnd,
  type Commands,
  failedStatus,
  holderVariables,
  ignoreSignals,
  killedStatus,
  type Open,
  type TransportOptions,
} from './transport.ts'

export interface Endpoint {
  /** For errors, such as "SSH session with HOST" and "over SSH on HOST". */
  name: string
  where: string
  mode: 'copy' | 'hold'
  /** `open` passes `env` to the command. */
  sendsEnvironment?: true
  /** As in `TransportOptions`. */
  endFile?: string | undefined
  /** Shell text that sets the box's own variables. */
  boxVariables?: string
  open(words: string[], tty: boolean, env?: Record<string, string>): Promise<Channel>
  /** Sends signals, if `open` would lack the permission. */
  openAsRoot?: Open
  /** How to get more memory. Default: a larger type. */
  memoryAdvice?: string
  /** Why a command got SIGKILL, if the provider knows. */
  explainKill?(): Promise<string | null>
}

const startScript = shellScript('./start-command.sh', import.meta.url)

/** One line of shell text, which the start script evaluates. It never travels as an argument, which a service may log. */
const commandText = ({ words, variables, folder, ignoredSignals = [], processFile }: Relay, { boxVariables = ':' }: Endpoint): string => {
  const word = (text: string): string => quote(text).replaceAll('\n', `'"$_lh_newline"'`)
  const exports = Object.entries(variables).map(([name, value]) => `export ${name}=${word(value)}`)
  const steps = [boxVariables, ...exports, ignoreSignals(ignoredSignals)]
  const note = processFile
    ? `{ read -r _lh_stat < /proc/$$/stat; printf '%s\\n' "$$ $_lh_stat" > ${word(processFile)}; } 2> /dev/null; `
    : ''
  return `${note}_lh_folder=${word(folder)}; _lh_prepare() { ${steps.join('; ')}; }; set -- ${words.map(word).join(' ')}`
}

const plainOpen =
  (endpoint: Endpoint): Open =>
  (words) =>
    endpoint.open(words, false)

/** @returns what the script printed after `_lh_answer=`. @throws with its stderr if that did not arrive */
const ask = async (open: Open, script: string, input: string, signal: AbortSignal): Promise<string> => {
  const { output, errors } = await collect(await open(shellWords(script)), input, signal)
  const answer = /_lh_answer=(\S+)\n/.exec(output)?.[1]
  if (answer === undefined) throw new Error(`cannot enter the box: ${errors.trim() || 'the connection was lost'}`)
  return answer
}

interface Session {
  tag: string
  channel: Channel
  isClosed: boolean
}

/** @param first shell text that may set `_lh_command`, which the start script otherwise reads from stdin */
const openSession = async (endpoint: Endpoint, first = '', tty = false, env?: Record<string, string>): Promise<Session> => {
  const tag = hex(12)
  const wrapping: Wrapping = tty
    ? { tag, mode: 'watch', session: 'stay' }
    : { tag, mode: endpoint.mode, session: 'setsid', endFile: endpoint.endFile }
  const channel = await endpoint.open(wrapped(wrapping, shellWords(first + startScript, tag)), tty, env)
  const session = { tag, channel, isClosed: false }
  channel.stdin?.on('error', () => {})
  void channel.closed.then(() => {
    session.isClosed = true
  })
  return session
}

const storeScript = (name: string): string => `umask 077
echo
for folder in /dev/shm /tmp; do
  [ -w "$folder" ] && cat > "$folder/${name}" && echo "_lh_answer=$folder" && exit
  rm -f "$folder/${name}"
done
echo 'cannot write to /dev/shm or /tmp' >&2
exit 1`

/** Well below the limit of a variable. */
const inlineBytes = 30_000

/** A terminal would echo the command's text, so that goes in the environment, or in a file that the wrapper deletes. */
const openTerminal = async (endpoint: Endpoint, text: string, signal: AbortSignal): Promise<Session> => {
  // The first resize may arrive after the command has started.
  const size = `stty rows ${process.stdout.rows} cols ${process.stdout.columns} 2> /dev/null\n`
  if (endpoint.sendsEnvironment && Buffer.byteLength(text) <= inlineBytes)
    return openSession(endpoint, `${size}_lh_command=$${variablesName}\n`, true, { [variablesName]: text })
  const name = `.leasehold-${hex(12)}`
  const file = `${(await ask(plainOpen(endpoint), storeScript(name), text, signal)) === '/tmp' ? '/tmp' : '/dev/shm'}/${name}`
  return openSession(endpoint, `${size}_lh_command=$(cat ${file}); rm -f ${file}\n`, true)
}

/** How long output that looks like the start of a mark is held back. */
const holdMs = 2000

/** A shell on a terminal moves itself and its jobs to other process groups, which a hangup must reach too. */
const hangUpJobs = (session: number): string => `for file in /proc/[0-9]*/stat; do
  read -r line < "$file" && set -- \${line##*") "} && [ "$4" = ${session} ] && [ "$3" != ${session} ] && kill -HUP "\${line%% *}"
done 2> /dev/null
`

/** There is one `kill` and no fallback, because BusyBox can deliver a signal and still report a failure. */
const signalsTo =
  (endpoint: Endpoint, group: number, tty: boolean): SendSignal =>
  async (name, signal) => {
    const jobs = tty && name === 'SIGHUP' ? hangUpJobs(group) : ''
    const script = `${jobs}kill -${name === 0 ? 0 : name.slice(3)} -${group} 2> /dev/null; echo "_lh_answer=$?"`
    return (await ask(endpoint.openAsRoot ?? plainOpen(endpoint), script, '', signal)) === '0'
  }

const markedEnd = ({ started }: Marks, { status, how }: NonNullable<Marks['end']>, folder: string): CommandEnd => {
  if (started || status > 128) return { state: 'ended', evidence: how, status, problem: null }
  if (status === 126 || status === 127) return { state: 'not-started', evidence: 'no-program', status, problem: null }
  return { state: 'not-started', evidence: 'start-failed', status: failedStatus, problem: `could not start the command in ${folder}` }
}

/** SIGKILL and SIGTERM, with which a box that stops ends its processes. */
const stoppedStatuses = [killedStatus, 143]

/** @param code the wrapper's exit status, as the connection reports it. It can be the connection's own, such as Docker's 126 */
const unmarkedEnd = ({ ready, group, preamble }: Marks, code: number | null, endpoint: Endpoint): CommandEnd => {
  const lost = `lost the ${endpoint.name} before the command reported its exit status; it may still be running, and was not retried`
  if (code === null) return { state: 'unknown', evidence: 'lost', status: failedStatus, problem: lost }
  if (ready === null && code !== 0 && code < 128) {
    const problem = [`could not start the command ${endpoint.where}`, preamble.trim()].filter(Boolean).join(': ')
    return { state: 'not-started', evidence: 'unreachable', status: failedStatus, problem }
  }
  // SIGKILL to a command's process group also ends a wrapper in that group.
  if (code === killedStatus && group === ready?.pid) return { state: 'ended', evidence: 'signalled', status: code, problem: null }
  const problem = `the ${endpoint.name} ended before the command reported its exit status, so its output may be incomplete`
  return { state: 'ended', evidence: 'lost', status: stoppedStatuses.includes(code) ? code : failedStatus, problem }
}

/** Control groups of version 1 report a larger number if there is no limit. */
const mostLimitBytes = 2 ** 60

const whyKilled = async ({ oom }: Marks, { status }: CommandEnd, endpoint: Endpoint): Promise<string | null> => {
  const known = status === killedStatus ? await endpoint.explainKill?.() : null
  if (known || oom === null) return known ?? null
  const problem = 'a process was killed because the box ran out of memory'
  const hasLimit = oom.limitBytes > 0 && oom.limitBytes < mostLimitBytes
  const advice = endpoint.memoryAdvice ?? 'choose a larger --type'
  return hasLimit ? `${problem}, with a limit of ${Math.round(oom.limitBytes / 2 ** 20)}Mi; ${advice}` : problem
}

const cutLateOutput = 'the connection closed after the command exited, so the output of its background processes may be incomplete'

/** Uses one session, so a command that may have started is never repeated. */
const follow = async (relay: Relay, endpoint: Endpoint, { tag, channel }: Session): Promise<CommandEnd> => {
  const [complete, closed] = [Promise.withResolvers<null>(), Promise.withResolvers<void>()]
  const onMark = (): void => {
    if (marks.group !== null) relay.passSignals(signalsTo(endpoint, marks.group, relay.tty), marks.group)
    if (marks.open.size === 0 || marks.lostBytes > 0 || (relay.tty && marks.end)) complete.resolve(null)
    if (marks.writable.size === 0) closed.resolve()
  }
  const marks = readMarks(channel, tag, {
    onMark,
    holdMs,
    onData: (output, data) => relay.write(output, data, channel[output] ?? channel.stdout),
  })
  let hasReaderLeft = false
  if (channel.keepsOutputOpen) relay.signalBrokenPipe()
  // The connection then closes the command's stdout in the box.
  relay.onReaderLeft((output) => {
    if (output !== 'stdout' || channel.keepsOutputOpen) return
    hasReaderLeft = true
    channel.stdout.destroy()
    marks.bytes = Infinity
    marks.open.delete(output)
    marks.writable.delete(output)
    onMark()
  })
  const code = await Promise.race([channel.closed, complete.promise])
  if (marks.end) relay.hasExited()
  let wasCut = false
  void channel.closed.then(() => {
    wasCut = marks.writable.size > 0 && !relay.tty && !hasReaderLeft
  })
  // A caller that has abandoned the command reads no more output.
  if (relay.done.aborted) closed.resolve()
  relay.done.addEventListener('abort', () => closed.resolve())
  const discarded = await readLateOutput(channel, marks, closed.promise)
  const late = wasCut ? cutLateOutput : discarded
  if (relay.tty) await channel.closed
  else if (endpoint.mode === 'hold') confirmOutput(plainOpen(endpoint), marks)
  const mayBlock = channel.blocksAfterClose && marks.open.size === 0 && !relay.tty
  const warning = mayBlock ? await discardLaterOutput(plainOpen(endpoint), marks) : null
  // Closing stdout can take the mark on stderr with it. The connection's status then needs a check of the box.
  if (hasReaderLeft && code !== null) marks.end ??= { status: code, how: 'signalled' }
  const boot = marks.ready?.boot
  if (marks.lostBytes > 0)
    return { state: 'ended', evidence: 'lost', status: marks.end?.status || failedStatus, problem: lostOutput(marks), boot }
  const isWhole = marks.open.size === 0 || relay.tty || hasReaderLeft
  const end = marks.end && isWhole ? markedEnd(marks, marks.end, relay.folder) : unmarkedEnd(marks, code, endpoint)
  const problem = (await whyKilled(marks, end, endpoint)) ?? end.problem ?? late ?? warning
  return { ...end, problem, boot, ...(marks.endWord !== undefined && { endWord: marks.endWord }) }
}

export const markedCommands = (endpoint: Endpoint, options: TransportOptions): Commands => {
  let prepared: Promise<Session | null> | null = null
  const take = (): Promise<Session | null> => {
    const taken = prepared ?? Promise.resolve(null)
    prepared = null
    return taken
  }
  const close = (): void => void take().then((session) => session?.channel.close())
  const run = async (relay: Relay): Promise<CommandEnd> => {
    const text = commandText({ ...relay, variables: holderVariables({ ...options, variables: relay.variables }) }, endpoint)
    if (relay.tty) close()
    const spare = await take()
    const session = relay.tty
      ? await openTerminal(endpoint, text, relay.done)
      : spare?.isClosed === false
        ? spare
        : await openSession(endpoint)
    const { channel } = session
    relay.done.addEventListener('abort', () => channel.close())
    if (relay.done.aborted) channel.close()
    relay.done.throwIfAborted()
    relay.mayBeRunning()
    const { stdin } = channel
    if (!relay.tty) stdin?.write(`${text}\n`)
    if (stdin) relay.sendInput(stdin, () => stdin.end())
    return follow(relay, endpoint, session)
  }
  return {
    start: (spec) => relayCommand(spec, run),
    prepare() {
      prepared ??= openSession(endpoint).catch(() => null)
    },
    close,
  }
}
