/** Checks arguments, which may come from untyped code. Values are never shown, because they may be secrets. */
import { invalidInput } from '../box/errors.ts'
import type { TreeRequest } from '../leasing/work-tree.ts'
import { isMapping } from '../lib/mapping.ts'
import { nearest } from '../lib/nearest.ts'
import { mostVariableBytes, ownVariable, unsettable } from '../lib/shell-variables.ts'
import type { MachineSpec } from '../model/provision/machine.ts'
import type { OpenOptions, SyncOptions } from './api.ts'

/** Also finds an option that lacks its unit or its parent, such as `ttl` or `image`. */
const meantOption = (unknown: string, known: string[]): string | null => {
  if (known.includes('machine') && Object.hasOwn(machineTypes, unknown)) return `machine.${unknown}`
  return known.find((key) => key.startsWith(unknown)) ?? nearest(unknown, known)
}

/** A misspelt option, such as a timeout, must not be ignored. */
export const checkKeys = (options: unknown, known: string[]): void => {
  const listed = `the options are ${[...new Set(known)].join(', ')}`
  if (!isMapping(options)) throw invalidInput(`expected an object of options; ${listed}`)
  const unknown = Object.keys(options).find((key) => !known.includes(key))
  if (unknown !== undefined) {
    const meant = meantOption(unknown, known)
    throw invalidInput(`unknown option "${unknown}"; ${meant === null ? listed : `did you mean ${meant}?`}`)
  }
  const { signal } = options
  if (signal !== undefined && !(signal instanceof AbortSignal))
    throw invalidInput('signal must be an AbortSignal, such as controller.signal')
}

const isText = (value: unknown): value is string =>
  typeof value === 'string' && !value.includes('\0') && Buffer.byteLength(value) <= mostVariableBytes
const textRule = `a string without NUL, of at most ${mostVariableBytes / 1000} kB`

export const checkWords = (command: readonly string[]): string[] => {
  const words: unknown = command
  if (!Array.isArray(words) || !words[0])
    throw invalidInput("a command is a list of a program and its arguments, such as ['npm', 'test']; for a shell, use ['sh', '-c', script]")
  const wrong = words.findIndex((word) => !isText(word))
  if (wrong !== -1) throw invalidInput(`word ${wrong} of the command must be ${textRule}`)
  return [...command]
}

export const checkVariables = (env: Readonly<Record<string, string>> = {}): Record<string, string> => {
  if (!isMapping(env)) throw invalidInput('env must be an object of names and values')
  for (const [name, value] of Object.entries(env)) {
    if (unsettable({ [name]: '' }) !== null) throw invalidInput('env: a name must consist of letters, digits and _')
    if (ownVariable.test(name)) throw invalidInput(`env.${name}: Leasehold sets this variable itself; use another name`)
    if (!isText(value)) throw invalidInput(`env.${name} must be ${textRule}`)
  }
  return { ...env }
}

export const checkPath = (name: string, path: string): string => {
  if (!isText(path) || path === '') throw invalidInput(`${name} must be a non-empty string without NUL`)
  return path
}

export const checkNumber = (name: string, value: number, least: number, most = Infinity): number => {
  if (typeof value === 'number' && value >= least && value <= most) return value
  throw invalidInput(`${name} must be a number ${most === Infinity ? `of at least ${least}` : `from ${least} to ${most}`}`)
}

export const checkSeconds = (name: string, value: number): number => {
  if (Number.isSafeInteger(value) && value > 0) return value
  throw invalidInput(`${name} must be a whole number of seconds, at least 1`)
}

const machineTypes: Record<keyof MachineSpec, string> = {
  type: 'string',
  image: 'string',
  region: 'string',
  diskGB: 'number',
  spot: 'boolean',
  onDemand: 'boolean',
  workdir: 'string',
  user: 'string',
}
export const requestTypes: Record<string, string> = {
  provider: 'string',
  backend: 'string',
  fleet: 'string',
  project: 'string',
  slug: 'string',
  reuse: 'string',
  reuseScope: 'string',
  ttlSeconds: 'number',
  idleTimeoutSeconds: 'number',
  labels: 'object',
  machine: 'object',
  services: 'object',
}

/** @returns the defined values that `types` names */
const typed = (given: object, types: Record<string, string>, prefix = ''): Record<string, unknown> => {
  const entries = Object.entries(given).filter(([key, value]) => Object.hasOwn(types, key) && value !== undefined)
  for (const [key, value] of entries) {
    const isValid = typeof value === types[key] && value !== null && !Array.isArray(value) && !Number.isNaN(value)
    if (!isValid) throw invalidInput(`${prefix}${key} must be of type ${types[key]}`)
  }
  return Object.fromEntries(entries)
}

/** Direct mode has no API schema in front of it. */
export const checkRequest = (options: OpenOptions): TreeRequest => {
  const request: TreeRequest = typed(options, requestTypes)
  const { machine, labels = {}, reuseScope } = request
  if (reuseScope !== undefined && (request.reuse !== '.' || !['branch', 'worktree'].includes(reuseScope)))
    throw invalidInput("reuseScope must be 'branch' or 'worktree', and needs reuse: '.'")
  const wrong = Object.keys(labels).find((name) => typeof labels[name] !== 'string')
  if (wrong !== undefined) throw invalidInput(`labels.${wrong} must be of type string`)
  if (machine === undefined) return request
  checkKeys(machine, Object.keys(machineTypes))
  return { ...request, machine: typed(machine, machineTypes, 'machine.') }
}

/** A string such as 'false' must not count as true. */
export const checkFlags = (options: object, ...names: string[]): void => {
  for (const name of names) typed(options, { [name]: 'boolean' })
}

export const checkSyncOptions = (options: SyncOptions): void => {
  checkKeys(options, ['exclude', 'git', 'install', 'env', 'trust', 'replace', 'signal'])
  checkFlags(options, 'git', 'install', 'trust', 'replace')
  for (const pattern of [options.exclude ?? []].flat()) checkPath('each pattern of exclude', pattern)
}

export const checkBytes = (name: string, content: string | Uint8Array): Uint8Array => {
  if (typeof content === 'string') return Buffer.from(content)
  if (content instanceof Uint8Array) return content
  throw invalidInput(`${name} must be a string or a Uint8Array`)
}
