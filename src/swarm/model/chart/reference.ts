/** How a release file names charts and their repositories, in swarmcli's format. */
import { valueAt, type Path } from '../../../lib/yaml/document.ts'
import { blame, listAt, mapping, text, type Reader } from '../reader.ts'
import { joinPath } from '../repository-path.ts'
import type { RepositoryChart } from '../../../model/swarm/stored.ts'

/** `path` is a folder or an archive in the git repository. */
export type ChartReference = { path: string } | RepositoryChart

export const plainVersion = (version: string): string => version.replace(/^v/, '')

/** Why nothing is downloaded from this URL; null if it is usable. The message never repeats the URL, which may contain a credential. */
export const chartUrlProblem = (url: URL | null): string | null => {
  if (url?.protocol === 'oci:') return 'OCI chart repositories are not supported'
  if (url?.protocol !== 'https:') return 'charts are downloaded only from HTTPS URLs'
  return url.username === '' && url.password === '' ? null : 'authenticated chart repositories are not supported'
}

/** The URLs by name. */
export const readRepositories = (reader: Reader): Map<string, string> => {
  const urls = new Map<string, string>()
  if ((valueAt(reader.document.value, ['repositories']) ?? null) === null) return urls
  for (const index of (listAt(reader, ['repositories'], 'List entries with a name and a url') ?? []).keys()) {
    const path = ['repositories', index]
    if (!mapping(reader, path, ['name', 'url'])) continue
    const name = text(reader, [...path, 'name'], 'Give the repository a name')
    const given = text(reader, [...path, 'url'], 'Set the HTTPS URL of the folder with its index.yaml')
    if (name === undefined || given === undefined) continue
    const url = URL.parse(given)
    const problem = chartUrlProblem(url) ?? (/[?#]/.test(given) ? "a repository's URL cannot have a query or a fragment" : null)
    if (problem !== null) blame(reader, [...path, 'url'], problem, 'Use https://host/path, or commit the chart to git')
    if (urls.has(name)) blame(reader, [...path, 'name'], `duplicate repository name "${name}"`, 'Use unique names')
    urls.set(name, url?.href.replace(/\/+$/, '') ?? '')
  }
  return urls
}

/** Reads `chart` and `version` of the release at `path`. Reports an error and returns null if they are invalid. */
export const readChartReference = (
  reader: Reader,
  path: Path,
  folder: string,
  repositories: ReadonlyMap<string, string>,
): ChartReference | null => {
  const refuse = (key: string, message: string, fix: string): null => {
    blame(reader, [...path, key], message, fix)
    return null
  }
  const chart = text(reader, [...path, 'chart'], 'Use ./PATH or REPOSITORY/NAME')
  const version = text(reader, [...path, 'version'])
  if (chart === undefined) return null
  if (/^\.\.?(?:\/|$)/.test(chart)) {
    if (version) return refuse('version', 'a local chart has the version in its Chart.yaml', 'Remove the key')
    const inside = joinPath(folder, chart)
    return inside === null
      ? refuse('chart', `"${chart}" is not a path inside the repository`, 'Commit the chart to this repository')
      : { path: inside }
  }
  const [, alias = '', name] = /^([\w.-]+)\/([\w.-]+)$/.exec(chart) ?? []
  if (name === undefined)
    return refuse(
      'chart',
      chart.startsWith('oci:') ? 'OCI charts are not supported' : 'not a valid chart reference',
      'Use ./PATH or REPOSITORY/NAME',
    )
  const repository = repositories.get(alias)
  if (repository === undefined)
    return refuse('chart', `unknown chart repository "${alias}"`, `Add it to repositories, or write ./${chart} for a folder`)
  return version
    ? { repository, name, version: plainVersion(version) }
    : refuse('chart', `chart ${chart} has no version`, 'Set an exact version')
}
