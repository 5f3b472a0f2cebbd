import type { ShownStatus } from '../../model/wire/index.ts'
import { styleText } from 'node:util'
import { briefDuration } from '../../lib/duration.ts'
import { printable } from '../../lib/printable.ts'

export type Style = 'bold' | 'dim' | 'red' | 'green' | 'yellow'

export { printable }

/** JSON and a line break. It also escapes the control and direction characters that JSON allows in a string. */
export const jsonText = (value: unknown, indent?: number): string => {
  const escape = (character: string): string => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`
  return `${JSON.stringify(value, null, indent)}\n`.replace(/[\u007f-\u009f\u2028\u2029\u202a-\u202e\u2066-\u2069]/g, escape)
}

export const paint = (colours: boolean, style: Style, text: string): string =>
  colours ? styleText(style, text, { validateStream: false }) : text

/** How long ago or until: `5m ago`, `in 1h 5m`, `now`; `-` for nothing. */
export const relative = (time: string | null | undefined, nowMs: number): string => {
  if (time === null || time === undefined) return '-'
  const difference = Date.parse(time) - nowMs
  if (Number.isNaN(difference)) return printable(time)
  const size = briefDuration(Math.abs(difference))
  if (size === '0s') return 'now'
  return difference < 0 ? `${size} ago` : `in ${size}`
}

/** Rewrites the timestamps in a text as `2030-01-01 12:00:00 UTC (in 5m)`. */
export const readableTimes = (text: string, nowMs: number): string =>
  text.replace(
    /(\d{4}-\d\d-\d\d)T([\d:]{8})\.\d{3}Z/g,
    (time, day: string, clock: string) => `${day} ${clock} UTC (${relative(time, nowMs)})`,
  )

/** Fields for several values under one label. */
export const labelled = (label: string, values: readonly string[]): [string, string][] =>
  values.map((value, at) => [at === 0 ? label : '', value])

export const toneStyles: Record<ShownStatus['tone'], Style> = { good: 'green', busy: 'yellow', warn: 'yellow', bad: 'red', over: 'dim' }

export const stateStyle = (state: string): Style | null => {
  if (['active', 'busy', 'idle', 'ok', 'ready', 'running'].includes(state)) return 'green'
  if (['provisioning', 'pending', 'terminating', 'warning', 'preparing', 'removing', 'verifying', 'held', 'open'].includes(state))
    return 'yellow'
  if (['failed', 'error', 'missing', 'gave-up'].includes(state)) return 'red'
  return ['released', 'expired', 'terminated', 'gone', 'returned', 'resolved'].includes(state) ? 'dim' : null
}

export const labelsText = (labels: Readonly<Record<string, string>>): string =>
  Object.entries(labels)
    .map(([key, value]) => `${key}=${value}`)
    .join(' ')
