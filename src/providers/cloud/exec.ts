/**
 * Commands in a box that is entered through its provider's API instead of SSH. The provider's `enter.ts` exports the result of `execDoor`.
 * If it passes no `connect`, a file `enter-main.ts` beside it must call `runExecDoor`.
 */
import type { ChildProcess } from 'node:child_process'
import { runHelper, signalHelper, spawnHelper } from '../../lib/remote/helper-process.ts'
import { markedCommands } from '../../lib/remote/marked.ts'
import { useTerminal } from '../../lib/remote/relay.ts'
import {
  type Channel,
  type Commands,
  holderVariables,
  type LoginProblem,
  type Open,
  type TransportOptions,
} from '../../lib/remote/transport.ts'
import type { Access } from '../../model/wire/index.ts'

export type ExecAccess = Access & { kind: 'exec' }

export interface ExecChannel extends Channel {
  resize?(columns: number, rows: number): void
}

/** Starts a command as the leader of a new process group. Ending `stdin` must end the command's input. Errors must hold no secret. */
export type Exec = (words: string[], tty: boolean) => Promise<ExecChannel>

/** It must verify that the box is still the one that `access` names. */
type Connect = (access: ExecAccess, options: Pick<TransportOptions, 'env' | 'privateFolder'>) => Promise<Exec>

/** Why a command got SIGKILL; null if that is unknown. */
type ExplainKill = (exec: Exec) => Promise<string | null>

export interface ExecDoor {
  login?: (access: Access, options: TransportOptions, signal: AbortSignal) => Promise<LoginProblem | null>
  connect?: (access: Access, options: TransportOptions) => Promise<Open>
  commands?: (access: Access, options: TransportOptions) => Commands
  spawnInBox: (access: Access, command: string[], options: TransportOptions) => ChildProcess
  signalInBox: typeof signalHelper
}

/** Keeps the access, which may hold a token, out of the process list. */
const accessName = '_lh_access'

const execCommands = (connect: Connect, access: ExecAccess, options: TransportOptions, explain?: ExplainKill): Commands => {
  let connected: Exec | undefined
  const open = async (words: string[], tty: boolean): Promise<Channel> => {
    connected ??= await connect(access, options)
    const channel = await connected(words, tty)
    if (tty) useTerminal(channel)
    return channel
  }
  const explainKill = async (): Promise<string | null> => (connected && explain ? explain(connected).catch(() => null) : null)
  return markedCommands(
    { name: `connection to ${access.provider}`, where: `through ${access.provider}`, mode: 'hold', open, explainKill },
    options,
  )
}

/**
 * @param beside the `import.meta.url` of the provider's `enter.ts`
 * @param connect as for `runExecDoor`. With it, commands and transfers run in the caller's own process.
 */
export const execDoor = (beside: string, connect?: Connect, explainKill?: ExplainKill): ExecDoor => ({
  ...(connect && {
    connect: async (access, options) => {
      const exec = await connect(access as ExecAccess, options)
      return (words) => exec(words, false)
    },
    commands: (access, options) => execCommands(connect, access as ExecAccess, options, explainKill),
  }),
  signalInBox: signalHelper,
  spawnInBox: (access, command, options) =>
    spawnHelper(beside, command, {
      ...options,
      env: { ...(options.env ?? process.env), [accessName]: JSON.stringify(access) },
      variables: holderVariables(options),
    }),
})

export const runExecDoor = (connect: Connect): Promise<never> =>
  runHelper((spec, options) => {
    const access = JSON.parse(process.env[accessName] ?? '') as ExecAccess
    delete process.env[accessName]
    return execCommands(connect, access, options).start({ ...spec, folder: access.folder })
  })
