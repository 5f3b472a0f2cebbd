/** Reads a chart's metadata, default values, schema and templates. Each error adds a fault, and each part that is left out a warning. */
import { posix } from 'node:path'
import { decodeText } from '../../lib/decode-text.ts'
import { scanTemplate, type Template } from '../model/chart/scan.ts'
import { outsideReference, type WrapperInput } from '../model/chart/wrapper.ts'
import { isSopsFile } from '../model/compose/sops.ts'
import { isMap, kindOf, valueAt, type Document, type Json } from '../../lib/yaml/document.ts'
import { faultAt, faultOf, type Fault } from '../../lib/yaml/fault.ts'
import { blame, text as textAt } from '../model/reader.ts'
import type { FileTree } from '../file-tree.ts'
import { loadYaml, type Scalars } from '../../lib/yaml/parse.ts'
import type { YamlBudget } from '../../lib/yaml/limits.ts'
import { mostChartBytes, mostChartFiles } from './archive.ts'
import { ChartError } from './error.ts'

/** The tree's name is the folder that faults show. */
export interface Loading {
  tree: FileTree
  budget: YamlBudget
  faults: Fault[]
  warnings: Fault[]
}

export const shownPath = ({ tree }: Loading, path: string): string => posix.join(tree.name, path)

/** @throws ChartError */
const readText = async (from: Loading, path: string): Promise<Template> => {
  const file = shownPath(from, path)
  const read = await from.tree.read(path)
  if (!read.ok) throw new ChartError(`${file}: ${read.message}`, 'Check the path, and that the file is committed')
  return { file, text: decodeText(read.bytes) }
}

/** No document if the text is empty or invalid. */
export const parseMapping = async (
  { faults, warnings, budget }: Loading,
  { file, text }: Template,
  scalars: Scalars,
): Promise<Document[]> => {
  const parsed = await loadYaml(file, text, scalars, budget)
  if (!parsed.ok) faults.push(...parsed.faults)
  if (!parsed.ok || parsed.document.value === null) return []
  warnings.push(...parsed.warnings)
  if (isMap(parsed.document.value)) return [parsed.document]
  faults.push(faultOf(file, `the file must be a mapping, not ${kindOf(parsed.document.value)}`))
  return []
}

export const readValues = async (from: Loading, path: string): Promise<Document[]> => {
  const read = await readText(from, path)
  if (!isSopsFile(read.text)) return parseMapping(from, read, 'chart')
  from.faults.push(faultOf(read.file, 'encrypted chart values are not supported', 'Give the chart an external secret instead'))
  return []
}

const ignoredKeys = {
  dependencies: ['dependencies is ignored, because subcharts are not supported', 'Declare each of them as a release'],
  swarmcliVersion: ['swarmcliVersion is not checked', null],
} as const

const readMetadata = async (from: Loading): Promise<WrapperInput['chart']> => {
  const [document] = await parseMapping(from, await readText(from, 'Chart.yaml'), 'verbatim')
  if (document === undefined) throw new ChartError('its Chart.yaml is empty or invalid', 'Give it a name and a version')
  const reader = { document, faults: from.faults }
  const apiVersion = textAt(reader, ['apiVersion']) || 'v1'
  if (apiVersion !== 'v1')
    blame(reader, ['apiVersion'], `unsupported apiVersion "${apiVersion}"`, 'Use a swarmcli chart, which has v1 or none')
  for (const [key, [message, fix]] of Object.entries(ignoredKeys))
    if (valueAt(document.value, [key])) from.warnings.push(faultAt(document.spotOf([key], 'key'), message, fix))
  return {
    Name: textAt(reader, ['name'], 'Give the chart a name') ?? '',
    Version: textAt(reader, ['version'], 'Give the chart a version') ?? '',
    AppVersion: textAt(reader, ['appVersion']) ?? '',
  }
}

const readSchema = async (from: Loading): Promise<Json> => {
  const { file, text } = await readText(from, 'values.schema.json')
  try {
    const schema = JSON.parse(text) as Json
    const keyword = outsideReference(schema)
    if (keyword === null) return schema
    from.faults.push(faultOf(file, `${keyword} points outside the schema`, 'Use references that start with "#", and a standard draft'))
  } catch {
    from.faults.push(faultOf(file, 'the file is not valid JSON, or is nested too deeply'))
  }
  return null
}

const readTemplates = async (from: Loading): Promise<Template[]> => {
  const listed = await from.tree.list('templates')
  if (!listed.ok) throw new ChartError(`${shownPath(from, 'templates')}: ${listed.message}`, 'Put the templates in this folder')
  const templates: Template[] = []
  let size = 0
  for (const name of listed.names.toSorted((a, b) => Buffer.compare(Buffer.from(a), Buffer.from(b)))) {
    if (name.endsWith('/')) {
      from.warnings.push(faultOf(shownPath(from, `templates/${name}`), 'subfolders are not rendered', 'Move the files to templates/'))
      continue
    }
    const { faults, ...template } = scanTemplate(await readText(from, `templates/${name}`))
    size += template.text.length
    if (size > mostChartBytes || listed.names.length > mostChartFiles)
      throw new ChartError(`its templates exceed ${mostChartFiles} files or 64 MiB`, 'Split the chart')
    from.faults.push(...faults)
    templates.push(template)
  }
  return templates
}

const ignoredFiles = {
  'requirements.yaml': ['requirements.yaml is ignored', 'Create the external networks, configs and secrets before deploying'],
  'charts/': ['subcharts are not rendered', 'Declare each of them as a release'],
} as const

/** @throws ChartError */
export const loadChart = async (
  from: Loading,
): Promise<Pick<WrapperInput, 'chart' | 'schema' | 'templates'> & { defaults: Document[] }> => {
  const chart = await readMetadata(from)
  // An optional file is skipped only if the listing lacks it, never because it could not be read.
  const listed = await from.tree.list('')
  if (!listed.ok) throw new ChartError(listed.message, "Check the chart's folder")
  for (const [name, [message, fix]] of Object.entries(ignoredFiles))
    if (listed.names.includes(name)) from.warnings.push(faultOf(shownPath(from, name), message, fix))
  return {
    chart,
    defaults: listed.names.includes('values.yaml') ? await readValues(from, 'values.yaml') : [],
    schema: listed.names.includes('values.schema.json') ? await readSchema(from) : null,
    templates: await readTemplates(from),
  }
}
