/** Parses the setting that lists the Swarms: comma-separated `name=address` pairs, or a mapping of names to addresses. */
import { AddressError, parseAddress, type EngineAddress, type TlsFiles } from '../../lib/docker/address.ts'
import { parseJson } from '../../lib/mapping.ts'
import { swarmName } from './names.ts'

export interface NamedSwarm {
  /** `''` for the default Swarm. */
  name: string
  address: EngineAddress
}
export type SwarmsResult = { ok: true; swarms: NamedSwarm[] } | { ok: false; problem: string }

interface Given {
  name: string
  host: string
  tls: TlsFiles | null
}

class Wrong extends Error {}
const wrong = (problem: string): never => {
  throw new Wrong(problem)
}

/** The Engines of individual nodes are configured in the same format. */
type What = 'Swarm' | 'node'

const calledIn = (what: What, name: string): string => (name === '' ? `the unnamed ${what}` : `the ${what} "${name}"`)

const listed = (text: string): Given[] =>
  text
    .split(',')
    .map((one) => one.trim())
    .filter((one) => one !== '')
    .map((one) => {
      const named = /^([^=:/]*)=(.*)$/.exec(one)
      return { name: named?.[1]?.trim() ?? '', host: (named?.[2] ?? one).trim(), tls: null }
    })

const tlsKeys = ['tlsCa', 'tlsCert', 'tlsKey'] as const
const known = ['host', ...tlsKeys] as const

const ofMapping = (what: What, name: string, value: unknown): Given => {
  if (typeof value === 'string') return { name, host: value, tls: null }
  if (typeof value !== 'object' || value === null || Array.isArray(value))
    return wrong(`must give ${calledIn(what, name)} an address, or a mapping of ${known.join(', ')}`)
  const fields = value as Record<string, unknown>
  const unknownKey = Object.keys(fields).find((key) => !known.some((one) => one === key))
  if (unknownKey !== undefined)
    return wrong(`has the unknown key "${unknownKey}" for ${calledIn(what, name)}; valid keys: ${known.join(', ')}`)
  const text = (key: string): string | null => {
    const field = fields[key] ?? null
    if (field === null) return null
    return typeof field === 'string' && field !== '' ? field : wrong(`has a ${key} for ${calledIn(what, name)} that is not a string`)
  }
  const host = text('host') ?? wrong(`has no host for ${calledIn(what, name)}`)
  const [ca = null, cert = null, key = null] = tlsKeys.map(text)
  if (ca === null && cert === null && key === null) return { name, host, tls: null }
  if (ca === null || cert === null || key === null)
    return wrong(`has only some of tlsCa, tlsCert and tlsKey for ${calledIn(what, name)}: set all three`)
  const relative = [ca, cert, key].find((path) => !path.startsWith('/'))
  if (relative !== undefined) return wrong(`has the relative path "${relative}" for ${calledIn(what, name)}: use an absolute path`)
  return { name, host, tls: { ca, cert, key } }
}

const mapped = (what: What, text: string): Given[] => {
  const parsed = parseJson(text)
  if (parsed === undefined) return wrong('looks like JSON but is not valid JSON')
  return Object.entries(parsed as Record<string, unknown>).map(([name, value]) => ofMapping(what, name, value))
}

const addressOf = (what: What, { name, host, tls }: Given): NamedSwarm => {
  try {
    return { name, address: parseAddress(host, tls) }
  } catch (error) {
    if (!(error instanceof AddressError)) throw error
    const hint = tls === null && host.startsWith('tcp:') ? ' (host, tlsCa, tlsCert and tlsKey of a mapping in leasehold.yml)' : ''
    return wrong(`has an invalid address for ${calledIn(what, name)}: ${error.message}${hint}`)
  }
}

/** @returns at least one Swarm, or a problem that contains neither the setting's name nor a password */
export const parseSwarms = (text: string, what: What = 'Swarm'): SwarmsResult => {
  try {
    const given = text.trim().startsWith('{') ? mapped(what, text) : listed(text)
    if (given.length === 0) return { ok: false, problem: `lists no ${what}: use an address, or comma-separated name=address pairs` }
    for (const [index, { name }] of given.entries()) {
      if (name !== '' && !swarmName.test(name))
        wrong(`has the invalid name "${name}": use letters, digits, ".", "_" and "-", starting with a letter or digit`)
      if (given.findIndex((one) => one.name === name) !== index) wrong(`has ${calledIn(what, name)} twice`)
    }
    return { ok: true, swarms: given.map((one) => addressOf(what, one)) }
  } catch (error) {
    if (error instanceof Wrong) return { ok: false, problem: error.message }
    throw error
  }
}
