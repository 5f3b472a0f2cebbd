/**
 * Commands in a box that is entered through its provider's API instead of SSH. The provider supplies two files:
 * `enter.ts` exports the result of `execDoor`, and `enter-main.ts` beside it calls `runExecDoor`.
 */
import type { ChildProcess } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { text } from 'node:stream/consumers'
import { runMarked, type Channel } from '../../lib/door/marked.ts'
import { variablesName } from '../../lib/door/marks.ts'
import { rawTerminal, runDoor, type Relay } from '../../lib/door/relay.ts'
import { holderVariables, signalDoor, spawnDoor, type DoorOptions } from '../../lib/door/spawn.ts'
import { exportLines } from '../../lib/shell-variables.ts'
import type { Access } from '../../model/wire/index.ts'

export type ExecAccess = Access & { kind: 'exec' }

export interface ExecChannel extends Channel {
  resize?(columns: number, rows: number): void
}

/** Starts a command as the leader of a new process group. Ending `stdin` must end the command's input. Errors must hold no secret. */
export type Exec = (words: string[], tty: boolean) => Promise<ExecChannel>

export interface ExecDoor {
  spawnInBox: (access: Access, command: string[], options: DoorOptions) => ChildProcess
  signalInBox: typeof signalDoor
}

/** Keeps the access, which may hold a token, out of the process list. */
const accessName = '_lh_access'

/** @param beside the `import.meta.url` of the provider's `enter.ts` */
export const execDoor = (beside: string): ExecDoor => ({
  signalInBox: signalDoor,
  spawnInBox: (access, command, options) =>
    spawnDoor(beside, {}, command, {
      ...options,
      env: { ...(options.env ?? process.env), [accessName]: JSON.stringify(access) },
      variables: holderVariables(options),
    }),
})

/** @returns the command's stdout. @throws with its stderr unless it exits with 0 */
const runQuietly = async (exec: Exec, words: string[], input = ''): Promise<string> => {
  const { stdin, stdout, stderr, closed } = await exec(words, false)
  stdin?.on('error', () => {}).end(input)
  const [output, errors, status] = await Promise.all([text(stdout), stderr ? text(stderr) : '', closed])
  if (status !== 0) throw new Error(`cannot enter the box: ${errors.trim() || 'the connection was lost'}`)
  return output
}

const storeScript = `umask 077
for folder in /dev/shm /tmp; do
  [ -w "$folder" ] && cat > "$folder/$1" && printf %s "$folder" && exit
done
echo 'neither /dev/shm nor /tmp is writable' >&2
exit 1`

/** A service may log a command's arguments, so variables go through a file that the wrapper reads and deletes. @returns that prologue */
const sendVariables = async (exec: Exec, variables: Record<string, string>): Promise<string> => {
  const name = `.leasehold-${randomBytes(12).toString('hex')}`
  const folder = await runQuietly(exec, ['/bin/sh', '-c', storeScript, 'leasehold', name], `:\n${exportLines(variables)}`)
  const file = `${folder.endsWith('/tmp') ? '/tmp' : '/dev/shm'}/${name}`
  return `${variablesName}=$(cat ${file}); rm -f ${file}\n`
}

/** @param connect must verify that the box is still the one that `access` names */
export const runExecDoor = (connect: (access: ExecAccess) => Promise<Exec>): Promise<never> =>
  runDoor(async (relay: Relay<unknown>) => {
    const access = JSON.parse(process.env[accessName] ?? '') as ExecAccess
    delete process.env[accessName]
    const { provider, folder } = access
    const exec = await connect(access)
    // The first resize may arrive after the command has started.
    const size = relay.tty ? `stty rows ${process.stdout.rows} cols ${process.stdout.columns} 2> /dev/null\n` : ''
    const prologue = size + (await sendVariables(exec, relay.variables))
    const open = async (words: string[]): Promise<Channel> => {
      const channel = await exec(words, relay.tty)
      if (!relay.tty) return channel
      const resize = (): void => channel.resize?.(process.stdout.columns, process.stdout.rows)
      rawTerminal()
      process.stdout.on('resize', resize)
      resize()
      return channel
    }
    const run = (words: string[]): Promise<string> => runQuietly(exec, words)
    try {
      return await runMarked(relay, { name: `connection to ${provider}`, where: `through ${provider}`, folder, prologue, open, run })
    } finally {
      if (relay.tty) process.stdin.setRawMode(false)
    }
  })
