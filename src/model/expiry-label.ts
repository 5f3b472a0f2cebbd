/**
 * Labels that say until when something is wanted: `expires_at`, `ttl`, `delete_after` and their like (case H6). They end nothing here (a tag only makes us look), but
 * what is wanted for longer is not taken back, and what nobody can read may say so: boskos read `7 days` as its own, shorter default.
 */
import { parseDuration } from '../lib/duration.ts'
import { capSeconds } from './clocks.ts'
import { wordsOf } from './label-words.ts'

const ends =
  '(auto|scheduled?)?(delet(e|ion)|remov(e|al)|terminat(e|ion)|destroy|destruction|kill|reap|clean(up)?|purge|prune|shutdown|decommission|teardown|stop)'
const times = '(after|at|on|by|date|in|when)'
/** Words that say it wherever they stand. */
const saysByItself = new RegExp(
  `^(expir(e|es|y|ation|ing)(${times}|time)?|ttl.*|until|valid(until|thru|through)|lifetime|lifespan|enddate|endtime|deadline|due(date|by)?|eol|sunset|notbefore|${ends}${times})$`,
)
const isEnd = new RegExp(`^${ends}$`)
const isTime = new RegExp(`^${times}$`)
const isMeasure = /^(time|ts|utc|unix|epoch|(sec(ond)?|min(ute)?|hr|hour|day)s?)$/
const sayTogether = [
  ['time', 'to', 'live'],
  ['valid', 'through'],
  ['valid', 'thru'],
  ['end', 'date'],
  ['end', 'time'],
  ['end', 'at'],
  ['ends', 'at'],
  ['max', 'age'],
  ['not', 'before'],
  ['lease', 'end'],
  ['extend', 'to'],
  ['extended', 'to'],
  ['retire', 'on'],
  ['retire', 'at'],
  ['earliest', 'delete'],
  ['earliest', 'deletion'],
  ['scheduled', 'delete'],
  ['scheduled', 'deletion'],
  ['scheduled', 'termination'],
] as const
/** The cheap look first: of a million resources few have such a key. */
const worthALook =
  /expir|ttl|until|valid|life|live|age|date|after|at$|on$|by$|in$|when|sunset|before|time|dead|due|eol|lease|extend|retire|earliest|schedul/i

export const isExpiryKey = (key: string): boolean => {
  if (!worthALook.test(key)) return false
  const words = wordsOf(key)
  if (words.some((word) => saysByItself.test(word))) return true
  // `delete-on-termination` says of what, not when.
  const last = words.findLastIndex((word) => !isMeasure.test(word))
  if (last > 0 && isTime.test(words[last] as string) && words.slice(0, last).some((word) => isEnd.test(word))) return true
  if (words.some((word, at) => isEnd.test(word) && /^time(stamp)?$/.test(words[at + 1] ?? ''))) return true
  return sayTogether.some((together) => together.every((word) => words.includes(word)))
}

const unixSeconds = /^[1-9][0-9]{0,11}$/
/** A smaller number is no time of anybody's, and as a duration it lacks its unit. */
const leastUnixSeconds = 100_000_000
const instant = /^\d{4}-\d{2}-\d{2}(?:([T ])\d{2}:\d{2}(?::\d{2}(?:\.\d{1,9})?)?(Z|[+-]\d{2}:?\d{2})?)?$/i
const dayMs = 86_400_000

/** Without a zone it is UTC, so that no verdict depends on the zone of the host (case H2); a day lasts to its end. */
const instantMs = (text: string): number | null => {
  const match = instant.exec(text)
  if (!match) return null
  const [, hasTime, zone] = match
  const day = Date.parse(`${text.slice(0, 10)}T00:00:00Z`)
  // The 31st of February is no day, also where a parser would make another one of it.
  if (Number.isNaN(day) || new Date(day).toISOString().slice(0, 10) !== text.slice(0, 10)) return null
  if (hasTime === undefined) return day + dayMs
  const time = Date.parse(`${text.toUpperCase().replace(' ', 'T')}${zone === undefined ? 'Z' : ''}`)
  return Number.isNaN(time) ? null : time
}

const unitOf = (key: string): string | null => {
  const unit = wordsOf(key)
    .map((word) => /^(?:ttl)?(s|m|h|d)(ec|econd|in|inute|r|our|ay)s?$/.exec(word)?.[1])
    .find((letter) => letter !== undefined)
  return unit ?? null
}

/** Other tools write these labels and an unreadable one protects its resource, so only short lower-case units count. */
const shortDuration = /^(?:[-\d.\s]|\d(?:ms|[dhms]))+$/

/** The expiry time in ms, or null if unknown. A duration counts from the resource's creation. */
const endOf = (key: string, value: string, createdAt: number | null): number | null => {
  const text = value.trim()
  const number = unixSeconds.test(text) ? Number(text) : null
  if (number !== null && number >= leastUnixSeconds) return number * 1000
  const unit = number === null ? null : unitOf(key)
  const written = `${text}${unit ?? ''}`
  const duration = parseDuration(written)
  if (duration.ok && shortDuration.test(written))
    return duration.milliseconds < 0 || createdAt === null ? null : createdAt + duration.milliseconds
  return instantMs(text)
}

/**
 * What we write ourselves says when the lease would end at the latest if nothing ended it before, and never moves (leases 2.3); it protects nothing. Only a later end,
 * or what is no number, was written by somebody else.
 */
const isOurs = (key: string, labels: Readonly<Record<string, string>>): boolean => {
  if (labels['leasehold'] !== 'true' || labels['created_by'] !== 'leasehold') return false
  const number = (name: string): number | null => (unixSeconds.test(labels[name] ?? '') ? Number(labels[name]) : null)
  const [created, ttl, expires] = [number('created_at'), number('ttl_secs'), number('expires_at')]
  if (created === null || ttl === null || ttl > capSeconds) return false
  return key === 'ttl_secs' || (key === 'expires_at' && expires !== null && expires <= created + ttl)
}

export interface ExpiryWord {
  label: string
  /** ms: what is wanted until then; null: nobody can read until when. */
  until: number | null
}

/** The label by which it is still wanted, or may be; null: none says so. Equality is not past (leases R95). */
export const expiryLabel = (labels: Readonly<Record<string, string>>, at: { createdAt: number | null; now: number }): ExpiryWord | null => {
  let latest: ExpiryWord | null = null
  for (const key in labels) {
    if (!isExpiryKey(key) || isOurs(key, labels)) continue
    const value = labels[key]
    const until = typeof value === 'string' ? endOf(key, value, at.createdAt) : null
    if (until === null) return { label: key, until }
    if (until >= at.now && until > (latest?.until ?? -Infinity)) latest = { label: key, until }
  }
  return latest
}
