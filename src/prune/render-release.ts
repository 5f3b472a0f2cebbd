/** A release of a tree of files as the objects of a Swarm: values, Compose files, schema, merge, conversion. All that is wrong is found at once. */
import type { Allow } from '../model/prune/app-set.ts'
import { checkShape } from '../model/prune/compose/check.ts'
import { parseEnvFile, type EnvLine } from '../model/prune/compose/env-file.ts'
import { mergeCompose } from '../model/prune/compose/merge.ts'
import { envFilesOf, normalizeCompose } from '../model/prune/compose/normalize.ts'
import { spotIn } from '../model/prune/compose/place.ts'
import { composeSchema } from '../model/prune/compose/schema.ts'
import { isSopsFile } from '../model/prune/compose/sops.ts'
import type { Compose, Problem } from '../model/prune/compose/types.ts'
import { isMap, kindOf, pathText, type Document, type JsonMap } from '../model/prune/document.ts'
import { faultAt, faultOf, inOrder, type Fault, type Spot } from '../model/prune/fault.ts'
import { interpolate, type Values } from '../model/prune/interpolate.ts'
import type { ReleaseEntry } from '../model/prune/release-file.ts'
import { folderOf, joinPath } from '../model/prune/repository-path.ts'
import { reachProblems } from '../model/prune/swarm/allow.ts'
import { convertRelease } from '../model/prune/swarm/convert.ts'
import type { Stamp } from '../model/prune/swarm/stamp.ts'
import type { ReleaseObjects } from '../model/prune/swarm/types.ts'
import { mergeValues } from '../model/prune/values.ts'
import { textOf, type FileTree } from './file-tree.ts'
import { parseYaml } from './yaml.ts'

export interface RenderInput {
  tree: FileTree
  release: ReleaseEntry
  /** Null: objects carry the release's name only. */
  stamp: Stamp | null
  /** Null: what the application may reach is not known here, and not checked. */
  allow: Allow | null
  /** The release file, for faults about what it names. */
  releaseFile: Document
}

export type RenderResult = { ok: true; objects: ReleaseObjects; compose: Compose; warnings: Fault[] } | { ok: false; faults: Fault[] }

interface Rendering extends RenderInput {
  faults: Fault[]
  warnings: Fault[]
}

const report = (to: Rendering, spot: Spot, { message, fix, warning }: Problem): void =>
  void (warning ? to.warnings : to.faults).push(faultAt(spot, message, fix))

export const renderRelease = async (input: RenderInput): Promise<RenderResult> => {
  const rendering: Rendering = { ...input, faults: [], warnings: [] }
  const { faults } = rendering
  const values = mergeValues(await readDocuments(rendering, 'values'))
  const files = await readDocuments(rendering, 'compose')
  if (!values.ok) faults.push(...values.faults)
  // With a file missing, later steps would report variables and names that do exist.
  if (!values.ok || faults.length > 0) return { ok: false, faults: inOrder(faults) }
  const composes: Compose[] = []
  for (const document of files) {
    const compose = await readCompose(rendering, document, values.values)
    if (compose) composes.push(compose)
  }
  if (faults.length > 0) return { ok: false, faults: inOrder(faults) }
  return await assemble(rendering, files, composes)
}

/** Reads a file of the release. A failure is reported at `named`, where the file is referenced, and gives null. */
const readBytes = async (
  from: Rendering,
  path: string | null,
  named: { as: string; spot: Spot; base: string },
): Promise<Uint8Array | null> => {
  const fail = (message: string, fix = `Paths are relative to ${named.base}`): null => {
    from.faults.push(faultAt(named.spot, `${named.as}: ${message}`, fix))
    return null
  }
  if (path === null) return fail('the path points outside the repository')
  const file = await from.tree.read(path)
  if (!file.ok) return fail(file.message)
  if (!isSopsFile(textOf(file.bytes) ?? '')) return file.bytes
  return fail('the file is encrypted with SOPS, which Leasehold cannot decrypt', 'Create a secret on the Swarm and declare it as external')
}

