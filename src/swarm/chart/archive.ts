/** Unpacks a chart's archive in memory: a gzipped tar file with one top folder and only regular files. */
import { promisify } from 'node:util'
import { gunzip } from 'node:zlib'
import type { EntryData } from 'tar'
import { errorText } from '../../lib/redact.ts'
import { joinPath } from '../model/repository-path.ts'
import { memoryTree, mostFileBytes, type FileTree } from '../file-tree.ts'
import { ChartError } from './error.ts'

export const mostChartBytes = 64 * 1024 * 1024
export const mostChartFiles = 4096

const invalid = (why: string): ChartError => new ChartError(`its archive ${why}`, 'Package the chart again')

/** The entries other than folders, up to one more than the limit. */
const entriesOf = async (packed: Uint8Array): Promise<{ entry: EntryData; content: Uint8Array }[]> => {
  const bytes = await promisify(gunzip)(packed, { maxOutputLength: mostChartBytes })
  const { Parser } = await import('tar')
  const parser = new Parser({ strict: true })
  parser.push(bytes)
  parser.end()
  const entries = []
  for (let event = parser.next(); event !== undefined && entries.length <= mostChartFiles; event = parser.next())
    if (event.type === 'entry' && event.entry.type !== 'Directory')
      entries.push({ entry: event.entry, content: bytes.subarray(parser.offset, parser.offset + event.entry.size) })
  return entries
}

/** @throws ChartError */
export const unpackChart = async (name: string, packed: Uint8Array): Promise<FileTree> => {
  const entries = await entriesOf(packed).catch((error: NodeJS.ErrnoException) => {
    throw invalid(error.code === 'ERR_BUFFER_TOO_LARGE' ? 'unpacks to more than 64 MiB' : `is not a gzipped tar file (${errorText(error)})`)
  })
  if (entries.length > mostChartFiles) throw invalid(`has more than ${mostChartFiles} files`)
  const files = new Map<string, Uint8Array>()
  let folder: string | undefined
  for (const { entry, content } of entries) {
    const [top, ...rest] = joinPath('', entry.path)?.split('/') ?? []
    // macOS adds such files for extended attributes.
    if ((rest.at(-1) ?? top)?.startsWith('._')) continue
    folder ??= top
    if (top !== folder || rest.length === 0) throw invalid(`has ${entry.path} outside its one top folder`)
    if (entry.type !== 'File' && entry.type !== 'OldFile') throw invalid(`has ${entry.path}, which is not a regular file`)
    if (entry.size > mostFileBytes) throw invalid(`has ${entry.path}, which is larger than 4 MiB`)
    // A copy, so that a rendered config does not keep the whole archive in memory.
    files.set(rest.join('/'), Buffer.from(content))
  }
  return memoryTree(name, files)
}
