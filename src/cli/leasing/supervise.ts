/** Waits for the command of `run` and passes signals on to it. */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { type Fate, passedSignals, watchFate } from '../../lib/remote/spawn.ts'
import type { Access } from '../../model/wire/index.ts'
import { CliError, exitCodes } from '../support/errors.ts'
import { inAMoment, onceMore, signalStatus, type Interrupts } from '../support/interrupts.ts'
import type { BoxDoor } from '../support/io.ts'

export interface Ended {
  /** The exit status; 128 + n if a signal ended the command. */
  status: number
  /** `run` was not interrupted. */
  unasked: boolean
  fate: Fate
}

/**
 * A process cannot tell whether a signal was sent to it or to its whole group. This shell in the same group can: it exits with 0 when its
 * input closes, unless a signal reached it first.
 */
const startWitness = (): { wasSignalled: () => Promise<boolean> } => {
  const script = `trap 'exit 1' ${passedSignals.map((signal) => signal.slice(3)).join(' ')}; read -r _; exit 0`
  const child = spawn('/bin/sh', ['-c', script], { cwd: '/', env: {}, stdio: ['pipe', 'ignore', 'ignore'] })
  const signalled = once(child, 'exit').then(
    ([code]) => code !== 0,
    () => false,
  )
  return { wasSignalled: () => (child.stdin.destroy(), signalled) }
}

/** Every signal reaches the command once. The second interrupt ends the wait. */
export const superviseCommand = async (
  child: ChildProcess,
  access: Access,
  door: BoxDoor,
  interrupts: Interrupts,
  say: (text: string) => void,
): Promise<Ended> => {
  const fate = watchFate(child)
  // Only a command in a namespace shares this process group.
  let witness = access.kind === 'namespace' ? startWitness() : null
  const pass = async (signal: NodeJS.Signals): Promise<void> => {
    const asked = witness
    if (asked) witness = startWitness()
    door.signalInBox(access, child, signal, asked !== null && (await asked.wasSignalled()) ? 'group' : 'run')
  }
  const abandon = new AbortController()
  let wanted: NodeJS.Signals | null = null
  let quiet = (): void => {}
  const stopPassing = interrupts.onOthers((signal) => void pass(signal))
  interrupts.handle((signal, count) => {
    wanted ??= signal
    if (count > 1) return void pass(signal).then(() => abandon.abort())
    void pass(signal)
    quiet = inAMoment(() => say(`sent ${signal} to the command and waiting for it to exit; ${onceMore(signal)} stops waiting`))
  })
  try {
    const [code, signal] = (await once(child, 'exit', { signal: abandon.signal })) as [number | null, NodeJS.Signals | null]
    const status = signal === null ? (code ?? exitCodes.runFailed) : signalStatus(signal)
    return { status, unasked: wanted === null, fate: await fate() }
  } catch (error) {
    if (!abandon.signal.aborted) throw new CliError(`failed to start the command: ${(error as Error).message}`, exitCodes.runFailed)
    child.unref()
    return { status: signalStatus(wanted ?? 'SIGINT'), unasked: false, fate: 'unknown' }
  } finally {
    stopPassing()
    quiet()
    await witness?.wasSignalled()
    witness = null
  }
}
