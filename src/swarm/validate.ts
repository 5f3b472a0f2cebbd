/** Validates application files without a Swarm, a network or a coordinator, for CI before a merge. */
import { tmpdir } from 'node:os'
import { basename, dirname, join, relative } from 'node:path'
import { decodeText } from '../lib/decode-text.ts'
import { repositoryRoot } from '../lib/git-root.ts'
import { readAppSet, type Application } from './model/app-set.ts'
import { asReleaseFile } from './model/chart/source.ts'
import { isMap, type Document } from '../lib/yaml/document.ts'
import { faultAt, faultOf, inOrder, type Fault } from '../lib/yaml/fault.ts'
import { readReleaseFile } from './model/release-file.ts'
import { specProblems } from './model/objects/rules.ts'
import type { ReleaseObjects } from './model/objects/types.ts'
import { createHelm, type Helm } from './chart/helm.ts'
import type { FileTree } from './file-tree.ts'
import { folderTree } from './folder-tree.ts'
import { renderReleases } from './render-releases.ts'
import { parseYaml } from '../lib/yaml/parse.ts'

/** How many objects a release would have. */
export interface ReleaseSummary {
  name: string
  wave: number
  services: number
  networks: number
  configs: number
  secrets: number
  volumes: number
}

export interface FileReport {
  file: string
  /** Null if it could not be determined. */
  kind: 'app-set' | 'releases' | null
  ok: boolean
  faults: Fault[]
  warnings: Fault[]
  applications: string[]
  releases: ReleaseSummary[]
}

/** `path` is absolute. Referenced files must be inside its repository, or its folder if it has none. Reported paths are relative to `from`. */
export const validateFile = async (path: string, from: string, searchPath?: string): Promise<FileReport> => {
  const helm = createHelm({ folder: tmpdir(), searchPath })
  const root = repositoryRoot(dirname(path))
  const tree = folderTree(root)
  const inside = join(relative(root, dirname(path)), basename(path))
  const called = (file: string): string => relative(from, join(root, file)) || file
  const named = (faults: readonly Fault[]): Fault[] => inOrder(faults).map((one) => ({ ...one, file: called(one.file) }))
  const report = (kind: FileReport['kind'], faults: readonly Fault[], more: Partial<FileReport> = {}): FileReport => ({
    file: called(inside),
    kind,
    ok: faults.length === 0,
    faults: named(faults),
    warnings: [],
    applications: [],
    releases: [],
    ...more,
  })
  const file = await tree.read(inside)
  if (!file.ok) return report(null, [faultOf(inside, file.message)])
  const parsed = parseYaml(inside, decodeText(file.bytes))
  if (!parsed.ok) return report(null, parsed.faults)
  const { document } = parsed
  const has = (key: string): boolean => isMap(document.value) && key in document.value
  if (has('applications')) {
    const result = readAppSet(document)
    if (!result.ok) return report('app-set', result.faults)
    const { applications } = result.appSet
    const { faults, warnings, releases } = await checkChartSources(tree, document, applications, helm)
    return report('app-set', faults, { applications: applications.map((one) => one.name), releases, warnings: named(warnings) })
  }
  if (!has('releases')) return report(null, [neither(document)])
  const { faults, warnings, releases } = await checkReleases(tree, document, inside, helm)
  return report('releases', faults, { releases, warnings: named(warnings) })
}

type Checked = Pick<FileReport, 'faults' | 'warnings' | 'releases'>

const unchecked = (document: Document, index: number, release: string, where: string): Fault =>
  faultAt(
    document.spotOf(['releases', index, 'chart']),
    `release ${release} was not checked, because its chart is ${where}`,
    'Run "leasehold swarm plan"',
  )

const checkReleases = async (tree: FileTree, document: Document, path: string, helm: Helm): Promise<Checked> => {
  const read = readReleaseFile(document, path)
  if (!read.ok) return { faults: read.faults, warnings: [], releases: [] }
  const remote = read.releases.filter(({ chart }) => chart !== undefined && 'repository' in chart)
  const releases = read.releases.filter((one) => !remote.includes(one))
  const { rendered, faults } = await renderReleases({ tree, releases, allow: null, releaseFile: document, charts: { helm } })
  for (const { entry, objects, pitfalls } of rendered) {
    faults.push(...pitfalls.map(({ fault }) => fault))
    const spot = document.spotOf(['releases', entry.index, entry.chart ? 'chart' : 'compose'])
    for (const service of objects.services)
      for (const problem of specProblems(service)) faults.push(faultAt(spot, `service ${service.Name}: ${problem}`))
  }
  return {
    faults,
    warnings: [
      ...remote.map(({ index, name }) => unchecked(document, index, name, 'in a chart repository')),
      ...rendered.flatMap((one) => one.warnings),
    ],
    releases: rendered.map(({ entry, objects }) => summaryOf(objects, entry.wave)),
  }
}

/** An application's repository may be another one, so its chart is rendered only if this checkout has that path. */
const checkChartSources = async (
  tree: FileTree,
  document: Document,
  applications: readonly Application[],
  helm: Helm,
): Promise<Checked> => {
  const all: Checked[] = []
  for (const [index, { source }] of applications.entries()) {
    if (source.chart === undefined) continue
    const { path, release } = source.chart
    const file = asReleaseFile(source.chart, { document, path: ['applications', index, 'source', 'chart'] })
    const isElsewhere = path !== null && !(await tree.list(path)).ok && !(await tree.read(path)).ok
    if (isElsewhere) all.push({ faults: [], warnings: [unchecked(file, 0, release, 'not in this checkout')], releases: [] })
    else all.push(await checkReleases(tree, file, '', helm))
  }
  return {
    faults: all.flatMap((one) => one.faults),
    warnings: all.flatMap((one) => one.warnings),
    releases: all.flatMap((one) => one.releases),
  }
}

const neither = (document: Document): Fault => {
  const compose = isMap(document.value) && 'services' in document.value
  const message = compose ? 'this is a Compose file' : 'this is neither an app set (applications:) nor a release file (releases:)'
  const fix = compose ? 'Validate the release file that references it' : 'Add one of these keys at the top level'
  return faultAt(document.spotOf([]), message, fix)
}

const summaryOf = (objects: ReleaseObjects, wave: number): ReleaseSummary => ({
  name: objects.release,
  wave,
  services: objects.services.length,
  networks: objects.networks.length,
  configs: objects.configs.length,
  secrets: objects.secrets.length,
  volumes: objects.volumes.length,
})
