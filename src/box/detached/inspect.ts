/** Reads what a client must know before it saves a detached command's files and releases its box. */
import { posix } from 'node:path'
import { someOf } from '../../lib/counted.ts'
import { shellScript } from '../../lib/shell-script.ts'
import type { Connection } from '../connection.ts'
import { runScript } from '../script.ts'
import { changeTimeOf } from '../transfer/stale.ts'
import { placesOf } from './index.ts'

export interface Inspection {
  /** Of the box's detached command. Empty if there is none, or `--replace` has stopped it. */
  commandID: string
  /** Where the command started, relative to the working folder. */
  subfolder: string
  /** A run that synced is using the box, from this computer or another. */
  hasOtherRun: boolean
  /** The processes of its session that still run although the command has ended, such as `train (process 41)`. */
  leftRunning: string[]
  /** When it began, as `fileTimeNow` gives it. Empty if that is unknown. */
  beganAt: string
}

const functions = `${shellScript('./locate.sh', import.meta.url)}
${shellScript('../tree/users.sh', import.meta.url)}`

const script = `${functions}
id='' others=no left=''
[ -e "$_lh_job/superseded" ] || [ ! -s "$_lh_job/about" ] || read -r id _ < "$_lh_job/about" || exit
for other in "$_lh_place"-run.[0-9]*; do ! group_runs "$other" || others=yes; done
[ ! -s "$_lh_job/status" ] || ! job_keeps_running || left=$(session_processes)
printf '%s\\0' "$id" "$others" "$left" "$(${changeTimeOf('"$_lh_job/began"')})" "$(pwd -P)"
[ ! -e "$_lh_job/folder" ] || cat "$_lh_job/folder"`

/** @param recorded the text of the command's file `folder`. It is empty up to version 0.6, which then means the working folder */
export const subfolderOf = (workingFolder: string, recorded: string): string =>
  recorded === '' ? '' : posix.relative(workingFolder, recorded.replace(/\n$/, ''))

const parseProcesses = (lines: string): string[] =>
  Array.from(lines.matchAll(/^(\d+) (.*)$/gm), ([, id, name]) => `${name} (process ${id})`)

/** Like `leftRunning`, for the session of an attached command that has just ended. */
export const findLeftRunning = async (connection: Connection, leader: number, signal: AbortSignal): Promise<string[]> => {
  const listing = `${functions}\nwait_while 10 session_members ${leader} > /dev/null || session_members ${leader} || true`
  return parseProcesses(await runScript({ ...connection.shell(signal), silenceMs: 30_000 }, listing, placesOf(connection)))
}

export const leftRunningWarning = (command: string, processes: readonly string[]): string =>
  `${command} has left ${someOf(processes)} running, so the downloaded files may be incomplete`

export const inspectDetached = async (connection: Connection, signal: AbortSignal): Promise<Inspection> => {
  const answer = await runScript({ ...connection.shell(signal), silenceMs: 30_000 }, script, placesOf(connection))
  const [commandID = '', others, left = '', began = '', workingFolder = '', recorded = ''] = answer.split('\0')
  return {
    commandID,
    subfolder: subfolderOf(workingFolder, recorded),
    hasOtherRun: others !== 'no',
    leftRunning: parseProcesses(left),
    beganAt: began.split('|')[0] ?? '',
  }
}
