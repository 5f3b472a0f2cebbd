/** What runs beside an attached command: its forwarded ports and its watch. Their code loads only if a run asks for them. */
import { setTimeout as sleep } from 'node:timers/promises'
import { type Command, type CommandResult, graceMs } from '../../box/command.ts'
import { failedStatus } from '../../lib/remote/transport.ts'
import type { LeaseHandle } from '../handle.ts'
import type { BoxUse } from '../use.ts'
import type { RunOptions } from './options.ts'
import type { Prepared } from './prepare.ts'

export interface Attachments {
  /** Follows the command until it has ended. If the watch fails first, this ends the command, and the run exits with 125. */
  follow(command: Command, ending: Promise<CommandResult>): Promise<CommandResult>
  close(): void
}

/** As Ctrl-C would, and then as a timeout would. */
const interrupt = async (command: Command, ended: AbortSignal): Promise<void> => {
  for (const name of ['SIGINT', 'SIGKILL'] as const) {
    await command.signal(name).catch(() => {})
    await sleep(graceMs, undefined, { signal: ended })
  }
  command.abandon()
}

/** Opens the ports, so that a busy one fails the run before its command starts. Releases the tree if it throws. */
export const attach = async (handle: LeaseHandle, use: BoxUse, { tree }: Prepared, options: RunOptions): Promise<Attachments> => {
  const { ports, watch } = options
  const closing = new AbortController()
  const signal = AbortSignal.any([closing.signal, use.ended])
  const opening =
    ports && import('../../box/ports/index.ts').then((it) => it.forwardPorts(handle.holder, use.connection, ports.named, signal))
  const forwarding = await opening?.catch((error: unknown) => {
    closing.abort()
    tree?.abandon()
    throw error
  })
  const watchUntilFailure = async (command: Command): Promise<string | null> => {
    if (!watch || !tree?.watchable) return null
    const { watchRun } = await import('./watch.ts')
    const why = await watchRun(handle, use, tree.watchable, { ...options, watch, signal })
    if (why !== null) await interrupt(command, closing.signal).catch(() => {})
    return why
  }
  return {
    close: () => closing.abort(),
    async follow(command, ending) {
      if (ports?.detects) void Promise.resolve(command.leader ?? null).then((leader) => forwarding?.follow(leader))
      const watching = watchUntilFailure(command)
      const end = await ending
      closing.abort()
      const why = await watching
      if (why === null || end.failure) return end
      return { ...end, status: failedStatus, problem: `the command was stopped, because ${why}`, endedBy: 'interrupt' }
    },
  }
}
