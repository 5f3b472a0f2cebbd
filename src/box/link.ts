/** One login to a box, with the same operations for every transport. */
import { existsSync } from 'node:fs'
import { posix, resolve } from 'node:path'
import { messageOf } from '../client/errors.ts'
import { shellWords } from '../lib/remote/marks.ts'
import {
  type CommandSpec,
  type Commands,
  type Dialer,
  ignoreSignals,
  type LoginProblem,
  type Open,
  type StartedCommand,
} from '../lib/remote/transport.ts'
import { lookUpCommand } from '../lib/shell-lookup.ts'
import type { Access } from '../model/wire/index.ts'
import { channelOf, followChild, signalSession } from './local-command.ts'
import type { Shell } from './script.ts'
import { type EnterOptions, isProcessBox, type LocalCommand, type Transport } from './transport.ts'
import { historyFile } from './tree/box-list.ts'

export interface StartOptions extends Omit<CommandSpec, 'folder'> {
  /** Below the working folder, or absolute. */
  subfolder: string
  /** In a process box, the command otherwise stays in the caller's process group, under its terminal's job control. */
  ownGroup: boolean
}

export interface Started extends StartedCommand {
  /** Set if the command is in the caller's process group. Passes on a signal that this whole group has received. */
  signalAfterGroup?: (signal: NodeJS.Signals) => void
}

export interface Link {
  access: Access
  needsLogin: boolean
  /** It is left from an earlier command, and has not answered yet. */
  isUntested: boolean
  /** Null if it worked. */
  logIn(signal: AbortSignal): Promise<LoginProblem | null>
  open: Open
  shell: (signal: AbortSignal, subfolder?: string) => Shell
  start(options: StartOptions): Started
  prepareCommand(need?: 'certain'): void
  dialer(signal: AbortSignal): Promise<Dialer | null>
  close(): void
}

export const createLink = (transport: Transport, access: Access, options: EnterOptions, failure: (why: string) => Error): Link => {
  let connected: Promise<Open> | undefined
  let commands: Commands | undefined
  const folderOf = (subfolder: string): string =>
    posix.isAbsolute(subfolder) ? subfolder : posix.join('folder' in access ? access.folder : '', subfolder)
  const isLocal = access.kind === 'docker' ? access.host.startsWith('unix:') : isProcessBox(access)

  const entering = <T>(work: () => T): T => {
    try {
      return work()
    } catch (error) {
      throw failure(messageOf(error))
    }
  }
  const spawn = (words: string[], more: EnterOptions, subfolder: string, purpose: 'command' | 'script'): LocalCommand =>
    entering(() => {
      const place = access.kind === 'exec' ? { ...access, folder: folderOf(subfolder) } : access
      if (!transport.spawnInBox) throw new Error('its provider cannot start commands')
      const cwd = isProcessBox(access) && { cwd: resolve(options.cwd ?? '', subfolder) }
      if (cwd && !existsSync(cwd.cwd)) throw new Error(`the working folder ${cwd.cwd} no longer exists`)
      const all = { ...options, ...cwd, ...more }
      if (purpose === 'command' && transport.spawnWatched) return transport.spawnWatched(place, words, all)
      return { child: transport.spawnInBox(place, words, all) }
    })
  const remoteCommands = (): Commands | undefined => {
    commands ??= entering(() => transport.commands?.(access, { ...options, endFile: folderOf(historyFile) }))
    return commands
  }
  const open = async (words: string[], subfolder = ''): ReturnType<Open> => {
    if (!transport.connect) return channelOf(spawn(words, { stdio: 'pipe' }, subfolder, 'script').child)
    connected ??= transport.connect(access, options).catch((error: unknown) => {
      connected = undefined
      throw error
    })
    return (await connected)(words)
  }

  const startLocally = ({ words, variables, stdio, subfolder, ownGroup, ignoredSignals = [] }: StartOptions): Started => {
    const detached = ownGroup && isProcessBox(access)
    const more = { ...(Object.keys(variables).length > 0 && { variables }), ...(detached && { detached }) }
    const line = ignoredSignals.length === 0 ? words : shellWords(`${ignoreSignals(ignoredSignals)}\n${lookUpCommand}exec "$@"`, ...words)
    const local = spawn(line, { stdio: stdio === 'inherit' ? 'inherit' : 'pipe', ...more }, subfolder, 'command')
    const { child } = local
    const send = (signal: NodeJS.Signals | 0, sentTo: 'run' | 'group'): boolean => {
      if (detached) return signalSession(child, signal)
      if (signal === 0) return child.exitCode === null && child.signalCode === null
      return transport.signalInBox?.(access, child, signal, sentTo) ?? false
    }
    const sharesGroup = access.kind === 'namespace' && !detached
    return {
      ...followChild(local, stdio),
      signal: (signal) => Promise.resolve(send(signal, 'run')),
      leader: Promise.resolve(isProcessBox(access) ? (child.pid ?? null) : null),
      ...(sharesGroup && { signalAfterGroup: (signal) => void send(signal, 'group') }),
    }
  }

  const link: Link = {
    access,
    needsLogin: transport.login !== undefined,
    isUntested: false,
    async logIn(signal) {
      try {
        const result = (await transport.login?.(access, options, signal)) ?? null
        link.isUntested = result === 'reused'
        return result === 'reused' ? null : result
      } catch (error) {
        return { why: messageOf(error), retry: false }
      }
    },
    open,
    shell: (signal, subfolder = '') => ({
      open: (words) => open(words, subfolder),
      folder: transport.connect ? folderOf(subfolder) : null,
      isLocal,
      mode: transport.connect && access.kind !== 'ssh' ? 'hold' : 'direct',
      signal,
    }),
    start: (start) => remoteCommands()?.start({ ...start, folder: folderOf(start.subfolder) }) ?? startLocally(start),
    prepareCommand(need) {
      try {
        remoteCommands()?.prepare?.(need)
      } catch {
        // The start of the command reports this.
      }
    },
    dialer: async (signal) => (await transport.dialer?.(access, options, signal)) ?? null,
    close: () => commands?.close?.(),
  }
  return link
}
