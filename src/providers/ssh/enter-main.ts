/** The door program of an SSH box; see `enter.ts`. It connects once, so a command that may have started is never repeated. */
import { type ChildProcess, spawn, type StdioOptions } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { type Output, type Relay, runDoor } from '../../lib/door/relay.ts'
import { passedSignals } from '../../lib/door/spawn.ts'
import { exportLines, quote } from '../../lib/shell-variables.ts'
import { sshCall, type SshTarget, variablesName } from './client.ts'
import { markReader, wrapperScript } from './marks.ts'

/** ssh leaves ignored signals ignored, so one that is sent to this process group does not drop the connection. */
const shielded = `trap '' ${passedSignals.map((signal) => signal.slice(3)).join(' ')}; exec ssh "$@"`

const ssh = (target: SshTarget, words: string[], stdio: StdioOptions, tty = false, env = process.env): ChildProcess => {
  const { args, cwd } = sshCall(target, `exec ${words.map(quote).join(' ')}`, tty)
  return spawn('/bin/sh', ['-c', shielded, 'ssh', ...args], { cwd, env, stdio })
}

/** How long output that looks like the start of a mark is held back. */
const holdMs = 2000

const enter = async ({ target, command, variables, tty, passSignals, write, onLost }: Relay<SshTarget>): Promise<number> => {
  const tag = randomBytes(12).toString('hex')
  const env = { ...process.env, [variablesName]: `:\n${exportLines(variables)}` }
  const words = ['/bin/sh', '-c', wrapperScript, 'leasehold', tag, target.folder, ...command]
  const child = ssh(target, words, [tty ? 'inherit' : 'pipe', 'pipe', 'pipe'], tty, env)
  process.on('exit', () => child.kill('SIGKILL'))
  if (child.stdin) process.stdin.on('error', () => child.stdin?.end()).pipe(child.stdin.on('error', () => {}))
  const state: { started: boolean; status: number | null } = { started: false, status: null }
  const open = new Set<Output>(['stdout', 'stderr'])
  const finished = (output: Output): void => {
    open.delete(output)
    if (open.size === 0 && state.status !== null && !tty) child.kill('SIGKILL')
  }
  const onMark = (output: Output, value: number): void => {
    if (output === 'stderr' || state.started) {
      state.status = value
      return finished(output)
    }
    state.started = true
    passSignals((signal) => once(ssh(target, ['/bin/sh', '-c', `kill -${signal.slice(3)} -${value}`], 'ignore'), 'exit'))
  }
  for (const output of open) {
    const from = child[output]
    if (!from) continue
    // Output before the first mark comes from the login shell's startup files.
    const onData = (data: Buffer): void => (output === 'stderr' || state.started ? write(output, data, from) : undefined)
    const read = markReader(tag, onData, (value) => onMark(output, value))
    const timer = setTimeout(() => from.isPaused() || read(null), holdMs)
    from.on('data', (chunk: Buffer) => (read(chunk), timer.refresh())).on('end', () => read(null))
  }
  // ssh then closes the command's stdout on the machine.
  onLost((output, readerLeft) => {
    if (output !== 'stdout' || !readerLeft) return
    child.stdout?.destroy()
    finished(output)
  })
  const [code] = (await once(child, 'close')) as [number | null]
  if (state.status !== null) return state.status
  // ssh drops the marks once the reader of stdout has left.
  if (state.started && code !== null && code !== 255) return code
  throw new Error(
    state.started
      ? `lost the SSH session with ${target.host} before the command reported its exit status; it may still be running, and was not retried`
      : `could not start the command over SSH on ${target.host}`,
  )
}

await runDoor(enter)
