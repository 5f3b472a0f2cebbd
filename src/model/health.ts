/** A backend's health record: which of its work is failing, since when, and why. Times are in ms. */
import type { MachineSpec } from './provision/machine.ts'

type Work = 'creates' | 'checks' | 'sweeps'

interface Failure {
  /** `suspected`: one call has failed, which is no failure yet. */
  state: 'suspected' | 'failing'
  since: number
  lastAt: number
  error: string
  /** The `cellKey` of each cell that a sweep could not list. Missing if it listed nothing. */
  cells?: readonly string[] | undefined
}

export type Health = Partial<Record<Work, Failure>>

export type Observation =
  /** `isCertain`: the credentials were rejected, or several calls failed. */
  | ({ kind: 'failed'; work: Work; isCertain?: boolean } & Pick<Failure, 'error' | 'cells'>)
  | { kind: 'created' }
  /** A lease check has read its machines. `cells` are those that it listed completely. */
  | { kind: 'checked'; cells: readonly string[] }
  | { kind: 'swept' }

const dayMs = 86_400_000
/** A waiting create is retried every few seconds, so a known failure is rewritten only this often. */
const rewriteMs = 60_000

export const parseHealth = (json: string | null | undefined): Health => JSON.parse(json ?? '{}') as Health

/** Sweeps may be more than a day apart, and only a listing ends their failure. */
const recent = (health: Health, work: Work, now: number): Failure | undefined => {
  const failure = health[work]
  return failure && (work === 'sweeps' || now - failure.lastAt < dayMs) ? failure : undefined
}

const without = (health: Health, ...works: Work[]): Health =>
  works.some((work) => work in health)
    ? Object.fromEntries(Object.entries(health).filter(([work]) => !works.includes(work as Work)))
    : health

/** @returns `health` itself if nothing needs to be written */
export const nextHealth = (health: Health, seen: Observation, now: number): Health => {
  switch (seen.kind) {
    case 'created':
      return without(health, 'creates')
    case 'swept':
      return without(health, 'checks', 'sweeps')
    case 'checked': {
      const coversSweep = seen.cells.length > 0 && (health.sweeps?.cells ?? []).every((cell) => seen.cells.includes(cell))
      return coversSweep ? without(health, 'checks', 'sweeps') : without(health, 'checks')
    }
    case 'failed': {
      const { work, error, cells, isCertain } = seen
      const before = recent(health, work, now)
      if (before?.state === 'failing' && now - before.lastAt < rewriteMs) return health
      const state = before || isCertain ? 'failing' : 'suspected'
      return { ...health, [work]: { state, since: before?.since ?? now, lastAt: now, error, cells } }
    }
  }
}

export interface Running {
  hasLeases: boolean
  isSwept: boolean
  now: number
}

/** A failure is dropped once its work no longer runs, because nothing could clear it. Lease checks and sweeps both count as reads. */
export const failuresOf = (
  health: Health,
  { hasLeases, isSwept, now }: Running,
): { work: 'creates' | 'reads'; since: number; error: string }[] => {
  const failing = (work: Work, runs: boolean): Failure[] => {
    const failure = recent(health, work, now)
    return runs && failure?.state === 'failing' ? [failure] : []
  }
  const byWork = [
    ['creates', failing('creates', true)],
    ['reads', [...failing('sweeps', isSwept), ...failing('checks', hasLeases)]],
  ] as const
  return byWork.flatMap(([work, failures]) =>
    failures[0] ? [{ work, since: Math.min(...failures.map(({ since }) => since)), error: failures[0].error }] : [],
  )
}

/**
 * Whether a refused create says something about the account, and not only about the request, as a typing error or a rare type does.
 * @param defaultType the type that the backend tries first
 */
export const concernsAccount = (code: string, asked: MachineSpec & { hasServices: boolean }, defaultType: string | undefined): boolean => {
  const { type = defaultType, hasServices, ...others } = asked
  return code === 'credentials_invalid' || (type === defaultType && !hasServices && Object.keys(others).length === 0)
}
