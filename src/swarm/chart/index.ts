/** Renders a release's chart to one Compose document, which then takes the same path as a Compose file. */
import { posix } from 'node:path'
import { mergeOutputs } from '../model/chart/manifest.ts'
import type { ChartReference } from '../model/chart/reference.ts'
import { mergeNested } from '../model/chart/values.ts'
import { baseName, helmFault, partsIn, wrapperFiles } from '../model/chart/wrapper.ts'
import { valueAt, type Document, type JsonMap } from '../../lib/yaml/document.ts'
import { faultAt, type Spot } from '../../lib/yaml/fault.ts'
import type { FileResult, FileTree } from '../file-tree.ts'
import type { ChartFiles, Reading } from '../release-files.ts'
import { unpackChart } from './archive.ts'
import { ChartError } from './error.ts'
import type { Helm } from './helm.ts'
import { loadChart, parseMapping, readValues, shownPath } from './load.ts'
import type { FetchChart } from './repositories.ts'

export interface Charts {
  helm: Helm
  /** Absent in offline validation. */
  fetch?: FetchChart
}

export interface RenderedChart {
  document: Document
  files: ChartFiles
}

const openChart = async ({ tree, warnings }: Reading, reference: ChartReference, charts: Charts, spot: Spot): Promise<FileTree> => {
  if ('repository' in reference) {
    if (charts.fetch === undefined) throw new ChartError('it cannot be downloaded here', 'Run "leasehold swarm plan"')
    const fetched = await charts.fetch(reference)
    if (!fetched.hasDigest)
      warnings.push(faultAt(spot, `the index has no digest for chart ${reference.name}, so its first download was not verified`))
    return fetched.tree
  }
  const { path } = reference
  if ((await tree.list(path)).ok)
    return { name: path, read: (file) => tree.read(posix.join(path, file), path), list: (folder) => tree.list(posix.join(path, folder)) }
  const archive = await tree.read(path)
  if (!archive.ok) throw new ChartError(archive.message, "Name the chart's folder or archive")
  return unpackChart(path, archive.bytes)
}

/** `values/a.b[0]` names a string in the values. */
const valueFile = (values: JsonMap, name: string): FileResult => {
  const path = [...name.matchAll(/\[(\d+)\]|[^.[]+/g)].map(([key, index]) => (index === undefined ? key : Number(index)))
  const value = valueAt(values, path)
  return typeof value === 'string' && value !== ''
    ? { ok: true, bytes: Buffer.from(value) }
    : { ok: false, message: 'the value must be a non-empty string' }
}

const filesOf =
  (tree: FileTree, values: JsonMap): ChartFiles =>
  async (role, path) => {
    if (path.startsWith('files/')) return tree.read(path)
    if (path.startsWith('values/') && role === 'configs') return valueFile(values, path.slice('values/'.length))
    return { ok: false, message: 'a chart can use only files/PATH, and values/KEY for a config' }
  }

const render = async (from: Reading, tree: FileTree, helm: Helm): Promise<RenderedChart | null> => {
  const { faults, release } = from
  const loading = { ...from, tree }
  const { defaults: layers, ...loaded } = await loadChart(loading)
  for (const path of release.values) layers.push(...(await readValues({ ...from, tree: { ...from.tree, name: '' } }, path)))
  if (faults.length > 0) return null
  const values = layers.reduce<JsonMap>((all, one) => mergeNested(all, one.value as JsonMap), {})
  const result = await helm(wrapperFiles({ ...loaded, release: release.name, values }))
  const file = shownPath(loading, 'Chart.yaml')
  if (!result.ok) {
    const fault = helmFault(result.text, loaded.templates, file)
    faults.push({ ...fault, message: `release ${release.name}: ${fault.message}` })
    return null
  }
  const parts = partsIn(result.text)
  if (parts.length !== loaded.templates.length) throw new ChartError('helm did not print the output of every template', 'Install Helm 4')
  const outputs: Document[] = []
  for (const [index, one] of loaded.templates.entries()) {
    const output = { file: `${one.file} (rendered)`, text: Buffer.from(parts[index] ?? '', 'base64').toString() }
    if (!baseName(one).startsWith('_')) outputs.push(...(await parseMapping(loading, output, 'compose')))
  }
  const merged = mergeOutputs(file, outputs)
  faults.push(...merged.faults)
  return faults.length > 0 ? null : { document: merged.document, files: filesOf(tree, values) }
}

/** Returns null after adding at least one fault. */
export const renderChart = async (from: Reading, reference: ChartReference, charts: Charts): Promise<RenderedChart | null> => {
  const spot = from.releaseFile.spotOf(['releases', from.release.index, 'chart'])
  try {
    return await render(from, await openChart(from, reference, charts, spot), charts.helm)
  } catch (error) {
    if (!(error instanceof ChartError)) throw error
    const name = 'path' in reference ? `./${reference.path}` : `${reference.name} ${reference.version}`
    from.faults.push(faultAt(spot, `chart ${name}: ${error.message}`, error.fix))
    return null
  }
}
