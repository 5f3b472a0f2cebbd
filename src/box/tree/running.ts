/** Which other commands use a box's tree, for the warnings of `--sync-back` and the record of unsaved results. */
import { statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { makeFolder } from '../../lib/make-folder.ts'
import { shellScript } from '../../lib/shell-script.ts'
import { hasLiveRun, lockRun } from '../../store/run-locks.ts'
import type { Connection } from '../connection.ts'
import type { BoxContext } from '../context.ts'
import { placesOf } from '../detached/index.ts'
import { runScript } from '../script.ts'

/** Has a lock for each attached command without `--sync-back`, so its time changes whenever one starts or ends. */
export const commandsIn = ({ claims }: BoxContext, leaseID: string): string => join(claims.privateFiles(leaseID).folder, 'commands')

const commandsFolder = (context: BoxContext, leaseID: string): string => {
  const folder = commandsIn(context, leaseID)
  makeFolder(folder, 0o700)
  return folder
}

/** A starting `--sync-back` may take the new file for that of a dead run, so this retries. */
const lockClient = async (folder: string, leaseID: string, client: string, tries = 10): Promise<() => void> => {
  try {
    return await lockRun(folder, leaseID, 'run', client)
  } catch (error) {
    if (tries === 1) throw error
    await sleep(10)
    return lockClient(folder, leaseID, client, tries - 1)
  }
}

/**
 * Records that a command without `--sync-back` is running, until the result is called.
 * @param client from a run that synced, which would look abandoned without its lock. For other commands, errors are ignored
 */
export const notePlainCommand = async (context: BoxContext, leaseID: string, client?: string): Promise<(() => void) | undefined> => {
  if (client !== undefined) return lockClient(commandsFolder(context, leaseID), leaseID, client)
  try {
    return context.claims.read(leaseID).kind === 'claim' ? await lockRun(commandsFolder(context, leaseID), leaseID) : undefined
  } catch {
    return undefined
  }
}

/** @returns a function that says whether such a command of this computer has run since */
export const watchPlainCommands = async (context: BoxContext, leaseID: string): Promise<() => boolean> => {
  const folder = commandsFolder(context, leaseID)
  const changedAt = (): number | undefined => statSync(folder, { throwIfNoEntry: false })?.mtimeMs
  const wasRunning = await hasLiveRun(folder, leaseID)
  const before = changedAt()
  return () => wasRunning || changedAt() !== before
}

const orphanScript = `${shellScript('../detached/locate.sh', import.meta.url)}
${shellScript('./users.sh', import.meta.url)}
for other in "$_lh_place"-run.[0-9]*; do
  if group_runs "$other" && ! kill -0 "\${other##*.}" 2> /dev/null; then echo running; fi
done`

/** Whether the command of a run that synced has outlived its client. */
export const hasOrphanedCommand = async (connection: Connection): Promise<boolean> =>
  (await runScript(connection.shell(AbortSignal.timeout(30_000)), orphanScript, placesOf(connection))) !== ''
