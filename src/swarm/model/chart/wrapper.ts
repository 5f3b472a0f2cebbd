/** The Helm chart that evaluates a swarmcli chart's templates, and how to read Helm's answer. */
import { redact } from '../../../lib/redact.ts'
import { isMap, type Json } from '../../../lib/yaml/document.ts'
import { faultAt, faultOf, type Fault } from '../../../lib/yaml/fault.ts'
import type { Template } from './scan.ts'
import { templateExpression, type ChartValues } from './values.ts'

export interface WrapperInput {
  /** Scanned, and in byte order of their names. */
  templates: readonly Template[]
  release: string
  chart: { Name: string; Version: string; AppVersion: string }
  values: ChartValues
  schema: Json
}

/** Helm parses names in descending order, so counting down lets the last duplicate `define` win, as in swarmcli. */
const firstNumber = 9999
const slotOf = (index: number): string => `templates/_${firstNumber - index}`
const firstPartLine = 3

export const baseName = ({ file }: Template): string => file.slice(file.lastIndexOf('/') + 1)

/** The wrapper's files by path. Helm reads `given.json` only to check it against the schema. */
export const wrapperFiles = ({ templates, release, chart, values, schema }: WrapperInput): Record<string, string> => {
  const context = { Values: values, Release: { Name: release, Namespace: release, Revision: 1n }, Chart: chart }
  const lines = [
    `{{- $context := ${templateExpression(context)} }}`,
    'parts:',
    // Base64 stops Helm from parsing the output, and from erasing "<no value>".
    ...templates.map((_, index) => `- {{ include "wrapper/${slotOf(index)}" $context | b64enc | quote }}`),
    // A template may call another by its file name.
    ...templates.map(
      (one, index) => `{{ define ${JSON.stringify(`templates/${baseName(one)}`)} }}{{ template "wrapper/${slotOf(index)}" . }}{{ end }}`,
    ),
  ]
  return {
    'Chart.yaml': 'apiVersion: v2\nname: wrapper\nversion: 0.0.0\n',
    'given.json': JSON.stringify(schema === null ? {} : values, (_, value: unknown) => (typeof value === 'bigint' ? Number(value) : value)),
    'templates/out.yaml': lines.join('\n'),
    ...(schema !== null && { 'values.schema.json': JSON.stringify(schema) }),
    ...Object.fromEntries(templates.map(({ text }, index) => [slotOf(index), text])),
  }
}

/** The Base64 output of each template. */
export const partsIn = (output: string): string[] =>
  output.split('\n').flatMap((line) => (line.startsWith('- "') ? [line.trim().slice(3, -1)] : []))

const standardDraft = /^https?:\/\/json-schema\.org\/(?:draft-0[467]\/|draft\/(?:2019-09|2020-12)\/)?schema#?$/

/** The first keyword by which a schema would make Helm read a file or a URL; null if there is none. */
export const outsideReference = (schema: Json): string | null => {
  if (!isMap(schema) && !Array.isArray(schema)) return null
  for (const [key, value] of Object.entries(schema)) {
    if (typeof value === 'string' && key === '$schema' && !standardDraft.test(value)) return key
    if (typeof value === 'string' && ['$ref', '$dynamicRef', '$recursiveRef'].includes(key) && !value.startsWith('#')) return key
    const inside = outsideReference(value)
    if (inside !== null) return inside
  }
  return null
}

const longestMessage = 600

/** Restates Helm's error with the chart's own file and line. `fallback` is the file to blame if Helm names none. */
export const helmFault = (stderr: string, templates: readonly Template[], fallback: string): Fault => {
  const text = stderr.replace(/^Error: /m, '').replace(/Use --debug flag.*/, '')
  const place = [...text.matchAll(/wrapper\/templates\/(?:_(\d+)|out\.yaml):(\d+)(?::\d+)?\)?:?/g)].at(-1)
  const cause = text
    .slice(place === undefined ? 0 : place.index + place[0].length)
    .replaceAll(/executing "wrapper[^"]*"| of the schema\(s\) in the following chart\(s\):\s+wrapper/g, '')
    .replaceAll(/[\p{Cc}\s]+/gu, ' ')
  const message = redact(cause.trim()).slice(0, longestMessage)
  if (place === undefined) return faultOf(fallback, message)
  const [, slot, line] = place
  const file = templates[slot === undefined ? Number(line) - firstPartLine : firstNumber - Number(slot)]?.file ?? fallback
  // Helm has no error codes. Its text only selects a hint.
  const hints = {
    'nil pointer evaluating': 'Set the parent value, or write (.Values.parent).child',
    '"toYamlPretty" not defined': 'Install Helm 4',
  }
  const fix = Object.entries(hints).find(([sign]) => message.includes(sign))?.[1]
  return faultAt({ file, line: slot === undefined ? 1 : Number(line), column: 1 }, message, fix)
}
