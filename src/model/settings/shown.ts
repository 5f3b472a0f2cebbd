/** Settings as they may be shown, without their secrets. */
import { isMapping, parseMapping } from '../../lib/mapping.ts'
import { parsePostgresUrl } from '../../lib/postgres-url.ts'
import { redact } from '../../lib/redact.ts'
import { definitions } from './definitions.ts'
import type { SettingName } from './index.ts'

const secretKey = /secret|token|password|key|credential/i

/** A backend's settings, in which values under keys that name a secret are replaced, at any depth. */
export const masked = (value: unknown): unknown => {
  if (Array.isArray(value)) return value.map(masked)
  if (!isMapping(value)) return value
  return Object.fromEntries(
    Object.entries(value).map(([key, inner]) => [key, secretKey.test(key) && inner !== null ? '***' : masked(inner)]),
  )
}

/** The fields of a declared entry that may contain a secret. A target's address often is one. */
const maskers: Partial<Record<SettingName, Record<string, (value: unknown) => unknown>>> = {
  backends: { config: masked },
  notifications: { url: () => '***' },
}

const maskedMapping = (name: SettingName, mapping: Record<string, unknown>): string => {
  const maskEntry = (entry: unknown): unknown =>
    isMapping(entry) ? Object.fromEntries(Object.entries(entry).map(([key, one]) => [key, maskers[name]?.[key]?.(one) ?? one])) : entry
  const entries = Object.fromEntries(Object.entries(mapping).map(([key, entry]) => [key, maskEntry(entry)]))
  return JSON.stringify(entries, (_key, value: unknown) => (typeof value === 'string' ? redact(value) : value))
}

const withoutPassword = (address: string): string => {
  const url = parsePostgresUrl(address) ?? (URL.canParse(address) ? new URL(address) : null)
  if (url === null) return '***'
  if (url.password !== '') url.password = '***'
  for (const key of Array.from(url.searchParams.keys())) if (/pass/i.test(key)) url.searchParams.set(key, '***')
  return url.toString()
}

/** A token is shown as `***`, a database address without its password, and a mapping without its secrets. */
export const shownValue = (name: SettingName, value: string | number | boolean | null): string | number | boolean | null => {
  if (value === null) return null
  const { secret, mapping } = definitions[name]
  if (secret === 'whole') return '***'
  if (secret === 'password') return withoutPassword(String(value))
  const parsed = mapping && parseMapping(String(value))
  return parsed ? maskedMapping(name, parsed) : value
}