/** Reads a file that a Compose file references. */
const readReferenced = async (from: Rendering, file: string, spot: Spot): Promise<{ path: string; bytes: Uint8Array } | null> => {
  const path = joinPath(folderOf(from.release.compose[0] ?? ''), file)
  const bytes = await readBytes(from, path, { as: file, spot, base: 'the directory of the first Compose file' })
  return path === null || bytes === null ? null : { path, bytes }
}

const decode = ({ faults }: Rendering, path: string, bytes: Uint8Array): string | null => {
  const text = textOf(bytes)
  if (text === null) faults.push(faultOf(path, 'the file is not valid UTF-8'))
  return text
}

const readDocuments = async (from: Rendering, key: 'compose' | 'values'): Promise<Document[]> => {
  const documents: Document[] = []
  for (const [index, path] of from.release[key].entries()) {
    const spot = from.releaseFile.spotOf(['releases', from.release.index, key, index])
    const bytes = await readBytes(from, path, { as: path, spot, base: "this file's directory" })
    const text = bytes && decode(from, path, bytes)
    if (text === null) continue
    const parsed = parseYaml(path, text, key === 'values' ? 'verbatim' : 'compose')
    if (parsed.ok) {
      documents.push(parsed.document)
      from.warnings.push(...parsed.warnings)
    } else from.faults.push(...parsed.faults)
  }
  return documents
}

const sections = ['services', 'networks', 'volumes', 'configs', 'secrets']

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
  const { value, problems } = interpolate(used, values)
  const whole: JsonMap = { ...document.value, ...(value as JsonMap) }
  const reported = new Set(problems.map((one) => pathText(one.path)))
  for (const one of [...problems, ...checkShape(composeSchema, whole).filter(({ path }) => !reported.has(pathText(path)))]) blame(one)
  if (faults.length > before) return null
  const envFiles = new Map<string, readonly EnvLine[]>()
  for (const { path, file } of envFilesOf(whole)) envFiles.set(file, await readEnvFile(from, file, document.spotOf(path)))
  const normal = normalizeCompose(whole, { values, envFile: (file) => envFiles.get(file) })
  for (const one of normal.problems) blame(one)
  return normal.compose
}

/** A file that cannot be read or parsed adds a fault, which fails the release. */
const readEnvFile = async (from: Rendering, file: string, spot: Spot): Promise<readonly EnvLine[]> => {
  const read = await readReferenced(from, file, spot)
  const text = read && decode(from, read.path, read.bytes)
  if (read === null || text === null) return []
  const parsed = parseEnvFile(text)
  if (parsed.ok) return parsed.lines
  from.faults.push(faultAt({ file: read.path, line: parsed.line, column: 1 }, parsed.message, 'Write one NAME=value per line'))
  return []
}

const assemble = async (from: Rendering, files: readonly Document[], composes: readonly Compose[]): Promise<RenderResult> => {
  const { release, stamp, allow, faults, warnings } = from
  const { compose, problems: conflicts } = mergeCompose(composes)
  for (const one of conflicts) report(from, (files[one.file] as Document).spotOf(one.path, 'key'), one)
  const contents = new Map<string, Uint8Array>()
  for (const section of ['configs', 'secrets'] as const) {
    for (const [key, { file, external }] of Object.entries(compose[section])) {
      if (external || file === undefined) continue
      const read = await readReferenced(from, file, spotIn(files, [section, key, 'file']))
      if (read) contents.set(file, read.bytes)
    }
  }
  const { objects, problems } = convertRelease({ release: release.name, compose, stamp, content: (file) => contents.get(file) })
  for (const one of [...problems, ...(allow ? reachProblems(release.name, compose, allow) : [])]) {
    // An index into a merged list matches no single file, so point at the list.
    const index = files.length > 1 ? one.path.findIndex((step) => typeof step === 'number') : -1
    report(from, spotIn(files, index < 0 ? one.path : one.path.slice(0, index), one.of), one)
  }
  return faults.length > 0 ? { ok: false, faults: inOrder(faults) } : { ok: true, objects, compose, warnings: inOrder(warnings) }
}
