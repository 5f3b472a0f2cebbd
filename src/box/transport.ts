/** How one kind of box is entered: the exports of its provider's `enter.ts`. */
import type { ChildProcess } from 'node:child_process'
import type { Commands, Dialer, Evidence, LoginProblem, Open, TransportOptions } from '../lib/remote/transport.ts'
import type { Access } from '../model/wire/index.ts'
import { providerRegistry } from '../providers/registry.ts'
import { BoxError } from './errors.ts'

export interface EnterOptions extends TransportOptions {
  /** The caller's folder. Only a process box runs the command there. */
  cwd?: string
  /** A process box gives the command a process group of its own. */
  detached?: boolean
}

export interface LocalCommand {
  child: ChildProcess
  evidence?: () => Promise<Evidence>
}

/** It has either `connect` and `commands`, which work inside this process, or `spawnInBox` and `signalInBox`. */
export interface Transport {
  /** Opens the connection that later calls share. Null means that it worked, and `reused` that an earlier one is open but untested. */
  login?: (access: Access, options: EnterOptions, signal: AbortSignal) => Promise<LoginProblem | 'reused' | null>
  connect?: (access: Access, options: EnterOptions) => Promise<Open>
  commands?: (access: Access, options: EnterOptions) => Commands
  /** Without one, a script in the box carries each forwarded connection. */
  dialer?: (access: Access, options: EnterOptions, signal: AbortSignal) => Promise<Dialer | null>
  spawnInBox?: (access: Access, command: string[], options: EnterOptions) => ChildProcess
  /** `spawnInBox` for the user's command, if the child does not report its evidence in a message. */
  spawnWatched?: (access: Access, command: string[], options: EnterOptions) => LocalCommand
  /** `sentTo` is `group` if the caller's whole process group has received the signal. */
  signalInBox?: (access: Access, child: ChildProcess, signal: NodeJS.Signals, sentTo: 'run' | 'group') => boolean
}

export const loadTransport = async (access: Access): Promise<Transport> => {
  if (access.kind === 'ssh') return import('../providers/ssh/enter.ts')
  if (access.kind === 'docker') return import('../providers/docker/enter.ts')
  if (access.kind !== 'exec') return import('../providers/process/enter.ts')
  const transport = await providerRegistry.find(({ name }) => name === access.provider)?.door?.()
  if (transport) return transport
  throw new BoxError('login_failed', `this version cannot run commands on provider ${access.provider}; upgrade Leasehold`)
}

/** A process box has this machine's files and network. */
export const isProcessBox = (access: Access): access is Access & { kind: 'namespace' | 'session' } =>
  access.kind === 'namespace' || access.kind === 'session'
