/**
 * Renders one release from a file tree to Swarm objects: values, Compose files, schema, merge and conversion. Each step reports all its
 * errors at once.
 */
import type { Allow } from './model/app-set.ts'
import { checkShape } from './model/compose/check.ts'
import type { EnvLine } from './model/compose/env-file.ts'
import { mergeCompose } from './model/compose/merge.ts'
import { envFilesOf, normalizeCompose } from './model/compose/normalize.ts'
import { spotIn } from './model/compose/place.ts'
import { parsePorts } from './model/compose/ports.ts'
import { composeSchema } from './model/compose/schema.ts'
import type { Compose, Problem } from './model/compose/types.ts'
import { isMap, kindOf, pathText, valueAt, type Document, type JsonMap } from '../lib/yaml/document.ts'
import { faultAt, inOrder, type Fault, type Spot } from '../lib/yaml/fault.ts'
import { interpolate, type Values } from './model/interpolate.ts'
import { scopedName } from '../model/swarm/names.ts'
import { numberPitfall, restartPitfall, tmpfsPath, tmpfsPitfall, type Pitfall } from './model/pitfalls.ts'
import { reachProblems } from './model/objects/allow.ts'
import { convertRelease } from './model/objects/convert.ts'
import { fillPlaceholders } from './model/objects/encrypted.ts'
import type { Stamp } from './model/objects/stamp.ts'
import type { ReleaseObjects } from './model/objects/types.ts'
import { mergeValues } from './model/values.ts'
import { renderChart, type Charts } from './chart/index.ts'
import { readDocuments, readEnvFile, readReferenced, type Reading } from './release-files.ts'
import { spend, yamlBudget, YamlLimitError, type YamlBudget } from '../lib/yaml/limits.ts'

export interface RenderInput extends Pick<Reading, 'tree' | 'release' | 'releaseFile' | 'decrypt'> {
  budget?: YamlBudget
  /** Null: objects carry the release's name only. */
  stamp: Stamp | null
  /** Null if the application's `allow` lists are unknown here, in which case they are not checked. */
  allow: Allow | null
  charts: Charts
}

export type RenderResult =
  | { ok: true; objects: ReleaseObjects; compose: Compose; warnings: Fault[]; pitfalls: Pitfall[] }
  | { ok: false; faults: Fault[] }

type Rendering = RenderInput & Reading

const report = (to: Rendering, spot: Spot, { message, fix, warning }: Problem): void =>
  void (warning ? to.warnings : to.faults).push(faultAt(spot, message, fix))

export const renderRelease = async (input: RenderInput): Promise<RenderResult> => {
  try {
    return await render({ ...input, budget: input.budget ?? yamlBudget(), faults: [], warnings: [], placeholders: new Map() })
  } catch (error) {
    if (!(error instanceof YamlLimitError)) throw error
    const spot = input.releaseFile.spotOf(['releases', input.release.index])
    return { ok: false, faults: [faultAt(spot, error.message, 'Use fewer services, ports or variables, or split the application')] }
  }
}

const render = async (rendering: Rendering): Promise<RenderResult> => {
  const { faults } = rendering
  if (rendering.release.chart !== undefined) {
    const chart = await renderChart(rendering, rendering.release.chart, rendering.charts)
    if (chart === null) return { ok: false, faults: inOrder(faults) }
    return await renderCompose({ ...rendering, chartFiles: chart.files }, [chart.document], new Map())
  }
  const values = mergeValues(await readDocuments(rendering, 'values'))
  const files = await readDocuments(rendering, 'compose')
  if (!values.ok) faults.push(...values.faults)
  // With a file missing, later steps would report variables and names that do exist.
  if (!values.ok || faults.length > 0) return { ok: false, faults: inOrder(faults) }
  return await renderCompose(rendering, files, values.values)
}

const renderCompose = async (rendering: Rendering, files: readonly Document[], values: Values): Promise<RenderResult> => {
  const { faults } = rendering
  const composes: Compose[] = []
  for (const document of files) {
    const compose = await readCompose(rendering, document, values)
    if (compose) composes.push(compose)
  }
  if (faults.length > 0) return { ok: false, faults: inOrder(faults) }
  return await assemble(rendering, files, composes)
}

const sections = ['services', 'networks', 'volumes', 'configs', 'secrets']

/** About the size of a service and of a port once they are planned, in values. */
const [serviceValues, portValues] = [100, 5]

/** One line can declare a service, or a range of thousands of ports. */
const spendOnServices = (budget: YamlBudget, { services }: JsonMap): void => {
  for (const service of Object.values(isMap(services) ? services : {})) {
    spend(budget, serviceValues, 0)
    const ports = valueAt(service, ['ports'])
    for (const one of Array.isArray(ports) ? ports : []) {
      const parsed = typeof one === 'string' ? parsePorts(one) : null
      if (parsed?.ok) spend(budget, portValues * parsed.ports.length, 0)
    }
  }
}

