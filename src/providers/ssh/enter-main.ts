/** The door program of an SSH box; see `enter.ts`. */
import { spawn, type ChildProcess, type StdioOptions } from 'node:child_process'
import { once } from 'node:events'
import type { Readable } from 'node:stream'
import { runMarked, type Channel } from '../../lib/door/marked.ts'
import { variablesName } from '../../lib/door/marks.ts'
import { runDoor, type Relay } from '../../lib/door/relay.ts'
import { shieldedSsh } from '../../lib/door/spawn.ts'
import { exportLines, quote } from '../../lib/shell-variables.ts'
import { sshCall, type SshTarget } from './client.ts'

const ssh = (target: SshTarget, words: string[], stdio: StdioOptions, tty = false, env = process.env): ChildProcess => {
  const { args, cwd } = sshCall(target, `exec ${words.map(quote).join(' ')}`, tty)
  return spawn('/bin/sh', ['-c', shieldedSsh, 'ssh', ...args], { cwd, env, stdio })
}

const channelOf = (child: ChildProcess): Channel => ({
  stdin: child.stdin,
  stdout: child.stdout as Readable,
  stderr: child.stderr,
  closed: once(child, 'close').then(([code]) => (code === 255 ? null : (code as number | null))),
  close: () => void child.kill('SIGKILL'),
})

await runDoor((relay: Relay<SshTarget>) => {
  const { target, variables, tty } = relay
  const env = { ...process.env, [variablesName]: `:\n${exportLines(variables)}` }
  return runMarked(relay, {
    name: `SSH session with ${target.host}`,
    where: `over SSH on ${target.host}`,
    folder: target.folder,
    open: async (words) => channelOf(ssh(target, words, [tty ? 'inherit' : 'pipe', 'pipe', 'pipe'], tty, env)),
    run: (words) => once(ssh(target, words, 'ignore'), 'exit'),
  })
})
