/** Groups equal findings of the review queue, and orders the groups by cost. */
import { iso } from '../../lib/iso-time.ts'
import { findingCodes, type FindingCode } from '../codes.ts'
import { byCost, sumByCurrency, toMicros } from '../cost.ts'
import { verdictReasons, type VerdictReason } from '../sweep/verdict-reasons.ts'
import type { Price, ReviewGroupView } from '../wire/index.ts'

export interface ReviewSubject {
  findingID: string
  name: string
  /** The prices of its machines, by resource key. */
  prices: ReadonlyMap<string, Price | null>
}

export interface ReviewEntry {
  code: FindingCode
  reason: string | null
  plan: string | null
  message: string
  since: number
  subjects: readonly ReviewSubject[]
}

const mostSubjects = 3

/** A machine that several findings are about counts once. */
const costOf = (subjects: readonly ReviewSubject[]): ReviewGroupView['perHour'] => {
  const prices = [...new Map(subjects.flatMap((subject) => [...subject.prices])).values()].filter((price) => price !== null)
  return sumByCurrency(prices.map(({ currency, perHour }) => ({ currency, micros: toMicros(perHour) })))
}

const groupOf = (entries: readonly ReviewEntry[]): ReviewGroupView => {
  const { code, reason, plan, message, since } = entries[0] as ReviewEntry
  const shared = verdictReasons[reason as VerdictReason]?.text ?? findingCodes[code]
  const subjects = entries.flatMap((entry) => entry.subjects)
  const shown = byCost(subjects, (subject) => costOf([subject])).slice(0, mostSubjects)
  return {
    code,
    message: entries.every((entry) => entry.message === message) ? message : shared,
    findings: entries.length,
    since: iso(since),
    perHour: costOf(subjects),
    planID: plan,
    subjects: shown.map(({ findingID, name }) => ({ findingID, name })),
    moreSubjects: subjects.length - shown.length,
  }
}

/** Among groups of equal cost, the oldest comes first. */
export const reviewGroups = (entries: readonly ReviewEntry[]): ReviewGroupView[] => {
  const oldestFirst = entries.toSorted((a, b) => a.since - b.since)
  const groups = Map.groupBy(oldestFirst, ({ code, reason, plan }) => `${code} ${reason} ${plan}`)
  return byCost([...groups.values()].map(groupOf), ({ perHour }) => perHour)
}
