/** Waits for the command of `run` and passes signals on to it. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { isatty } from 'node:tty'
import type { Command, CommandResult } from '../../box/command.ts'
import type { Reporter } from '../../box/context.ts'
import type { RunOptions } from '../../leasing/run/index.ts'
import { passedSignals } from '../../lib/remote/transport.ts'
import { inAMoment, Interrupted, onceMore, signalStatus, type Interrupts } from '../support/interrupts.ts'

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

/** How long the second interrupt may take to reach the command. */
const lastSignalMs = 2000

/** How long a command may take to exit after its terminal has closed. */
const hangUpMs = 5000

/** Every signal reaches the command once. The second interrupt ends the wait, and so does a closed terminal, which can send no second. */
const passSignals = async (command: Command, interrupts: Interrupts, reporter: Reporter): Promise<CommandResult> => {
  let witness = command.signalAfterGroup ? startWitness() : null
  const pass = async (signal: NodeJS.Signals): Promise<void> => {
    const asked = witness
    if (asked) witness = startWitness()
    if (await asked?.wasSignalled()) command.signalAfterGroup?.(signal)
    else await command.signal(signal).catch(() => {})
  }
  const interrupt: { first: NodeJS.Signals | null; isAbandoned: boolean } = { first: null, isAbandoned: false }
  const abandon = (): void => {
    interrupt.isAbandoned = true
    command.abandon()
  }
  const terminals = [0, 1, 2].filter((descriptor) => isatty(descriptor))
  let hangUp: NodeJS.Timeout | undefined
  let quiet = (): void => {}
  const stopPassing = interrupts.onOthers((signal) => void pass(signal))
  interrupts.handle((signal, count) => {
    interrupt.first ??= signal
    const passing = pass(signal)
    if (signal === 'SIGHUP' && terminals.length > 0)
      hangUp ??= setInterval(() => terminals.every((one) => isatty(one)) || abandon(), hangUpMs)
    if (count > 1) void Promise.race([passing, sleep(lastSignalMs, undefined, { ref: false })]).then(abandon)
    else
      quiet = inAMoment(() => reporter.info(`sent ${signal} to the command and waiting for it to exit; ${onceMore(signal)} stops waiting`))
  })
  const result = await command.result
  clearInterval(hangUp)
  stopPassing()
  quiet()
  const last = witness
  witness = null
  await last?.wasSignalled()
  if (interrupt.first === null) return result
  return { ...result, endedBy: 'interrupt', ...(interrupt.isAbandoned && { status: signalStatus(interrupt.first), problem: null }) }
}

/** While the command runs, it gets the interrupts. Before and after, they abort the step that is under way. */
export const underInterrupts = (
  interrupts: Interrupts,
  reporter: Reporter,
): Required<Pick<RunOptions, 'signal' | 'supervise' | 'ignoredSignals'>> => {
  const steps = new AbortController()
  const abortSteps = (): void => interrupts.handle((signal) => steps.abort(new Interrupted(signal)))
  abortSteps()
  return {
    signal: steps.signal,
    ignoredSignals: interrupts.ignored,
    supervise: (command) => passSignals(command, interrupts, reporter).finally(abortSteps),
  }
}
