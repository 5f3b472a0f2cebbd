/**
 * Recognizes labels that protect a resource from deletion. Their authors do not know Leasehold's conventions, so any plausible spelling
 * counts: a resource protected by mistake is reported, while one deleted by mistake is lost.
 */
import { isAscii, wordsOf } from './words.ts'
import { isLeaseholdLabel } from './index.ts'

/** Normalizes a key for comparison: lower case, without spaces, separators and the Leasehold prefix. */
const plain = (key: string): string =>
  key
    .toLowerCase()
    .replace(/^\s*leasehold(\.dev)?\s*[./:_-]\s*/, '')
    .replace(/[^a-z0-9]/g, '')

/** Any other value protects, even one that is not a recognizable yes. */
export const denyingWords: ReadonlySet<string> = new Set(['false', '0', 'no', 'n', 'off'])

/** A namespaced key (`team/keep`, `x.keep`) means the same as its last part. */
const lastPart = (key: string): string => plain(key.split(/[./:]/).at(-1) ?? key)

const ends = 'delet[eai]|remov|terminat|destroy|destruct|stop|kill|reap|clean|prun|purg|shutdown|nuke|evict|wipe|expir|touch$'
const negations =
  'donot|dont|doesnot|not|no|non|never|cannot|cant|without|prevent|disabled?|block|deny|forbid|skip|exempt|exclude|ignore|avoid'

/** Words that protect in any position. Compounds such as "housekeeping", "gatekeeper" and "holder" do not. */
const keepWords = [
  /^keep(?!er|ing|sake|alived$)/,
  /keep(me|it|this|forever|alive|until)?$/,
  /^(kept|preserv|retain|retention|persist|permanent|forever|immortal|indestruct)/,
  /^un(delet|remov|stopp|destr|terminat|kill)/,
  /^(locked|pinned|immutable|nogc|handsoff|leave(me|it|this)?alone)$/,
  /^safe(from|to)keep|^safefrom/,
  /(?<!un)protect/,
  /^(on|legal)?hold(s|me|it|this|until|forever)?$/,
]
const keepsNothing = /^(up|house|book|gate|time|zoo|inn|bee|goal|door)keep/
const runTogether = new RegExp(`(^|do)(${negations})(to|be|from|auto)?(${ends})`)
const isEnd = new RegExp(`^(auto)?(${ends}|shut$|teardown$|gc$)`)
const isNegation = new RegExp(`^(${negations}|lock(ed)?|exempted|excluded|ignored|blocked|prevented|skipped)$`)
/** A cheap prefilter: in a large listing, few resources have such a key. */
const keyPrefilter =
  /keep|kept|hold|protect|preserv|retain|retention|persist|permanent|forever|immortal|shut|teardown|gc|locked|pinned|immutable|hands|alone|safe/i
const endsSomething = new RegExp(ends.replace('$', ''), 'i')

const protects = (key: string): boolean => {
  const letters = key.replace(/[^a-z]/gi, '')
  if (!keyPrefilter.test(letters) && !endsSomething.test(letters) && isAscii(key)) return false
  const words = [...wordsOf(key).filter((word) => word !== 'leasehold'), lastPart(key)]
  if (words.some((word) => !keepsNothing.test(word) && (keepWords.some((rule) => rule.test(word)) || runTogether.test(word)))) return true
  return (
    words.some((word, at) => isNegation.test(word) || (/^(don|doesn|can)$/.test(word) && words[at + 1] === 't')) &&
    words.some((word) => isEnd.test(word))
  )
}

/** An empty `keep` does not protect. Other keys, such as `do-not-delete`, protect even without a value. */
const denies = (key: string, value: string): boolean => {
  const normalized = value.trim().toLowerCase()
  return denyingWords.has(normalized) || (normalized === '' && lastPart(key) === 'keep')
}

const isKeeper = /^(janitor|sweeper|cleaner|reaper|nuke|gc)$/
const neverValue = /^(never|none|exempt(ed)?|ignored?|skip(ped)?|excluded?|disabled?|manual(ly)?)$/
const keepValue = /^(keep|kept|retain(ed)?|preserved?|protect(ed)?|permanent|forever|persist(ent)?|pinned|locked|immutable)$/

/**
 * A deletion word with a negative value: `allow_delete=false`, `cleanup=never`, `aws-nuke=exempt`. A past tense such as `deleted` does not
 * count.
 */
const deniesEnd = (key: string, value: string): boolean => {
  const normalized = value.trim().toLowerCase()
  if (isLeaseholdLabel(key) || (!denyingWords.has(normalized) && !neverValue.test(normalized))) return false
  return wordsOf(key).some((word) => isKeeper.test(word) || (isEnd.test(word) && !word.endsWith('ed')))
}

/**
 * A protective value under any key: `deletionPolicy=Retain`, `Name=DO NOT DELETE`. Names contain many words, so a single keep word must be
 * the whole value.
 */
const valueProtects = (key: string, value: string): boolean => {
  if (value.length > 64 || isLeaseholdLabel(key) || /^leasehold/i.test(key) || !(keyPrefilter.test(value) || endsSomething.test(value)))
    return false
  const words = wordsOf(value)
  if (keepValue.test(value.trim().toLowerCase())) return true
  return (
    words.length < 7 &&
    words.some((word) => runTogether.test(word) || isNegation.test(word)) &&
    words.some((word) => runTogether.test(word) || isEnd.test(word))
  )
}

/** The key of the protecting label, as written; null if there is none. */
export const keepLabel = (labels: Readonly<Record<string, string>>): string | null => {
  for (const key in labels) {
    const value = labels[key]
    if (protects(key)) {
      if (typeof value !== 'string' || !denies(key, value)) return key
    } else if (typeof value === 'string' && (deniesEnd(key, value) || valueProtects(key, value))) return key
  }
  return null
}

/** One warning for each of a backend's `tags` that acts as a keep label. */
export const keepTagWarnings = (tags: Readonly<Record<string, string>> = {}): string[] =>
  Object.entries(tags)
    .filter(([key, value]) => keepLabel({ [key]: value }) !== null)
    .map(
      ([key]) =>
        `the tag "${key}" acts as a keep label, so sweeps will not delete this backend's orphans unless sweeps.policyLabels lists it`,
    )

/**
 * The labels that may keep a lease's orphan, regardless of the box's actual labels.
 * @param lease `labels` as JSON
 */
export const keepLabelsOfLease = (lease: { keep: number; labels: string }): Record<string, string> =>
  lease.keep === 1 ? { keep: 'true' } : (JSON.parse(lease.labels) as Record<string, string>)
