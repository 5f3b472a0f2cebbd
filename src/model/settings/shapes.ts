/**
 * The types of the values inside mapping settings. Each value is brought to its type's one spelling before the setting is validated, so
 * that it is read like a top-level value. A value that does not fit its type is left for the validation to refuse.
 */
import { isMapping } from '../../lib/mapping.ts'
import type { SettingName } from './index.ts'
import { numberOf } from './readers.ts'
import { switchOf } from './sweep.ts'

type ValueType = 'boolean' | 'number' | 'word' | 'currency' | 'path' | 'text'
/** In a mapping, `*` stands for every other key. A shape also applies to each item of a list. */
export type Shape = ValueType | { readonly [key: string]: Shape }

const all = (type: ValueType, ...keys: string[]): Record<string, Shape> => Object.fromEntries(keys.map((key) => [key, type]))

const tlsFiles = all('path', 'tlsCa', 'tlsCert', 'tlsKey')
const machine = { ...all('text', 'backend', 'type', 'image', 'region'), diskGB: 'number', spot: 'boolean' } as const
const sweepPolicy = { mode: 'word' } as const

/**
 * The settings that the engine reads from every backend, and the paths, which only the file's reader can resolve. A provider converts its
 * other values itself, with `readAs`.
 */
export const backendConfig: Shape = {
  currency: 'currency',
  prices: { '*': 'number' },
  onMissingMember: 'word',
  ...all('path', 'kubeconfig', 'credentialsFile', 'tokenFile', 'apiKeyFile', 'registryAuthFile'),
  ...tlsFiles,
}

export const shapes: Partial<Record<SettingName, Shape>> = {
  backends: { '*': { provider: 'word', default: 'boolean', config: backendConfig } },
  fleets: { '*': { ...machine, size: 'number', labels: { '*': 'text' } } },
  projects: { '*': { monthlyCap: 'number', currency: 'currency', allowRetain: 'boolean' } },
  sweeps: { ...sweepPolicy, providers: { '*': sweepPolicy } },
  runners: {
    '*': {
      ...machine,
      ...all('text', 'group', 'fleet', 'labels'),
      env: { '*': 'text' },
      app: { clientId: 'number', installationId: 'number', keyFile: 'path' },
      tokenFile: 'path',
      ...all('number', 'min', 'max'),
      ...all('boolean', 'prepare', 'allowPublic', 'allowProcess'),
    },
  },
  notifications: { '*': { type: 'word', urlFile: 'path', secretFile: 'path' } },
  oidc: { '*': { type: 'word', clientId: 'text', clientSecretFile: 'path', rules: all('word', 'role', 'isolate') } },
  swarms: { '*': tlsFiles },
  nodeEngines: { '*': tlsFiles },
}

const readers: Record<ValueType, (text: string, absolute: (path: string) => string) => unknown> = {
  boolean: (text) => switchOf(text.trim()),
  number: (text) => numberOf(text.trim()),
  word: (text) => (/^[\w-]+$/.test(text.trim()) ? text.trim().toLowerCase() : text),
  currency: (text) => text.trim().toUpperCase(),
  path: (text, absolute) => (text === '' || text.startsWith('/') ? text : absolute(text)),
  text: (text) => text,
}

export const normalised = (value: unknown, shape: Shape | undefined, absolute: (path: string) => string): unknown => {
  if (shape === undefined) return value
  if (Array.isArray(value)) return value.map((item) => normalised(item, shape, absolute))
  if (typeof shape === 'string') {
    const isScalar = typeof value === 'string' || typeof value === 'number' || typeof value === 'boolean'
    return isScalar ? (readers[shape](String(value), absolute) ?? value) : value
  }
  if (!isMapping(value)) return value
  const shapeOf = (key: string): Shape | undefined => (Object.hasOwn(shape, key) ? shape[key] : shape['*'])
  return Object.fromEntries(Object.entries(value).map(([key, inner]) => [key, normalised(inner, shapeOf(key), absolute)]))
}

/** The value in its type's one spelling, such as 5 for "5"; unchanged if it does not fit the type. */
export const readAs = (type: 'boolean' | 'number' | 'word', value: unknown): unknown => normalised(value, type, (path) => path)
