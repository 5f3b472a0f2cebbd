/** Checks arguments, which may come from untyped code. Values are never shown, because they may be secrets. */
import { invalidInput } from '../box/errors.ts'
import { mostVariableBytes, ownVariable } from '../cli/transfer/options.ts'
import type { LeaseRequest } from '../client/create.ts'
import { isMapping } from '../lib/mapping.ts'
import { nearest } from '../lib/nearest.ts'
import { unsettable } from '../lib/shell-variables.ts'
import type { MachineSpec } from '../model/machine.ts'
import type { OpenOptions } from './api.ts'

/** A misspelt option, such as a timeout, must not be ignored. */
export const checkKeys = (options: unknown, known: string[]): void => {
  if (!isMapping(options)) throw invalidInput('the options must be an object')
  const unknown = Object.keys(options).find((key) => !known.includes(key))
  if (unknown === undefined) return
  const near = nearest(unknown, known)
  throw invalidInput(
    `unknown option "${unknown}"; ${near === null ? `the options are ${[...new Set(known)].join(', ')}` : `did you mean ${near}?`}`,
  )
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

const machineTypes: Record<keyof MachineSpec, string> = {
  type: 'string',
  image: 'string',
  region: 'string',
  diskGB: 'number',
  spot: 'boolean',
}
export const requestTypes: Record<string, string> = {
  provider: 'string',
  backend: 'string',
  fleet: 'string',
  project: 'string',
  slug: 'string',
  ttlSeconds: 'number',
  idleTimeoutSeconds: 'number',
  labels: 'object',
  machine: 'object',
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
export const checkRequest = (options: OpenOptions): LeaseRequest => {
  const request: LeaseRequest = typed(options, requestTypes)
  const { machine, labels = {} } = request
  const wrong = Object.keys(labels).find((name) => typeof labels[name] !== 'string')
  if (wrong !== undefined) throw invalidInput(`labels.${wrong} must be of type string`)
  if (machine === undefined) return request
  checkKeys(machine, Object.keys(machineTypes))
  return { ...request, machine: typed(machine, machineTypes, 'machine.') }
}

export const checkBytes = (name: string, content: string | Uint8Array): Uint8Array => {
  if (typeof content === 'string') return Buffer.from(content)
  if (content instanceof Uint8Array) return content
  throw invalidInput(`${name} must be a string or a Uint8Array`)
}
