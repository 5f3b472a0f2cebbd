/** Reads the files of one release from its tree, and decrypts those that may be encrypted. Each failure adds a fault. */
import { decodeText } from '../lib/decode-text.ts'
import { envFileWarnings, parseEnvFile, type EnvLine } from './model/compose/env-file.ts'
import { isSopsFile, sopsFormat } from './model/compose/sops.ts'
import { isMap, type Document, type Json } from '../lib/yaml/document.ts'
import { faultAt, faultOf, type Fault, type Spot } from '../lib/yaml/fault.ts'
import type { ReleaseEntry } from './model/release-file.ts'
import { folderOf, joinPath } from './model/repository-path.ts'
import { addPlaceholder, type Placeholders } from './model/objects/encrypted.ts'
import type { FileResult, FileTree } from './file-tree.ts'
import type { Decrypt } from './sops.ts'
import { loadYaml } from '../lib/yaml/parse.ts'
import { isSpent, spend, type YamlBudget } from '../lib/yaml/limits.ts'

export interface Reading {
  tree: FileTree
  release: ReleaseEntry
  /** The release file, for faults about the files that it names. */
  releaseFile: Document
  /** Absent in offline validation, which checks encrypted files without their values. */
  decrypt?: Decrypt | undefined
  /** Replaces `tree` for the files that a rendered chart references. */
  chartFiles?: ChartFiles
  budget: YamlBudget
  faults: Fault[]
  warnings: Fault[]
  placeholders: Placeholders
}

interface File {
  path: string
  bytes: Uint8Array
  /** The file as stored, if it is encrypted. */
  encrypted: string | null
}

type Role = 'compose' | 'values' | 'env' | 'secrets' | 'configs'

export type ChartFiles = (role: Role, path: string) => Promise<FileResult>

const readFile = async (
  from: Reading,
  role: Role,
  path: string | null,
  named: { as: string; spot: Spot; base: string },
): Promise<File | null> => {
  const fail = (message: string, fix = `Paths are relative to ${named.base}`): null => {
    from.faults.push(faultAt(named.spot, `${named.as}: ${message}`, fix))
    return null
  }
  if (path === null) return fail(`the path points outside the ${from.chartFiles ? 'chart' : 'repository'}`)
  const file = await (from.chartFiles?.(role, path) ?? from.tree.read(path))
  if (!file.ok) return fail(file.message)
  const text = decodeText(file.bytes)
  // Any number of services can reference one file. YAML is counted when it is parsed.
  if (role !== 'compose' && role !== 'values') spend(from.budget, role === 'env' ? text.split(/\r\n?|\n/).length : 0, file.bytes.length)
  if (text.startsWith('version https://git-lfs.github.com/spec/'))
    return fail('the file is a Git LFS pointer, and LFS content is not fetched', 'Store the file in git itself')
  if (!isSopsFile(text)) return { path, bytes: file.bytes, encrypted: null }
  if (role === 'compose' || role === 'configs')
    return fail(
      'the file is encrypted with SOPS, but its content would be readable on the Swarm',
      'Encrypt only secrets, values files and env files',
    )
  const plain = (await from.decrypt?.(path, text)) ?? file
  return plain.ok ? { path, bytes: plain.bytes, encrypted: text } : fail(plain.message, plain.fix)
}

/** Reads a file that a Compose file references. */
export const readReferenced = (from: Reading, role: Role, file: string, spot: Spot): Promise<File | null> =>
  readFile(from, role, joinPath(folderOf(from.release.compose[0] ?? ''), file), {
    as: file,
    spot,
    base: from.chartFiles ? "the chart's directory" : 'the directory of the first Compose file',
  })

/** SOPS can leave chosen keys unencrypted; those may be used anywhere. */
const conceal = <T extends Json>(from: Reading, name: string, value: T, stored: Json | undefined): T | string => {
  if (value === '' || typeof value === 'object') return value
  return value === stored && !String(value).startsWith('ENC[') ? value : addPlaceholder(from.placeholders, name, String(value))
}

/** A parser's message could quote plain text, so it is not passed on. */
const encryptedValues = async (from: Reading, { path, encrypted }: File, text: string): Promise<Document | null> => {
  const [plain, stored] = await Promise.all([text, encrypted ?? ''].map((one) => loadYaml(path, one, 'verbatim', from.budget)))
  if (!plain?.ok || !isMap(plain.document.value)) {
    from.faults.push(faultOf(path, 'the decrypted file is not a YAML mapping', 'Write one NAME: value per line'))
    return null
  }
  const before = stored?.ok && isMap(stored.document.value) ? stored.document.value : {}
  const entries = Object.entries(plain.document.value).filter(([name]) => name !== 'sops')
  return { ...plain.document, value: Object.fromEntries(entries.map(([name, value]) => [name, conceal(from, name, value, before[name])])) }
}

export const readDocuments = async (from: Reading, role: 'compose' | 'values'): Promise<Document[]> => {
  const documents: Document[] = []
  for (const [index, path] of from.release[role].entries()) {
    const spot = from.releaseFile.spotOf(['releases', from.release.index, role, index])
    const file = await readFile(from, role, path, { as: path, spot, base: "this file's directory" })
    if (file === null) continue
    const text = decodeText(file.bytes)
    if (file.encrypted !== null) {
      const document = await encryptedValues(from, file, text)
      if (document) documents.push(document)
      continue
    }
    const parsed = await loadYaml(path, text, role === 'values' ? 'verbatim' : 'compose', from.budget)
    if (parsed.ok) {
      documents.push(parsed.document)
      from.warnings.push(...parsed.warnings)
    } else from.faults.push(...parsed.faults)
    if (isSpent(from.budget)) break
  }
  return documents
}

export const readEnvFile = async (from: Reading, name: string, spot: Spot): Promise<readonly EnvLine[]> => {
  const file = await readReferenced(from, 'env', name, spot)
  if (file === null) return []
  const text = decodeText(file.bytes)
  const { path, encrypted } = file
  if (text === encrypted && sopsFormat(path, text) === 'binary') return []
  const parsed = parseEnvFile(text)
  if (!parsed.ok) {
    from.faults.push(faultAt({ file: path, line: parsed.line, column: 1 }, parsed.message, parsed.fix ?? 'Write one NAME=value per line'))
    return []
  }
  for (const { line, message, fix } of envFileWarnings(text)) from.warnings.push(faultAt({ file: path, line, column: 1 }, message, fix))
  if (encrypted === null) return parsed.lines
  const stored = parseEnvFile(encrypted)
  const before = new Map(stored.ok ? stored.lines.map((one) => [one.name, one.value]) : [])
  // A line without "=" could be a piece of a value, and names appear in plans.
  const bare = parsed.lines.some((one) => one.value === null)
  if (bare) from.faults.push(faultOf(path, 'the decrypted file has a line without "="', 'Write one NAME=value per line'))
  return bare ? [] : parsed.lines.map((one) => ({ ...one, value: conceal(from, one.name, one.value, before.get(one.name)) }))
}