const readCompose = async (from: Rendering, document: Document, values: Values): Promise<Compose | null> => {
  const { faults } = from
  const before = faults.length
  const blame = (problem: Problem): void => report(from, document.spotOf(problem.path, problem.of), problem)
  if (!isMap(document.value)) {
    blame({ path: [], message: `a Compose file must be a mapping, not ${kindOf(document.value)}`, fix: 'Add a top-level services: key' })
    return null
  }
  // Top-level extensions (`x-…`) may contain any text, so they are not interpolated.
  const used = Object.fromEntries(Object.entries(document.value).filter(([key]) => sections.includes(key)))
  const { value, problems, added } = interpolate(used, values)
  const whole: JsonMap = { ...document.value, ...(value as JsonMap) }
  spend(from.budget, 0, added)
  spendOnServices(from.budget, whole)
  const reported = new Set(problems.map((one) => pathText(one.path)))
  for (const one of [...problems, ...checkShape(composeSchema, whole).filter(({ path }) => !reported.has(pathText(path)))]) blame(one)
  if (faults.length > before) return null
  const envFiles = new Map<string, readonly EnvLine[]>()
  for (const { path, file } of envFilesOf(whole)) envFiles.set(file, await readEnvFile(from, file, document.spotOf(path)))
  const normal = normalizeCompose(whole, { values, envFile: (file) => envFiles.get(file) })
  for (const one of normal.problems) blame(one)
  return normal.compose
}

/** A number is matched by its key and value, because an anchor may bring it into `environment` from anywhere. */
const pitfallsOf = (release: string, { services }: Compose, files: readonly Document[]): Pitfall[] => {
  const numbers = files.flatMap((file) => file.rewritten ?? [])
  return Object.entries(services).flatMap(([key, { environment, restart, deploy, read_only: isReadOnly, volumes = [] }]) => {
    const name = scopedName(release, key, undefined)
    const isUnquoted = (variable: string): boolean =>
      files.some(({ value }) => typeof valueAt(value, ['services', key, 'environment', variable]) === 'number')
    const pitfalls = numbers
      .filter((one) => environment?.[one.key] === one.deployed && isUnquoted(one.key))
      .map((one) => numberPitfall(name, one))
    const ignoresRestart = restart === 'no' && deploy?.restart_policy === undefined && !deploy?.mode?.endsWith('-job')
    if (ignoresRestart) pitfalls.push(restartPitfall(name, spotIn(files, ['services', key, 'restart'])))
    const tmpfs = files.flatMap(({ value }) => valueAt(value, ['services', key, 'tmpfs']) ?? []).filter((one) => typeof one === 'string')
    const unmounted = [...new Set(tmpfs)].filter((entry) => !volumes.some(({ target }) => target === tmpfsPath(entry)))
    if (isReadOnly && unmounted.length > 0) pitfalls.push(tmpfsPitfall(name, spotIn(files, ['services', key, 'tmpfs']), unmounted))
    return pitfalls
  })
}

const assemble = async (from: Rendering, files: readonly Document[], composes: readonly Compose[]): Promise<RenderResult> => {
  const { release, stamp, allow, faults, warnings } = from
  const { compose, problems: conflicts } = mergeCompose(composes)
  for (const one of conflicts) report(from, (files[one.file] as Document).spotOf(one.path, 'key'), one)
  const contents = new Map<string, Uint8Array>()
  for (const section of ['configs', 'secrets'] as const) {
    for (const [key, { file, external }] of Object.entries(compose[section])) {
      if (external || file === undefined) continue
      const read = await readReferenced(from, section, file, spotIn(files, [section, key, 'file']))
      if (read) contents.set(file, read.bytes)
    }
  }
  const { objects: converted, problems } = convertRelease({ release: release.name, compose, stamp, content: (file) => contents.get(file) })
  for (const one of [...problems, ...(allow ? reachProblems(release.name, compose, allow) : [])]) {
    // An index into a merged list matches no single file, so point at the list.
    const index = files.length > 1 ? one.path.findIndex((step) => typeof step === 'number') : -1
    report(from, spotIn(files, index < 0 ? one.path : one.path.slice(0, index), one.of), one)
  }
  const { objects, misplaced } = fillPlaceholders({ ...converted, ...(release.adopt && { adopt: true }) }, from.placeholders)
  for (const name of misplaced) {
    const spot = from.releaseFile.spotOf(['releases', release.index, 'values'])
    faults.push(faultAt(spot, `the encrypted variable ${name} is used outside "environment"`, 'Use it only there, or store it unencrypted'))
  }
  return faults.length > 0
    ? { ok: false, faults: inOrder(faults) }
    : { ok: true, objects, compose, warnings: inOrder(warnings), pitfalls: pitfallsOf(release.name, compose, files) }
}
