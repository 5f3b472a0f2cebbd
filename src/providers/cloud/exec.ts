/**
 * Commands in a box that is entered through its provider's API instead of SSH. The provider supplies two files:
 * `enter.ts` exports the result of `execDoor`, and `enter-main.ts` beside it calls `runExecDoor`.
 */
import type { ChildProcess } from 'node:child_process'
import { runMarked, type Channel, type Open } from '../../lib/remote/marked.ts'
import { rawTerminal, runDoor, type Relay } from '../../lib/remote/relay.ts'
import { holderVariables, signalDoor, spawnDoor, type DoorOptions, type LoginProblem } from '../../lib/remote/spawn.ts'
import type { Access } from '../../model/wire/index.ts'

export type ExecAccess = Access & { kind: 'exec' }

export interface ExecChannel extends Channel {
  resize?(columns: number, rows: number): void
}

/** Starts a command as the leader of a new process group. Ending `stdin` must end the command's input. Errors must hold no secret. */
export type Exec = (words: string[], tty: boolean) => Promise<ExecChannel>

/** It must verify that the box is still the one that `access` names. */
type Connect = (access: ExecAccess, options: Pick<DoorOptions, 'env' | 'privateFolder'>) => Promise<Exec>

export interface ExecDoor {
  login?: (access: Access, options: DoorOptions, signal: AbortSignal) => Promise<LoginProblem | null>
  connect?: (access: Access, options: DoorOptions) => Promise<Open>
  spawnInBox: (access: Access, command: string[], options: DoorOptions) => ChildProcess
  signalInBox: typeof signalDoor
}

/** Keeps the access, which may hold a token, out of the process list. */
const accessName = '_lh_access'

/**
 * @param beside the `import.meta.url` of the provider's `enter.ts`
 * @param connect as for `runExecDoor`. With it, transfers run in the CLI's own process.
 */
export const execDoor = (beside: string, connect?: Connect): ExecDoor => ({
  ...(connect && {
    connect: async (access, options) => {
      const exec = await connect(access as ExecAccess, options)
      return (words) => exec(words, false)
    },
  }),
  signalInBox: signalDoor,
  spawnInBox: (access, command, options) =>
    spawnDoor(beside, { privateFolder: options.privateFolder }, command, {
      ...options,
      env: { ...(options.env ?? process.env), [accessName]: JSON.stringify(access) },
      variables: holderVariables(options),
    }),
})

export const runExecDoor = (connect: Connect): Promise<never> =>
  runDoor(async (relay: Relay<Pick<DoorOptions, 'privateFolder'>>) => {
    const access = JSON.parse(process.env[accessName] ?? '') as ExecAccess
    delete process.env[accessName]
    const { provider, folder } = access
    const exec = await connect(access, relay.target)
    // The first resize may arrive after the command has started.
    const prologue = relay.tty ? `stty rows ${process.stdout.rows} cols ${process.stdout.columns} 2> /dev/null\n` : ''
    const open = async (words: string[], tty: boolean): Promise<Channel> => {
      const channel = await exec(words, tty)
      if (!tty) return channel
      const resize = (): void => channel.resize?.(process.stdout.columns, process.stdout.rows)
      rawTerminal()
      process.stdout.on('resize', resize)
      resize()
      return channel
    }
    try {
      return await runMarked(relay, { name: `connection to ${provider}`, where: `through ${provider}`, folder, prologue, open })
    } finally {
      if (relay.tty) process.stdin.setRawMode(false)
    }
  })
