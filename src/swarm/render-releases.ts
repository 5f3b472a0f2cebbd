/** Renders all releases of one release file. An error in any of them makes the whole file unusable. */
import type { Allow } from './model/app-set.ts'
import type { Document } from '../lib/yaml/document.ts'
import { faultAt, inOrder, type Fault } from '../lib/yaml/fault.ts'
import type { Pitfall } from './model/pitfalls.ts'
import type { ReleaseEntry } from './model/release-file.ts'
import { collisions } from './model/objects/collisions.ts'
import type { ReleaseObjects } from './model/objects/types.ts'
import type { Charts } from './chart/index.ts'
import type { FileTree } from './file-tree.ts'
import { renderRelease } from './render-release.ts'
import type { Decrypt } from './sops.ts'
import { isSpent, yamlBudget } from '../lib/yaml/limits.ts'

export interface RenderedRelease {
  entry: ReleaseEntry
  /** Without ownership labels. */
  objects: ReleaseObjects
  warnings: readonly Fault[]
  pitfalls: readonly Pitfall[]
}

export interface RenderReleasesInput {
  tree: FileTree
  releases: readonly ReleaseEntry[]
  /** Null if the application's `allow` lists are unknown here, in which case they are not checked. */
  allow: Allow | null
  releaseFile: Document
  charts: Charts
  decrypt?: Decrypt | undefined
}

/** Returns the releases that rendered, and the errors of all others. */
export const renderReleases = async ({
  tree,
  releases,
  allow,
  releaseFile,
  charts,
  decrypt,
}: RenderReleasesInput): Promise<{ rendered: RenderedRelease[]; faults: Fault[] }> => {
  const faults: Fault[] = []
  const rendered: RenderedRelease[] = []
  const budget = yamlBudget()
  for (const entry of releases) {
    const result = await renderRelease({ tree, release: entry, stamp: null, allow, releaseFile, charts, decrypt, budget })
    if (result.ok) rendered.push({ entry, objects: result.objects, warnings: result.warnings, pitfalls: result.pitfalls })
    else faults.push(...result.faults)
    if (!result.ok && isSpent(budget)) break
  }
  for (const { kind, name, first, second } of collisions(rendered.map((one) => one.objects))) {
    const index = releases.find((one) => one.name === second)?.index ?? 0
    const message = `release ${second} would create ${kind} "${name}", which belongs to release ${first}`
    faults.push(faultAt(releaseFile.spotOf(['releases', index, 'name']), message, 'Rename it, or declare it as external'))
  }
  return { rendered, faults: inOrder(faults) }
}
