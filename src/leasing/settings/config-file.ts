/** Reads `leasehold.yml` and other YAML files of settings. */
import { createReadStream, existsSync } from 'node:fs'
import { join } from 'node:path'
import { isMapping } from '../../lib/mapping.ts'
import type { Document } from '../../lib/yaml/document.ts'
import type { Fault } from '../../lib/yaml/fault.ts'
import type { ConfigSources } from '../../model/settings/config.ts'
import { invalidInput } from '../../box/errors.ts'
import { messageOf } from '../../client/errors.ts'

export type ConfigFile = NonNullable<ConfigSources['file']>

const refuse = (message: string): never => {
  throw invalidInput(message)
}

const mostBytes = 256 * 1024

/** `NAME.yml` in the folder, else `NAME.yaml`. Null if there is neither. */
export const findYamlFile = (folder: string, name: string, warn: (text: string) => void): string | null => {
  const [file = null, ignored] = [`${name}.yml`, `${name}.yaml`].map((one) => join(folder, one)).filter((one) => existsSync(one))
  if (ignored !== undefined) warn(`${ignored} is ignored, because ${file} exists; merge the two files`)
  return file
}

/** Stops one byte past the limit, because the path may be a pipe or a device. */
const readBytes = async (path: string): Promise<Buffer | null> => {
  try {
    return Buffer.concat((await createReadStream(path, { end: mostBytes }).toArray()) as Buffer[])
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null
    return refuse(`${path}: cannot read the file: ${messageOf(error)}`)
  }
}

/** A file that holds a mapping or nothing, with its scalars as strings. Null if there is no file. */
export const readYamlFile = async (path: string): Promise<Document | null> => {
  const bytes = await readBytes(path)
  if (bytes === null) return null
  if (bytes.length > mostBytes) return refuse(`${path}: the file is larger than ${mostBytes / 1024} KiB. Check that it is the right one`)
  // Imported here so that commands start faster without a file.
  const [{ decodeText }, { parseYaml }] = await Promise.all([import('../../lib/decode-text.ts'), import('../../lib/yaml/parse.ts')])
  const text = decodeText(bytes)
  const parsed = parseYaml(path, text, 'settings')
  if (!parsed.ok) {
    const fence = text.split(/\r\n?|\n/).findIndex((one) => one.startsWith('```'))
    if (fence >= 0) return refuse(`${path}:${fence + 1}: found a Markdown code fence. Delete the lines that start with \`\`\``)
    const [{ line, message, fix }] = parsed.faults as [Fault]
    return refuse(`${path}:${line}: ${message}${fix === null ? '' : `. ${fix}`}`)
  }
  const { document } = parsed
  const settings = document.value ?? {}
  if (typeof settings !== 'object' || Array.isArray(settings)) return refuse(`${path}:1: expected a mapping of "key: value" lines`)
  return document
}

/** Null if there is no file. An unreadable or invalid one is a usage error. */
export const readConfigFile = async (path: string): Promise<ConfigFile | null> => {
  const document = await readYamlFile(path)
  if (document === null) return null
  const entries = Object.entries(document.value ?? {}) as [string, Document['value']][]
  const lineOf = (...keys: string[]): number => document.spotOf(keys, 'key').line
  const linesIn = (key: string, value: unknown): { lines?: Record<string, number> } =>
    isMapping(value) ? { lines: Object.fromEntries(Object.keys(value).map((inner) => [inner, lineOf(key, inner)])) } : {}
  return { path, entries: entries.map(([key, value]) => ({ key, value, line: lineOf(key), ...linesIn(key, value) })) }
}
