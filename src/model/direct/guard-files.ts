/**
 * The files, all in one folder, through which a provider and the guard of a direct box communicate. `guard/script.ts` is the guard's side.
 *
 * - `labels`: a first line `clock BOOT OFFSET`, one `key=value` per line, and a last line `end`, so that a partial file is ignored. OFFSET
 * plus the seconds since that boot gives the time by the writer's clock.
 * - `status`: one line from the guard: `armed`, `unarmed WHY` or `ended WHY`.
 * - `ending`: created just before the guard reads the labels for the last time. If it is absent after a write of the labels, the guard will
 * see that write.
 */
import { movingKeys } from './labels.ts'

export const guardFiles = { labels: 'labels', status: 'status', ending: 'ending' } as const
/** In bytes. Leasehold never writes a larger file. */
export const largestGuardFile = 16_384

/** A heartbeat replaces `armed` with `asked`, and wakes the guard. Only a guard that still works writes its own status back. */
export const guardProbe = { asked: 'armed asked', unanswered: 'unarmed its guard does not answer', polls: 600, pollMs: 5 } as const

export type GuardState =
  | { kind: 'armed' }
  /** The box exists and will not stop automatically. */
  | { kind: 'unarmed'; why: string; neverStarted?: true }
  /** The box has stopped, by its guard or otherwise. */
  | { kind: 'ended'; why: string }
  /** This provider's boxes have no guard. */
  | { kind: 'none'; why: string }

type Labels = Readonly<Record<string, string>>

/** The labels that can change, and those that the guard checks before it trusts the file. */
const filedKeys: readonly string[] = ['leasehold', 'provider', ...movingKeys]

/** The `labels` file without its first line. @throws for a value that would not stay on its line */
export const labelLines = (labels: Labels): string => {
  const filed = Object.entries(labels).filter(([key]) => filedKeys.includes(key))
  const bad = filed.find(([, value]) => value.includes('\n') || value.includes('\0'))
  if (bad) throw new Error(`cannot write the label ${bad[0]}: its value contains a line break or a NUL byte`)
  return `${filed.map(([key, value]) => `${key}=${value}\n`).join('')}end\n`
}

/** The first line of the `labels` file. It is rounded so that the guard may be up to two seconds late, and is never early. */
export const clockLine = (boot: string, nowMs: number, uptimeSeconds: number): string =>
  `clock ${boot} ${Math.floor(nowMs / 1000) - Math.floor(uptimeSeconds) - 1}\n`

/**
 * A box's current labels. Null if the file is missing or incomplete: the labels from creation are outdated, so they are never a fallback.
 * @param created the labels that the box was created with
 */
export const currentLabels = (created: Labels, file: string | null): Record<string, string> | null => {
  const [, body] = /^clock [^\n]*\n((?:[^=\n]*=[^\n]*\n)*)end\n$/.exec(file ?? '') ?? []
  if (body === undefined) return null
  const filed = [...body.matchAll(/([^=\n]*)=([^\n]*)\n/g)].map(([, key = '', value = '']) => [key, value] as const)
  return Object.fromEntries([
    ...Object.entries(created).filter(([key]) => !filedKeys.includes(key)),
    ...filed.filter(([key]) => filedKeys.includes(key)),
  ])
}

export interface GuardRead {
  /** The guard's process. `lost`: it has exited, but other processes of the box still run. */
  process: 'running' | 'paused' | 'lost' | 'stopped'
  /** The `status` file; null: it can't be read. */
  status: string | null
  labels: Labels | null
}

/** A guard is armed only if it is running, reports `armed`, and has readable labels. */
export const guardState = ({ process, status, labels }: GuardRead): GuardState => {
  // Printable ASCII only: code in the box may have written this, and it is printed to a terminal.
  const [, word, why = ''] = /^(armed|unarmed|ended)(?: ([ -~]{1,200}))?\n$/.exec(status ?? '') ?? []
  if (process === 'paused') return { kind: 'unarmed', why: 'the box and its guard are paused' }
  if (process === 'lost') return { kind: 'unarmed', why: 'its guard has exited, but commands are still running in the box' }
  if (word === 'ended') return { kind: 'ended', why: `its guard stopped it: ${why}` }
  if (process === 'stopped') return { kind: 'ended', why: 'the box is not running' }
  if (labels === null) return { kind: 'unarmed', why: 'its labels cannot be read' }
  if (word === 'armed') return { kind: 'armed' }
  return { kind: 'unarmed', why: word === undefined ? 'its guard has not reported a status' : why }
}
