/**
 * Labels that state an expiry time, such as `expires_at`, `ttl` and `delete_after`. They never cause a deletion, but they protect a
 * resource until that time. An unreadable value protects it too, because it may mean a later time: Boskos once replaced `7 days` with its
 * own, shorter default.
 */
import { parseDuration } from '../../lib/duration.ts'
import { mostTtlSeconds } from '../direct/labels.ts'
import { wordsOf } from './words.ts'

const ends =
  '(auto|scheduled?)?(delet(e|ion)|remov(e|al)|terminat(e|ion)|destroy|destruction|kill|reap|clean(up)?|purge|prune|shutdown|decommission|teardown|stop)'
const times = '(after|at|on|by|date|in|when)'
/** Words that mark an expiry key in any position. */
const expiryWord = new RegExp(
  `^(expir(e|es|y|ation|ing)(${times}|time)?|ttl.*|until|valid(until|thru|through)|lifetime|lifespan|enddate|endtime|deadline|due(date|by)?|eol|sunset|notbefore|${ends}${times})$`,
)
const isEnd = new RegExp(`^${ends}$`)
const isTime = new RegExp(`^${times}$`)
const isMeasure = /^(time|ts|utc|unix|epoch|(sec(ond)?|min(ute)?|hr|hour|day)s?)$/
const expiryPhrases = [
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
/** A cheap prefilter: in a large listing, few resources have such a key. */
const keyPrefilter =
  /expir|ttl|until|valid|life|live|age|date|after|at$|on$|by$|in$|when|sunset|before|time|dead|due|eol|lease|extend|retire|earliest|schedul/i

export const isExpiryKey = (key: string): boolean => {
  if (!keyPrefilter.test(key)) return false
  const words = wordsOf(key)
  if (words.some((word) => expiryWord.test(word))) return true
  // The time word must come last: `delete-on-termination` states a condition, not a time.
  const last = words.findLastIndex((word) => !isMeasure.test(word))
  if (last > 0 && isTime.test(words[last] as string) && words.slice(0, last).some((word) => isEnd.test(word))) return true
  if (words.some((word, at) => isEnd.test(word) && /^time(stamp)?$/.test(words[at + 1] ?? ''))) return true
  return expiryPhrases.some((together) => together.every((word) => words.includes(word)))
}

const unixSeconds = /^[1-9][0-9]{0,11}$/
/** A smaller number is not a plausible timestamp, and as a duration it lacks a unit. */
const leastUnixSeconds = 100_000_000
const instant = /^\d{4}-\d{2}-\d{2}(?:([T ])\d{2}:\d{2}(?::\d{2}(?:\.\d{1,9})?)?(Z|[+-]\d{2}:?\d{2})?)?$/i
const dayMs = 86_400_000

/** A time without a zone is UTC, so that no verdict depends on the host's zone. A date without a time means the end of that day. */
const instantMs = (text: string): number | null => {
  const match = instant.exec(text)
  if (!match) return null
  const [, hasTime, zone] = match
  const day = Date.parse(`${text.slice(0, 10)}T00:00:00Z`)
  // Reject dates such as 31 February, which the parser may roll over into the next month.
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
export const expiryTime = (key: string, value: string, createdAt: number | null): number | null => {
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
 * Leasehold's own expiry labels state the latest possible end of the lease and are never updated, so they protect nothing. A later end or a
 * non-numeric value was written by someone else.
 */
const isLeaseholdExpiry = (key: string, labels: Readonly<Record<string, string>>): boolean => {
  if (labels['leasehold'] !== 'true' || labels['created_by'] !== 'leasehold') return false
  const number = (name: string): number | null => (unixSeconds.test(labels[name] ?? '') ? Number(labels[name]) : null)
  const [created, ttl, expires] = [number('created_at'), number('ttl_secs'), number('expires_at')]
  if (created === null || ttl === null || ttl > mostTtlSeconds(labels)) return false
  return key === 'ttl_secs' || (key === 'expires_at' && expires !== null && expires <= created + ttl)
}

export interface ExpiryLabel {
  label: string
  /** The expiry time in ms; null if it is unreadable. */
  until: number | null
}

/** The label that still protects the resource, or may; null if there is none. It still protects at exactly its expiry time. */
export const expiryLabel = (
  labels: Readonly<Record<string, string>>,
  at: { createdAt: number | null; now: number },
): ExpiryLabel | null => {
  let latest: ExpiryLabel | null = null
  for (const key in labels) {
    if (!isExpiryKey(key) || isLeaseholdExpiry(key, labels)) continue
    const value = labels[key]
    const until = typeof value === 'string' ? expiryTime(key, value, at.createdAt) : null
    if (until === null) return { label: key, until }
    if (until >= at.now && until > (latest?.until ?? -Infinity)) latest = { label: key, until }
  }
  return latest
}
