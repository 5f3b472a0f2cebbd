/** Runs commands under the wrapper of `marks.ts`, over any connection that carries their streams. */
import { hex } from '../ids.ts'
import { commandText, markReader, variablesName, wrapperScript } from './marks.ts'
import { type Output, type Relay, relayCommand } from './relay.ts'
import { type Channel, type Commands, holderVariables, type TransportOptions } from './transport.ts'

export interface Endpoint {
  /** For errors, such as "SSH session with HOST" and "over SSH on HOST". */
  name: string
  where: string
  /** `open` passes `env` to the command. */
  sendsEnvironment?: true
  open(words: string[], tty: boolean, env?: Record<string, string>): Promise<Channel>
}

/** Runs a short command to its end, or until `signal` aborts. */
export const collect = async (
  channel: Channel,
  input: string,
  signal?: AbortSignal,
): Promise<{ status: number | null; output: string; errors: string }> => {
  const said = { output: '', errors: '' }
  const close = (): void => channel.close()
  channel.stdin?.on('error', () => {}).end(input)
  channel.stdout.setEncoding('utf8').on('data', (text: string) => (said.output += text))
  channel.stderr?.setEncoding('utf8').on('data', (text: string) => (said.errors += text))
  signal?.addEventListener('abort', close)
  if (signal?.aborted) close()
  const status = await channel.closed
  signal?.removeEventListener('abort', close)
  return { status, ...said }
}

/** @returns the script's stdout. @throws with its stderr unless it exits with 0 */
const runScript = async (endpoint: Endpoint, script: string, input: string, signal: AbortSignal): Promise<string> => {
  const { status, output, errors } = await collect(await endpoint.open(['/bin/sh', '-c', script], false), input, signal)
  if (status !== 0) throw new Error(`cannot enter the box: ${errors.trim() || 'the connection was lost'}`)
  return output
}

interface Session {
  tag: string
  channel: Channel
  isClosed: boolean
}

/** @param first shell text that may set `_lh_command`, which the wrapper otherwise reads from stdin */
const openSession = async (endpoint: Endpoint, first = '', tty = false, env?: Record<string, string>): Promise<Session> => {
  const tag = hex(12)
  const channel = await endpoint.open(['/bin/sh', '-c', `${first}${wrapperScript}`, 'leasehold', tag], tty, env)
  const session = { tag, channel, isClosed: false }
  channel.stdin?.on('error', () => {})
  void channel.closed.then(() => void (session.isClosed = true))
  return session
}

const storeScript = (name: string): string => `umask 077
for folder in /dev/shm /tmp; do
  [ -w "$folder" ] && cat > "$folder/${name}" && printf %s "$folder" && exit
  rm -f "$folder/${name}"
done
echo 'cannot write to /dev/shm or /tmp' >&2
exit 1`

/** Well below the limit of a variable. */
const inlineBytes = 30_000

/** A terminal would echo the command's text, so that goes in the environment, or in a file that the wrapper deletes. */
const openTerminal = async (endpoint: Endpoint, text: string, signal: AbortSignal): Promise<Session> => {
  if (endpoint.sendsEnvironment && Buffer.byteLength(text) <= inlineBytes)
    return openSession(endpoint, `_lh_command=$${variablesName}\n`, true, { [variablesName]: text })
  const name = `.leasehold-${hex(12)}`
  const file = `${(await runScript(endpoint, storeScript(name), text, signal)).endsWith('/tmp') ? '/tmp' : '/dev/shm'}/${name}`
  // The first resize may arrive after the command has started.
  const size = `stty rows ${process.stdout.rows} cols ${process.stdout.columns} 2> /dev/null\n`
  return openSession(endpoint, `${size}_lh_command=$(cat ${file}); rm -f ${file}\n`, true)
}

/** How long output that looks like the start of a mark is held back. */
const holdMs = 2000

/** Uses one session, so a command that may have started is never repeated. @returns the command's exit status */
const follow = async (relay: Relay, endpoint: Endpoint, { tag, channel }: Session): Promise<number> => {
  const seen: { started: boolean; status: number | null } = { started: false, status: null }
  const open = new Set<Output>(['stdout', 'stderr'])
  const complete = Promise.withResolvers<null>()
  const finished = (output: Output): void => {
    open.delete(output)
    if (open.size === 0 && seen.status !== null && !relay.tty) complete.resolve(null)
  }
  const onMark = (output: Output, value: number): void => {
    if (output === 'stderr' || seen.started) {
      seen.status = value
      return finished(output)
    }
    seen.started = true
    relay.passSignals(async (name, signal) => {
      const script = `! kill -${name === 0 ? 0 : name.slice(3)} -${value} 2> /dev/null || printf _lh_found`
      return (await runScript(endpoint, script, '', signal)).endsWith('_lh_found')
    })
    if (channel.keepsOutputOpen) relay.signalBrokenPipe()
  }
  for (const output of open) {
    const from = channel[output]
    if (!from) continue
    // Output before the first mark comes from the login shell's startup files.
    const onData = (data: Buffer): void => (output === 'stderr' || seen.started ? relay.write(output, data, from) : undefined)
    const read = markReader(tag, onData, (value) => onMark(output, value))
    const timer = setTimeout(() => from.isPaused() || read(null), holdMs)
    relay.done.addEventListener('abort', () => clearTimeout(timer))
    from.on('end', () => read(null))
    from.on('data', (chunk: Buffer) => {
      read(chunk)
      timer.refresh()
    })
  }
  // The connection then closes the command's stdout in the box.
  relay.onReaderLeft((output) => {
    if (output !== 'stdout' || channel.keepsOutputOpen) return
    channel.stdout.destroy()
    finished(output)
  })
  const code = await Promise.race([channel.closed, complete.promise])
  if (seen.status !== null) return seen.status
  // The marks are lost once the reader of stdout has left.
  if (seen.started && code !== null) return code
  // A lost connection may have taken the start mark with it.
  if (code === null)
    throw new Error(`lost the ${endpoint.name} before the command reported its exit status; it may still be running, and was not retried`)
  relay.mayBeRunning(false)
  throw new Error(`could not start the command ${endpoint.where}`)
}

export const markedCommands = (endpoint: Endpoint, options: TransportOptions): Commands => {
  let prepared: Promise<Session | null> | null = null
  const take = (): Promise<Session | null> => {
    const taken = prepared ?? Promise.resolve(null)
    prepared = null
    return taken
  }
  const close = (): void => void take().then((session) => session?.channel.close())
  const run = async (relay: Relay): Promise<number> => {
    const text = commandText({ ...relay, variables: holderVariables({ ...options, variables: relay.variables }) })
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
    relay.mayBeRunning(true)
    const { stdin } = channel
    if (!relay.tty) stdin?.write(`${text}\n`)
    if (stdin) relay.sendInput(stdin, () => stdin.end())
    return follow(relay, endpoint, session)
  }
  return {
    start: (spec) => relayCommand(spec, run),
    prepare: () => void (prepared ??= openSession(endpoint).catch(() => null)),
    close,
  }
}
