/** Reads the text of one setting as a value, or says what is wrong with it. */
import { parseDuration } from '../../lib/duration.ts'
import { parsePostgresUrl } from '../../lib/postgres-url.ts'
import { controllerIdProblem, controllerNameProblem } from '../swarm/owner.ts'
import { parseSwarms } from '../swarm/swarm-settings.ts'
import { isInteger } from './fields.ts'
import { logLevels, type LogLevel } from './index.ts'
import { switchOf } from './sweep.ts'

export type Read<T> = { ok: true; value: T } | { ok: false; problem: string }

export const good = <T>(value: T): Read<T> => ({ ok: true, value })
export const bad = (problem: string): Read<never> => ({ ok: false, problem })
export const text =
  (pattern: RegExp, expected: string) =>
  (value: string): Read<string> =>
    pattern.test(value) ? good(value) : bad(expected)

export const readToken = text(/^[\x21-\x7e]+$/, 'must be printable ASCII without spaces')

/** A decimal number, whose digits may be grouped with `_` as in YAML. Null for any other text. */
export const numberOf = (value: string): number | null =>
  /^[-+]?(?:\d+(?:_\d+)*(?:\.\d*)?|\.\d+)$/.test(value) ? Number(value.replaceAll('_', '')) : null

export const readPort = (value: string): Read<number> => {
  const port = readWhole(0, 65_535)(value)
  return port.ok ? port : bad('must be a port number from 0 (any free port) to 65535')
}

export const readUrl = (value: string): Read<string> => {
  if (value.toLowerCase() === 'none') return good('none')
  const url = URL.canParse(value) ? new URL(value) : null
  if (url === null || !['http:', 'https:'].includes(url.protocol)) return bad('must be an http:// or https:// address, or none')
  if (url.username !== '' || url.password !== '') return bad('must not contain a user or password: put the token in LEASEHOLD_TOKEN')
  if (url.search !== '' || url.hash !== '') return bad('must not contain a query or fragment')
  return good(`${url.origin}${url.pathname}`.replace(/\/+$/, ''))
}

const isNetwork = (entry: string): boolean => {
  const [, address = '', bits = '1'] = /^([\d.]+|[\da-f:]+)(?:\/([1-9]\d*))?$/i.exec(entry) ?? []
  if (address.includes(':')) return URL.canParse(`http://[${address}]`) && Number(bits) <= 128
  return URL.parse(`http://${address}`)?.hostname === address && Number(bits) <= 32
}

export const readNetworks = (value: string): Read<string> => {
  const entries = value.split(',').map((entry) => entry.trim())
  return entries.every(isNetwork) ? good(entries.join()) : bad('must be a list of IP addresses or CIDR blocks, such as 10.0.0.0/8')
}

export const readDatabaseUrl = (value: string): Read<string> =>
  parsePostgresUrl(value) !== null ? good(value) : bad('must be a postgres:// or postgresql:// address')

export const readLogLevel = (value: string): Read<LogLevel> => {
  const level = logLevels.find((one) => one === value.toLowerCase())
  return level ? good(level) : bad(`must be one of ${logLevels.join(', ')}`)
}

export const readSeconds = (value: string): Read<number> => {
  const read = parseDuration(value, { bare: 'seconds' })
  return read.ok ? good(read.milliseconds / 1000) : bad(read.problem)
}

export const readWhole =
  (least: number, most: number) =>
  (value: string): Read<number> => {
    const number = numberOf(value) ?? Number.NaN
    return isInteger(number, least, most) ? good(number) : bad(`must be an integer from ${least} to ${most}`)
  }

export const readSwitch = (value: string): Read<boolean> => {
  const on = switchOf(value)
  return on === null ? bad('must be on or off') : good(on)
}

export const readDurationOrOff = (value: string): Read<string> => {
  if (switchOf(value) === false) return good('off')
  return numberOf(value) === null && readSeconds(value).ok ? good(value) : bad('must be a duration such as 1h, or off')
}

export const readInterval = (value: string): Read<number> => {
  const read = readSeconds(value)
  if (!read.ok) return read
  return read.value >= 1 && read.value <= 86_400 ? read : bad('must be from 1 s to 1 day')
}

export const readVolumeGrace = (value: string): Read<number> => {
  const read = readSeconds(value)
  return !read.ok || (read.value >= 0 && read.value <= 365 * 86_400) ? read : bad('must be from 0 to 365 days')
}

export const readControllerId = (value: string): Read<string> => {
  const problem = controllerIdProblem(value) ?? controllerNameProblem(value)
  return problem === null ? good(value) : bad(`is invalid: ${problem}`)
}

export const readEngines = (what: 'Swarm' | 'node', value: string): Read<string> => {
  const read = parseSwarms(value, what)
  return read.ok ? good(value) : bad(read.problem)
}

/** Keeps the text of a setting that `parse` accepts. */
export const readWith =
  (parse: (value: string) => unknown) =>
  (value: string): Read<string> => {
    try {
      parse(value)
      return good(value)
    } catch (error) {
      return bad((error as Error).message)
    }
  }
