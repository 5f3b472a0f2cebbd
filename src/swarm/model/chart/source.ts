/** `source.chart` declares an application's only release in the app set. It is read as a release file with that one entry. */
import type { Document, JsonMap, Path } from '../../../lib/yaml/document.ts'
import { blame, flag, mapping, text, texts, type Reader } from '../reader.ts'
import { readReleaseFile } from '../release-file.ts'

/** It has either `path`, or `ref` and `version`. Paths start at the repository's root. */
export interface ChartSource {
  release: string
  path: string | null
  ref: string | null
  version: string | null
  repositories: { name: string; url: string }[]
  values: string[]
  adopt: boolean
}

/** @param declared where the app set has this source, for the positions of errors */
export const asReleaseFile = (source: ChartSource, declared?: { document: Document; path: Path }): Document => {
  const { release, path, ref, version, repositories, values, adopt } = source
  const entry: JsonMap = { name: release, chart: path === null ? ref : `./${path}`, version, values, adopt }
  const keys: Record<string, string> = { name: 'release', chart: path === null ? 'ref' : 'path' }
  const file = declared?.document.file ?? 'source.chart'
  return {
    file,
    value: { repositories, releases: [entry] },
    spotOf(at, of) {
      const inside = at[0] === 'releases' ? at.slice(2).map((key) => keys[key] ?? key) : at
      return declared?.document.spotOf([...declared.path, ...inside], of) ?? { file, line: 1, column: 1 }
    },
  }
}

/** Reports errors and returns null if the source is invalid. */
export const readChartSource = (reader: Reader, path: Path, application: string): ChartSource | null => {
  const given = mapping(reader, path, ['release', 'path', 'ref', 'version', 'repositories', 'values', 'adopt'])
  if (given === null) return null
  const optional = (key: string): string | null => text(reader, [...path, key]) || null
  const source: ChartSource = {
    release: optional('release') ?? application,
    path: optional('path'),
    ref: optional('ref'),
    version: optional('version'),
    // The release file's reader checks these below.
    repositories: (given['repositories'] ?? []) as ChartSource['repositories'],
    values: texts(reader, [...path, 'values']),
    adopt: flag(reader, [...path, 'adopt'], false),
  }
  if ((source.path === null) === (source.ref === null) || source.path?.startsWith('/')) {
    blame(
      reader,
      path,
      'chart needs either a relative path or a ref',
      'Set path for a chart in this repository, or ref, version and repositories',
      'key',
    )
    return null
  }
  const read = readReleaseFile(asReleaseFile(source, { document: reader.document, path }), '')
  if (read.ok) return source
  reader.faults.push(...read.faults)
  return null
}
