/** The door program of a container; see `enter.ts`. */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import type { Duplex } from 'node:stream'
import { setTimeout as pause } from 'node:timers/promises'
import { parseAddress } from '../../lib/docker/address.ts'
import { type EngineClient, createEngineClient, filters } from '../../lib/docker/client.ts'
import { execBegun, execResult, outputLost, readOutput, runExec, startExec } from '../../lib/docker/exec.ts'
import { breakPipe, failedStatus, rawTerminal, type Relay, runDoor, say } from '../../lib/remote/relay.ts'
import { stagedVariables } from '../../lib/shell-variables.ts'
import type { Access } from '../../model/wire/index.ts'
import { whyNotEntered } from './channel.ts'
import { enterScript, signalScript } from './scripts.ts'

type DockerRelay = Relay<Access & { kind: 'docker' }>

const forever = new AbortController().signal

/** Connects this process's streams to the command's. @returns whether the output ended cleanly */
const carry = (stream: Duplex, { tty, write }: DockerRelay, begun: () => Promise<void>): Promise<boolean> => {
  const endInput = (): void => {
    void begun()
      .catch(() => undefined)
      .then(() => stream.end())
  }
  // With a terminal, the Engine would close the output too when the input ends.
  for (const end of ['error', 'end'] as const) process.stdin.on(end, tty ? () => undefined : endInput)
  process.stdin.pipe(stream, { end: false })
  return readOutput(stream, { tty }, (name, data) => write(name, data, stream))
}

const sizeTries = 40
const sizePauseMs = 50

/** The Engine refuses to resize a command that is still starting. */
const keepSize = (client: EngineClient, exec: string): void => {
  const tell = async (): Promise<void> => {
    for (let tries = 0; tries < sizeTries; tries += 1) {
      const { rows: h, columns: w } = process.stdout
      try {
        await client.call({ method: 'POST', path: `/exec/${exec}/resize`, query: { h, w }, signal: forever })
        return
      } catch {
        await pause(sizePauseMs, undefined, { ref: false })
      }
    }
  }
  process.stdout.on('resize', () => void tell())
  void tell()
}

/**
 * Reports an out-of-memory kill. If the container died instead, it waits until the Engine shows that, because `run` asks next.
 * Without either event the command alone was killed, and the wait times out.
 */
const explainKill = async (client: EngineClient, container: string): Promise<void> => {
  const query = { since: Math.floor(Date.now() / 1000) - 10, filters: filters({ container: [container], event: ['oom', 'die'] }) }
  const events = await client.stream({ method: 'GET', path: '/events', query, signal: AbortSignal.timeout(2000) })
  const [first] = (await once(events, 'data')) as [Buffer]
  if (first.includes('"Action":"oom"')) return say("the command was killed because its box ran out of memory; raise the backend's memoryMb")
  const running = { filters: filters({ id: [container] }) }
  const listing = { method: 'GET', path: '/containers/json', query: running, signal: AbortSignal.timeout(5000) } as const
  while ((await client.call<unknown[]>(listing)).body.length > 0) await pause(50)
}

const enter = async (relay: DockerRelay): Promise<number> => {
  const { target, command, variables, tty } = relay
  const { container, folder, user } = target
  const client = createEngineClient(parseAddress(target.host, target.tls ?? null))
  const name = randomBytes(6).toString('hex')
  const pass = async (signal: NodeJS.Signals): Promise<void> => {
    const words = ['/bin/sh', '-c', signalScript, 'leasehold', name, signal.slice(3)]
    await runExec(client, container, { command: words, user: '0:0', folder: '/' }, forever).catch(() => undefined)
  }
  const words = ['/bin/sh', '-c', enterScript, 'leasehold', name, ...command]
  const size = tty ? { _lh_rows: String(process.stdout.rows), _lh_columns: String(process.stdout.columns) } : {}
  // The container's own user is root, which runs its timer.
  const spec = { command: words, folder, user: user ?? '0:0', env: { ...stagedVariables(variables), ...size }, tty, stdin: true }
  const { id, stream } = await startExec(client, container, spec, forever)
  relay.mayBeRunning(true)
  relay.passSignals(pass)
  const wasKilled = breakPipe(relay, pass)
  if (tty) {
    rawTerminal()
    keepSize(client, id)
  }
  const endedCleanly = await carry(stream, relay, () => execBegun(client, id, forever))
  if (tty) process.stdin.setRawMode(false)
  const { status, isComplete } = await execResult(client, id, endedCleanly, forever)
  if (wasKilled()) return 141
  if (status === 137) await explainKill(client, container).catch(() => {})
  if (isComplete) return status
  say(`${outputLost}; the command exited with ${status}`)
  return status === 0 ? failedStatus : status
}

await runDoor((relay: DockerRelay) =>
  enter(relay).catch((error: unknown) => Promise.reject(new Error(`cannot enter the box: ${whyNotEntered(error)}`))),
)
