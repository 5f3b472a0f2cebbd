/**
 * Filters for the findings, leases and instances that reports show. They never affect deletion. Each tests one field; there is no query
 * language. A row for which a filter cannot be evaluated is shown and marked, never dropped.
 */

/** A missing field does not filter. */
export interface ReportFilter {
  owner?: string | undefined
  kind?: string | undefined
  /** `key=value`, exactly. */
  label?: string | undefined
  olderThanSeconds?: number | undefined
}

/** What is known about one row. Null means unknown. */
export interface ReportFacts {
  owner: string | null
  ownerName?: string | null | undefined
  /** The kind of each of its resources. */
  kinds: readonly string[] | null
  /** Kinds that it may also have: companions of its resource that are not recorded. */
  perhapsKinds?: readonly string[]
  /** The labels of each of its resources; a null entry is unreadable. */
  labels: readonly (Readonly<Record<string, string>> | null)[] | null
}

export type Unknown = 'owner' | 'kind' | 'label'
/** The filters that cannot be evaluated for the row; null if a filter excludes it. */
export type Shown = readonly Unknown[] | null

export interface Label {
  key: string
  value: string
}
/** Null unless the text is `key=value`. */
export const parseLabel = (text: string): Label | null => {
  const at = text.indexOf('=')
  return at < 1 ? null : { key: text.slice(0, at), value: text.slice(at + 1) }
}

/** Findings store this in place of a value that looks like a secret. */
export const maskedValue = '***'

type Answer = 'yes' | 'no' | 'unknown'

const labelAnswer = (labels: ReportFacts['labels'], wanted: Label | null): Answer => {
  if (labels === null) return 'unknown'
  if (wanted !== null && labels.some((one) => one !== null && Object.hasOwn(one, wanted.key) && one[wanted.key] === wanted.value))
    return 'yes'
  const isMasked =
    wanted !== null && labels.some((one) => one !== null && Object.hasOwn(one, wanted.key) && one[wanted.key] === maskedValue)
  return isMasked || labels.includes(null) ? 'unknown' : 'no'
}

const kindAnswer = ({ kinds, perhapsKinds = [] }: ReportFacts, wanted: string): Answer => {
  if (kinds?.includes(wanted)) return 'yes'
  return kinds === null || perhapsKinds.includes(wanted) ? 'unknown' : 'no'
}

/** A name that two people share is followed by the owner. */
const ownerAnswer = ({ owner, ownerName }: ReportFacts, wanted: string): Answer => {
  if (owner === null) return 'unknown'
  return owner === wanted || ownerName === wanted || ownerName === `${wanted} (${owner})` ? 'yes' : 'no'
}

export const shownBy = (filter: ReportFilter, facts: ReportFacts): Shown => {
  const answers: [Unknown, Answer][] = []
  if (filter.owner !== undefined) answers.push(['owner', ownerAnswer(facts, filter.owner)])
  if (filter.kind !== undefined) answers.push(['kind', kindAnswer(facts, filter.kind)])
  if (filter.label !== undefined) answers.push(['label', labelAnswer(facts.labels, parseLabel(filter.label))])
  if (answers.some(([, answer]) => answer === 'no')) return null
  return answers.filter(([, answer]) => answer === 'unknown').map(([name]) => name)
}
