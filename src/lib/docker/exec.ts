/** Running a program in a container, from its start to its exit status. */
import type { Duplex } from 'node:stream'
import { finished } from 'node:stream/promises'
import { setTimeout as pause } from 'node:timers/promises'
import { watchSilence } from '../remote/silence.ts'
import { addressText } from './address.ts'
import { type EngineClient, segment } from './client.ts'
import { EngineUnreachable } from './errors.ts'
import { frameReader, type FrameStream } from './frames.ts'

export interface ExecSpec {
  command: readonly string[]
  /** The user that it runs as; default: the container's. */
  user?: string
  folder?: string
  /** Sent in the request body, so it appears in no process list. The Engine does not expose it. */
  env?: Readonly<Record<string, string>>
  tty?: boolean
  stdin?: boolean
}

export interface StartedExec {
  id: string
  stream: Duplex
}

/** @throws EngineError 404: there is no such container; 409: it does not run, or is paused */
export const startExec = async (client: EngineClient, container: string, spec: ExecSpec, signal: AbortSignal): Promise<StartedExec> => {
  const { body } = await client.call<{ Id: string }>({
    method: 'POST',
    path: `/containers/${segment(container)}/exec`,
    body: {
      AttachStdin: spec.stdin === true,
      AttachStdout: true,
      AttachStderr: true,
      Tty: spec.tty === true,
      Cmd: spec.command,
      Env: Object.entries(spec.env ?? {}).map(([name, value]) => `${name}=${value}`),
      ...(spec.user === undefined ? {} : { User: spec.user }),
      ...(spec.folder === undefined ? {} : { WorkingDir: spec.folder }),
    },
    signal,
  })
  const stream = await client.hijack({
    method: 'POST',
    path: `/exec/${segment(body.Id)}/start`,
    body: { Detach: false, Tty: spec.tty === true },
    signal,
  })
  dropIfSilent(client, body.Id, stream)
  return { id: body.Id, stream }
}

/** The stream has no ping. A quiet one counts as alive while the Engine answers that its program runs. */
const dropIfSilent = (client: EngineClient, exec: string, stream: Duplex): void => {
  const closed = new AbortController()
  const ask = async (): Promise<void> => {
    if ((await stateOf(client, exec, closed.signal)).Running) watch.heard()
  }
  const watch = watchSilence({
    isPaused: () => stream.isPaused(),
    probe: () => void ask().catch(() => {}),
    onSilent: () => stream.destroy(new EngineUnreachable(addressText(client.address), 'it stopped answering')),
  })
  // Unlike `on`, this does not start the flow of data.
  stream.prependListener('data', watch.heard)
  stream.on('close', () => {
    watch.stop()
    closed.abort()
  })
}

const settleMs = 10_000
const pollMs = 20

interface ExecState {
  Running: boolean
  ExitCode: number | null
  Pid: number
}

const stateOf = async (client: EngineClient, exec: string, signal: AbortSignal): Promise<ExecState> =>
  (await client.call<ExecState>({ method: 'GET', path: `/exec/${segment(exec)}/json`, signal })).body

/**
 * Resolves once the program is running or has ended. Send EOF only after that: under load, Engine 20.10 loses an earlier one and the
 * program waits forever.
 */
const execBegun = async (client: EngineClient, exec: string, signal: AbortSignal): Promise<void> => {
  for (;;) {
    const { Pid: pid, Running: running, ExitCode: code } = await stateOf(client, exec, signal)
    if (pid !== 0 || (!running && code !== null)) return
    await pause(pollMs, undefined, { signal })
  }
}

/** Passes on a command's output until its stream ends. @returns false if the stream failed or ended inside a frame */
export const readOutput = (
  stream: Duplex,
  { tty }: Pick<ExecSpec, 'tty'>,
  onData: (name: FrameStream, data: Buffer) => void,
): Promise<boolean> => {
  const take = frameReader(onData)
  let isBetweenFrames = true
  stream.on('data', (chunk: Buffer) => (tty ? onData('stdout', chunk) : (isBetweenFrames = take(chunk))))
  return finished(stream, { writable: false }).then(
    () => isBetweenFrames,
    () => false,
  )
}

const outputLost = "the connection was lost, so the command's output may be incomplete"

/**
 * Call this as soon as the stream has ended. The Engine records a command's exit before it closes the stream, so a command that is still
 * running means that the connection was cut.
 * @throws EngineUnreachable if the command does not end within 10 s
 */
export const execResult = async (
  client: EngineClient,
  exec: string,
  endedCleanly: boolean,
  signal: AbortSignal,
): Promise<{ status: number; isComplete: boolean }> => {
  let isComplete = endedCleanly
  for (const end = performance.now() + settleMs; ; await pause(pollMs, undefined, { signal })) {
    const { Running: running, ExitCode: code } = await stateOf(client, exec, signal)
    if (!running && code !== null) return { status: code, isComplete }
    isComplete = false
    if (performance.now() > end) throw new EngineUnreachable('its address', 'the connection was lost while the command was running')
  }
}

export interface Ran {
  status: number
  stdout: string
  stderr: string
}

const mostText = 1_000_000

/** Runs a short program and collects up to 1 MB of each output. @throws as `startExec`, or if the program succeeded but output was lost */
export const runExec = async (
  client: EngineClient,
  container: string,
  spec: ExecSpec & { input?: string },
  signal: AbortSignal,
): Promise<Ran> => {
  const { id, stream } = await startExec(client, container, { ...spec, tty: false, stdin: spec.input !== undefined }, signal)
  const said = { stdout: '', stderr: '' }
  const reading = readOutput(stream, {}, (name, data) => {
    if (said[name].length < mostText) said[name] += data.toString()
  })
  const stop = (): void => void stream.destroy(signal.reason as Error)
  signal.addEventListener('abort', stop, { once: true })
  try {
    if (spec.input !== undefined) {
      stream.write(spec.input)
      execBegun(client, id, signal).then(
        () => stream.end(),
        (error: unknown) => stream.destroy(error instanceof Error ? error : new Error(String(error))),
      )
    }
    await finished(stream, { writable: false })
  } finally {
    signal.removeEventListener('abort', stop)
    stream.destroy()
  }
  const { status, isComplete } = await execResult(client, id, await reading, signal)
  if (status === 0 && !isComplete) throw new EngineUnreachable(addressText(client.address), outputLost)
  return { status, ...said }
}
