/** Runs the user's command in a container, with its signals and its terminal. */
import { once } from 'node:events'
import { setTimeout as pause } from 'node:timers/promises'
import { parseAddress } from '../../lib/docker/address.ts'
import { type EngineClient, createEngineClient, filters } from '../../lib/docker/client.ts'
import { execBegun, execResult, outputLost, readOutput, runExec, startExec } from '../../lib/docker/exec.ts'
import { hex } from '../../lib/ids.ts'
import { rawTerminal, type Relay, relayCommand, type SendSignal } from '../../lib/remote/relay.ts'
import { type CommandSpec, failedStatus, type StartedCommand } from '../../lib/remote/transport.ts'
import { stagedVariables } from '../../lib/shell-variables.ts'
import type { Access } from '../../model/wire/index.ts'
import { whyNotEntered } from './channel.ts'
import { enterScript, signalScript } from './scripts.ts'

type Container = Access & { kind: 'docker' }

const withEngine = async <T>({ host, tls }: Container, work: (client: EngineClient) => Promise<T>): Promise<T> => {
  const client = createEngineClient(parseAddress(host, tls ?? null))
  try {
    return await work(client)
  } finally {
    client.close()
  }
}

const sizeTries = 40
const sizePauseMs = 50

/** The Engine refuses to resize a command that is still starting. */
const keepSize = (client: EngineClient, exec: string, signal: AbortSignal): void => {
  const tell = async (): Promise<void> => {
    for (let tries = 0; tries < sizeTries && !signal.aborted; tries += 1) {
      const { rows: h, columns: w } = process.stdout
      try {
        await client.call({ method: 'POST', path: `/exec/${exec}/resize`, query: { h, w }, signal })
        return
      } catch {
        await pause(sizePauseMs, undefined, { ref: false })
      }
    }
  }
  const resize = (): void => void tell()
  process.stdout.on('resize', resize)
  signal.addEventListener('abort', () => process.stdout.off('resize', resize))
  resize()
}

/**
 * If the container died instead, this waits until the Engine shows that, because the caller asks next.
 * @throws after a moment without either event, when the command alone was killed
 */
const ranOutOfMemory = async (client: EngineClient, container: string): Promise<boolean> => {
  const query = { since: Math.floor(Date.now() / 1000) - 10, filters: filters({ container: [container], event: ['oom', 'die'] }) }
  const events = await client.stream({ method: 'GET', path: '/events', query, signal: AbortSignal.timeout(2000) })
  const [first] = (await once(events, 'data')) as [Buffer]
  events.destroy()
  if (first.includes('"Action":"oom"')) return true
  const running = { filters: filters({ id: [container] }) }
  const listing = { method: 'GET', path: '/containers/json', query: running, signal: AbortSignal.timeout(5000) } as const
  while ((await client.call<unknown[]>(listing)).body.length > 0) await pause(50)
  return false
}

const signalsTo =
  (access: Container, commandName: string): SendSignal =>
  async (name, signal) => {
    const command = ['/bin/sh', '-c', signalScript, 'leasehold', commandName, name === 0 ? '0' : name.slice(3)]
    const spec = { command, user: '0:0', folder: '/' }
    const { status, stderr } = await withEngine(access, (client) => runExec(client, access.container, spec, signal))
    if (status > 1) throw new Error(stderr.trim() || `kill exited with status ${status}`)
    return status === 0
  }

const run = async (client: EngineClient, access: Container, relay: Relay): Promise<number> => {
  const { words, variables, folder, tty, done } = relay
  const name = hex(6)
  const command = ['/bin/sh', '-c', enterScript, 'leasehold', name, ...words]
  const size = tty ? { _lh_rows: String(process.stdout.rows), _lh_columns: String(process.stdout.columns) } : {}
  // The container's own user is root, which runs its timer.
  const spec = { command, folder, user: access.user ?? '0:0', env: { ...stagedVariables(variables), ...size }, tty, stdin: true }
  const { id, stream } = await startExec(client, access.container, spec, done)
  done.addEventListener('abort', () => stream.destroy())
  relay.mayBeRunning(true)
  relay.passSignals(signalsTo(access, name))
  relay.signalBrokenPipe()
  if (tty) {
    rawTerminal()
    keepSize(client, id, done)
  }
  const output = readOutput(stream, { tty }, (to, data) => relay.write(to, data, stream))
  // With a terminal, the Engine would close the output too when the input ends.
  relay.sendInput(stream, () => void (tty || Promise.allSettled([execBegun(client, id, done)]).then(() => stream.end())))
  const { status, isComplete } = await execResult(client, id, await output, done)
  if (status === 137 && (await ranOutOfMemory(client, access.container).catch(() => false)))
    relay.report("the command was killed because its box ran out of memory; raise the backend's memoryMb")
  if (isComplete) return status
  relay.report(`${outputLost}; the command exited with ${status}`, 'output-lost')
  return status === 0 ? failedStatus : status
}

/** The exit status is the command's, 126 if it is not executable, 127 if it is not found, or 125 if the box cannot be reached. */
export const startInContainer = (access: Container, spec: CommandSpec): StartedCommand =>
  relayCommand(spec, (relay) =>
    withEngine(access, (client) => run(client, access, relay)).catch((error: unknown) => {
      throw new Error(`cannot enter the box: ${whyNotEntered(error)}`)
    }),
  )
