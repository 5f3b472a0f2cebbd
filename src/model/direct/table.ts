/**
 * The decision table of direct boxes (leases R95, R104): whether a box's labels say that its time is up. The table is data, so that `decideDirect` and the shell
 * rendering in `guard/table.ts` are made from one source. It only nominates: `cleanup` also needs the claim and a fresh read (leases R96). It never judges a
 * brokered box, whose labels don't move.
 */
import { denyingWords } from '../keep.ts'

/** Every answer of the table, with what it means. */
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
  /** `expires_at` is a decimal number of at most so many digits, without a leading zero. */
  expiryDigits: number
  /** States are in lower case. */
  rows: readonly { states: readonly string[]; rule: DirectRule }[]
  /** For any other state, and for none. */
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
  /** The reason, for people. */
  why: string
}

// ASCII only, as in a shell with the C locale: both renderings must read a value alike.
const lower = (text: string): string => text.replace(/[A-Z]/g, (letter) => letter.toLowerCase())
const trimmed = (text: string): string => text.replace(/^[ \t-\r]+|[ \t-\r]+$/g, '')
const expiryPattern = new RegExp(`^[1-9][0-9]{0,${directTable.expiryDigits - 1}}$`)

export const ruleOf = (state: string): DirectRule =>
  directTable.rows.find((row) => row.states.includes(lower(state)))?.rule ?? directTable.otherwise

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

/** leases R95. @param labels null: they could not be read, which is not the same as none (case I2) */
export const decideDirect = (labels: Readonly<Record<string, string>> | null, nowMs: number): DirectDecision => {
  const reason = reasonOf(labels, Math.floor(nowMs / 1000))
  const { action, text } = directReasons[reason]
  return { action, reason, why: text }
}
