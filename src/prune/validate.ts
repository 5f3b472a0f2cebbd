/** Validates application files without a Swarm, a network or a coordinator, for CI before a merge. */
import { basename, dirname, join, relative } from 'node:path'
import { repositoryRoot } from '../lib/git-root.ts'
import { readAppSet } from '../model/prune/app-set.ts'
import { isMap, type Document } from '../model/prune/document.ts'
import { faultAt, faultOf, inOrder, type Fault } from '../model/prune/fault.ts'
import { readReleaseFile } from '../model/prune/release-file.ts'
import { specProblems } from '../model/prune/swarm/rules.ts'
import type { ReleaseObjects } from '../model/prune/swarm/types.ts'
import { textOf } from './file-tree.ts'
import { folderTree } from './folder-tree.ts'
import { renderReleases } from './render-releases.ts'
import { parseYaml } from './yaml.ts'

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
export const validateFile = async (path: string, from: string): Promise<FileReport> => {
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
  const text = file.ok ? textOf(file.bytes) : null
  if (text === null) return report(null, [faultOf(inside, file.ok ? 'the file is not valid UTF-8 or UTF-16' : file.message)])
  const parsed = parseYaml(inside, text)
  if (!parsed.ok) return report(null, parsed.faults)
  const { document } = parsed
  const has = (key: string): boolean => isMap(document.value) && key in document.value
  if (has('applications')) {
    const result = readAppSet(document)
    return result.ok
      ? report('app-set', [], { applications: result.appSet.applications.map((one) => one.name) })
      : report('app-set', result.faults)
  }
  if (!has('releases')) return report(null, [neither(document)])
  const read = readReleaseFile(document, inside)
  if (!read.ok) return report('releases', read.faults)
  const { rendered, faults } = await renderReleases({ tree, releases: read.releases, allow: null, releaseFile: document })
  for (const { entry, objects } of rendered)
    for (const service of objects.services)
      for (const problem of specProblems(service))
        faults.push(faultAt(document.spotOf(['releases', entry.index, 'compose']), `service ${service.Name}: ${problem}`, null))
  const releases = rendered.map(({ entry, objects }) => summaryOf(objects, entry.wave))
  return report('releases', faults, { releases, warnings: named(rendered.flatMap((one) => one.warnings)) })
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
