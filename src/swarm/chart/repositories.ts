/** Fetches charts from their repositories. The first download of a version fixes its digest, so a publisher cannot change what git pins. */
import { hash } from 'node:crypto'
import { plainVersion } from '../model/chart/reference.ts'
import type { RepositoryChart } from '../../model/swarm/stored.ts'
import { valueAt, type Json } from '../../lib/yaml/document.ts'
import { faultLine } from '../../lib/yaml/fault.ts'
import type { FileTree } from '../file-tree.ts'
import { loadYaml } from '../../lib/yaml/parse.ts'
import { unpackChart } from './archive.ts'
import { createCache } from './cache.ts'
import { download, type DownloadOptions } from './download.ts'
import { ChartError } from './error.ts'

/** @throws ChartError */
export type FetchChart = (chart: RepositoryChart) => Promise<{ tree: FileTree; hasDigest: boolean }>

export interface ChartRepositoriesOptions extends DownloadOptions {
  /** Records the digest unless the version has one. @returns the recorded digest */
  pin(chart: RepositoryChart, digest: string): Promise<string>
}

/** Starts one rendering, in which each index is downloaded once. */
export type ChartRepositories = (signal: AbortSignal) => FetchChart

const mostIndexMebibytes = 4
const mostArchiveMebibytes = 20

const entryIn = (index: Json, { repository, name, version }: RepositoryChart): { url: URL; digest: string } => {
  const textAt = (value: Json, ...path: (string | number)[]): string => {
    const found = valueAt(value, path)
    return typeof found === 'string' ? found : ''
  }
  const entries = valueAt(index, ['entries', name])
  if (!Array.isArray(entries)) throw new ChartError(`${repository} has no chart of this name`, 'Correct the name or the repository')
  const entry = entries.find((one) => plainVersion(textAt(one, 'version')) === version)
  if (entry === undefined) {
    const some = entries.slice(0, 5).map((one) => textAt(one, 'version'))
    throw new ChartError(`${repository} does not have this version`, `Use an exact version from its index (${some.join(', ')})`)
  }
  const url = textAt(entry, 'urls', 0) === '' ? null : URL.parse(textAt(entry, 'urls', 0), `${repository}/`)
  if (url === null) throw new ChartError(`the index of ${repository} has no valid URL for it`, 'Ask its publisher to correct the index')
  return {
    url,
    digest: textAt(entry, 'digest')
      .toLowerCase()
      .replace(/^sha256:/, ''),
  }
}

export const createChartRepositories = (options: ChartRepositoriesOptions): ChartRepositories => {
  const archives = createCache<Buffer>(64 * 1024 * 1024)
  /** The index entries of the versions whose digest was verified. */
  const verified = new Map<string, { digest: string; hasDigest: boolean }>()

  const readIndex = async (repository: string, signal: AbortSignal): Promise<Json> => {
    const url = new URL(`${repository}/index.yaml`)
    const bytes = await download(url, mostIndexMebibytes, options, signal)
    // A damaged character in one chart's description must not block the whole repository.
    const parsed = await loadYaml(url.href, bytes.toString().replaceAll('\uFFFD', '_'), 'settings')
    if (parsed.ok) return parsed.document.value
    throw new ChartError(parsed.faults.slice(0, 1).map(faultLine).join(), "Check the repository's URL")
  }

  return (signal) => {
    const indexes = new Map<string, Promise<Json>>()
    return async (chart) => {
      const index = indexes.get(chart.repository) ?? readIndex(chart.repository, signal)
      indexes.set(chart.repository, index)
      const key = JSON.stringify([chart.repository, chart.name, chart.version])
      const known = verified.get(key)
      const cached = known && archives.get(known.digest)
      const listed = cached === undefined ? await index : await index.catch(() => null)
      // A pinned archive cannot change, so it needs no repository.
      if (listed === null && known && cached)
        return { tree: await unpackChart(`${chart.name}-${chart.version}`, cached), hasDigest: known.hasDigest }
      const entry = entryIn(listed, chart)
      const packed =
        (entry.digest === '' ? cached : archives.get(entry.digest)) ?? (await download(entry.url, mostArchiveMebibytes, options, signal))
      const digest = hash('sha256', packed)
      if (entry.digest !== '' && entry.digest !== digest)
        throw new ChartError(
          `its archive has the digest ${digest}, but the index says ${entry.digest}`,
          'Ask its publisher to correct the repository',
        )
      const tree = await unpackChart(`${chart.name}-${chart.version}`, packed)
      archives.set(digest, packed, packed.length)
      const recorded = await options.pin(chart, digest)
      if (recorded !== digest)
        throw new ChartError(
          `its digest changed from ${recorded} to ${digest} since it was first downloaded`,
          'Use another version, or review the archive and commit it to git',
        )
      verified.set(key, { digest, hasDigest: entry.digest !== '' })
      return { tree, hasDigest: entry.digest !== '' }
    }
  }
}
