/**
 * The decision table for direct boxes: whether a box's labels show that it has expired. The table is data, so that `decideDirect` and the
 * shell version in `guard/table.ts` share one source. It only selects candidates: `cleanup` also needs the claim and a fresh read. It never
 * applies to a brokered box, whose labels are not updated.
 */
import { denyingWords } from '../labels/keep.ts'

/** Every result of the table, with its meaning. */
export const directReasons = {
  labels_unreadable: { action: 'skip', text: 'its labels cannot be read' },
  labels_missing: { action: 'skip', text: 'missing labels' },
  keep: { action: 'skip', text: 'its keep label protects it' },
  expiry_missing: { action: 'skip', text: 'expires_at is missing or is not a Unix timestamp in seconds' },
  not_expired: { action: 'skip', text: 'it has not expired' },
  in_use: { action: 'skip', text: 'it may be in use, and is not more than 12 hours past its expiry' },
  expired: { action: 'delete', text: 'it has expired' },
  stale: { action: 'delete', text: 'it is marked as in use, but expired more than 12 hours ago' },
  lease_ended: { action: 'delete', text: 'its lease has ended' },
} as const satisfies Record<string, { action: 'skip' | 'delete'; text: string }>
export type DirectReason = keyof typeof directReasons

export type DirectRule =
  | { kind: 'always'; reason: DirectReason }
  /** `past` once now > expiry + grace, in whole seconds; `before` until then. */
  | { kind: 'expiry'; graceSeconds: number; before: DirectReason; past: DirectReason }

export interface DirectTable {
  /** Values of `keep` that don't protect, once trimmed and in lower case. Every other value does. */
  notKept: readonly string[]
  /** `expires_at` is a decimal number of at most this many digits, without a leading zero. */
  expiryDigits: number
  /** States are in lower case. */
  rows: readonly { states: readonly string[]; rule: DirectRule }[]
  /** For any other state, or a missing one. */
  otherwise: DirectRule
}

const atExpiry: DirectRule = { kind: 'expiry', graceSeconds: 0, before: 'not_expired', past: 'expired' }

export const directTable: DirectTable = {
  notKept: ['', ...denyingWords],
  expiryDigits: 12,
  rows: [
    { states: ['running', 'provisioning'], rule: { kind: 'expiry', graceSeconds: 12 * 3600, before: 'in_use', past: 'stale' } },
    { states: ['leased', 'ready', 'active'], rule: atExpiry },
    { states: ['failed', 'released', 'expired'], rule: { kind: 'always', reason: 'lease_ended' } },
  ],
  otherwise: atExpiry,
}

export interface DirectDecision {
  action: 'skip' | 'delete'
  reason: DirectReason
  /** The reason as readable text. */
  why: string
}

// ASCII only, as in a shell with the C locale: this code and the shell version must read a value the same way.
const lower = (text: string): string => text.replace(/[A-Z]/g, (letter) => letter.toLowerCase())
const trimmed = (text: string): string => text.replace(/^[ \t-\r]+|[ \t-\r]+$/g, '')
const expiryPattern = new RegExp(`^[1-9][0-9]{0,${directTable.expiryDigits - 1}}$`)

export const ruleOf = (state: string): DirectRule =>
  directTable.rows.find((row) => row.states.includes(lower(state)))?.rule ?? directTable.otherwise

/** How long after `expires_at` the table first says `delete` for this state. It counts whole seconds. */
export const graceMsOf = (state: string): number => {
  const rule = ruleOf(state)
  return rule.kind === 'expiry' ? (rule.graceSeconds + 1) * 1000 : 0
}

const reasonOf = (labels: Readonly<Record<string, string>> | null, nowSeconds: number): DirectReason => {
  if (labels === null) return 'labels_unreadable'
  if (Object.keys(labels).length === 0) return 'labels_missing'
  const { keep = '', state = '', expires_at: expiry = '' } = labels
  if (!directTable.notKept.includes(lower(trimmed(keep)))) return 'keep'
  const rule = ruleOf(state)
  if (rule.kind === 'always') return rule.reason
  if (!expiryPattern.test(expiry)) return 'expiry_missing'
  return nowSeconds > Number(expiry) + rule.graceSeconds ? rule.past : rule.before
}

/** @param labels null if they could not be read, which is different from having none */
export const decideDirect = (labels: Readonly<Record<string, string>> | null, nowMs: number): DirectDecision => {
  const reason = reasonOf(labels, Math.floor(nowMs / 1000))
  const { action, text } = directReasons[reason]
  return { action, reason, why: text }
}
