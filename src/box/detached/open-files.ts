/** Which files the box's processes have open for writing. A sync and `logs --download` both ask `open-files.sh`. */
import { posix } from 'node:path'
import { someOf } from '../../lib/counted.ts'
import { shellScript } from '../../lib/shell-script.ts'
import type { Connection } from '../connection.ts'
import { runScript } from '../script.ts'
import { isAmongDownloads, isWithin } from '../transfer/paths.ts'

export interface OpenFile {
  path: string
  /** Such as `train (process 41)`. */
  writer: string
}

/** @param fields the output of `open_files`, split at its separators. The paths are absolute */
export const parseOpenFiles = (fields: readonly string[]): OpenFile[] => {
  const files: OpenFile[] = []
  for (let at = 0; at + 1 < fields.length; at += 2) files.push({ path: fields[at] ?? '', writer: fields[at + 1] ?? '' })
  return files.filter(({ path }) => !path.endsWith(' (deleted)'))
}

/** Arguments: the kind of access, and the paths. A download follows a requested link, so each path's target is printed too. */
const script = `${shellScript('./processes.sh', import.meta.url)}
${shellScript('./open-files.sh', import.meta.url)}
access=$1
shift
pwd -P && printf '\\0' || exit
for path; do readlink -f "./$path" 2> /dev/null || echo; printf '\\0'; done
open_files "$access"`

/** The open files that a download of `paths` would bring, relative to `subfolder`. A box without /proc shows none. */
export const findOpenDownloads = async (
  connection: Connection,
  { subfolder, paths }: { subfolder: string; paths: readonly string[] },
  signal: AbortSignal,
): Promise<OpenFile[]> => {
  const shell = { ...connection.shell(signal, subfolder), silenceMs: 30_000 }
  const [folder = '', ...fields] = (await runScript(shell, script, [connection.access.kind, ...paths])).split('\n\0')
  const targets = fields.splice(0, paths.length).filter(Boolean)
  const isDownloaded = ({ path }: OpenFile): boolean =>
    targets.some((target) => isWithin(path, target)) || (isWithin(path, folder) && isAmongDownloads(paths, posix.relative(folder, path)))
  return parseOpenFiles(fields)
    .filter(isDownloaded)
    .map(({ path, writer }) => ({ path: posix.relative(folder, path), writer }))
}

export const openFilesText = (files: readonly OpenFile[]): string => {
  const namesOf = (key: keyof OpenFile): string => someOf([...new Set(files.map((file) => file[key]))])
  return `${namesOf('writer')} still had ${namesOf('path')} open for writing`
}
