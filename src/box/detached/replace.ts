/** Starts a box's next detached command. The start deletes the previous one's output, so unread output is saved first. */
import { writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { messageOf } from '../../client/errors.ts'
import { lookUpCommand } from '../../lib/shell-lookup.ts'
import { backupsIn, keptUntil, newBackupFolder, writeWhole } from '../../store/rescued.ts'
import { runCommand } from '../command.ts'
import type { Connection } from '../connection.ts'
import type { BoxContext } from '../context.ts'
import { BoxError, hasCode } from '../errors.ts'
import { firstLines } from '../script.ts'
import { outputReader, readExisting } from './follow.ts'
import { type Detached, type DetachedCommand, killDetached, readDetached, recordEnd, startDetached, throwIfNoProgram } from './index.ts'
import { isUnread, isUnreadOnOtherBranch, recordingStart } from './record.ts'

interface NextCommand extends DetachedCommand {
  ifRunning: 'fail' | 'replace'
  isNew?: boolean
  /** Advice then names the library's methods. */
  isLibrary?: boolean
}

/** @throws BoxError command_not_found, command_not_executable. Any other problem is left for the start to report. */
const requireProgram = async (connection: Connection, command: DetachedCommand): Promise<void> => {
  const { variables = {}, subfolder = '', signal } = command
  const words = ['/bin/sh', '-c', lookUpCommand, 'leasehold', ...command.words.slice(0, 1)]
  const { status, stderr } = await runCommand(connection, { words, variables, subfolder, input: '', signal })
  signal.throwIfAborted()
  throwIfNoProgram(status, firstLines(stderr) || `exit status ${status}`)
}

const unsavedError = ({ lease }: Connection, { isLibrary }: NextCommand, problem: string): BoxError => {
  const advice = isLibrary ? 'logs(), or pass replace: true' : `"leasehold logs ${lease.slug}", or add --replace`
  return new BoxError('start_failed', `the command was not started, because ${problem}. Read it with ${advice} to discard it`)
}

const saveOutput = async (context: BoxContext, connection: Connection, signal: AbortSignal): Promise<void> => {
  const previous = await readExisting(outputReader(context, connection, { signal, patienceMs: 0 }))
  if (previous === null) return
  const file = join(newBackupFolder(backupsIn(dirname(context.claims.folder))), 'output.txt')
  writeWhole(file, (to) => writeFileSync(to, previous.output))
  const status = previous.ended ? `exited with status ${previous.ended.exitStatus}` : 'left no exit status'
  const name = previous.job ?? previous.program
  context.reporter.notice(`the previous command, ${name}, ${status}. Its unread output is saved ${keptUntil()} in ${file}`)
}

/** @throws BoxError detached_running if the output is another branch's, or start_failed if it cannot be saved */
const protectUnread = async (context: BoxContext, connection: Connection, command: NextCommand, previous: Detached): Promise<void> => {
  const { lease } = connection
  const name = previous.job ?? previous.program
  if (!isUnread(context, lease, previous)) return
  if (await isUnreadOnOtherBranch(context, lease)) {
    const why = `lease ${lease.id} has the unread output of ${name}, which another branch started`
    throw new BoxError('detached_running', `${why}. Read it with "leasehold logs ${lease.slug}", or add --replace`, { why })
  }
  await saveOutput(context, connection, command.signal).catch((error: unknown) => {
    command.signal.throwIfAborted()
    throw unsavedError(connection, command, `the unread output of ${name} could not be saved: ${messageOf(error)}`)
  })
}

/** `--replace` refuses nothing, so a failure is only a warning. */
const saveReplaced = async (context: BoxContext, connection: Connection, { signal }: NextCommand, previous: Detached): Promise<void> => {
  if (previous.isServer || !isUnread(context, connection.lease, previous)) return
  await saveOutput(context, connection, signal).catch((error: unknown) => {
    signal.throwIfAborted()
    context.reporter.warn(`the unread output of ${previous.job ?? previous.program} could not be saved: ${messageOf(error)}`)
  })
}

/** Also records how the previous command ended. @returns `replaces`, for the start */
const settlePrevious = async (context: BoxContext, connection: Connection, command: NextCommand): Promise<string> => {
  const { signal, ifRunning } = command
  const previous = await readDetached(connection, { signal }).catch((error: unknown) => {
    signal.throwIfAborted()
    if (ifRunning === 'fail' && context.claims.resultFacts(connection.lease.id).detached === 'unread')
      throw unsavedError(connection, command, `the previous one's output cannot be read: ${messageOf(error)}`)
    // The start reports a box that cannot be read.
    return undefined
  })
  const ended = previous?.isRunning === false ? previous : null
  if (ifRunning === 'fail' && ended) await protectUnread(context, connection, command, ended)
  if (ifRunning === 'replace' && previous) await saveReplaced(context, connection, command, previous)
  await recordEnd(context, connection, ended, signal)
  if (ifRunning === 'replace' || previous === undefined) return 'any'
  return ended?.id ?? 'none'
}

const mostTries = 5

export const replaceDetached = async (context: BoxContext, connection: Connection, command: NextCommand): Promise<void> => {
  const { signal, ifRunning, isNew } = command
  const start = (replaces: string): Promise<void> =>
    recordingStart(context, connection.lease, command.purpose?.role ?? 'job', (id) =>
      startDetached(connection, { ...command, replaces }, id),
    )
  if (isNew) return start('any')
  // A mistyped program must not stop the running command.
  if (ifRunning === 'replace') await requireProgram(connection, command)
  for (let tries = 1; ; tries += 1) {
    if (ifRunning === 'replace' && (await killDetached(connection, 'replace', signal)))
      context.reporter.info('stopped the previous detached command')
    const replaces = await settlePrevious(context, connection, command)
    try {
      return await start(replaces)
    } catch (error) {
      // Another client has started a command meanwhile, or the previous one has ended since it was read.
      if (!hasCode(error, 'detached_running') || tries === mostTries) throw error
      if (ifRunning === 'fail' && (await readDetached(connection, { signal }).catch(() => null))?.isRunning !== false) throw error
    }
  }
}
