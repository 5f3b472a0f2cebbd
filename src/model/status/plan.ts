/** The status of a plan's entry, up to the outcome of its deletion, and of the plan as a whole. */
import type { PlanState } from '../sweep/plans.ts'
import type { ShownStatus } from '../wire/index.ts'
import type { Block } from './lease.ts'

/** A removal of a resource group or of a Swarm release. `cancelled`: it ended before it deleted anything. */
export interface Outcome {
  kind: 'deleting' | 'failing' | 'blocked' | 'deleted' | 'cancelled' | 'unverified'
  why: string | null
}

export type Progress =
  | { kind: 'pending' | 'changed' | 'outdated' }
  /** `by` names the hold, or who cancelled the plan and why. */
  | { kind: 'skipped' | 'cancelled'; by: string }
  | { kind: 'started'; outcome: Outcome | undefined }

const status = (code: string, text: string, tone: ShownStatus['tone'], why?: string | null): ShownStatus => ({
  code,
  text,
  tone,
  ...(why ? { why } : {}),
})

const startedStatus = (outcome: Outcome | undefined, blocks: readonly Block[]): ShownStatus => {
  if (outcome === undefined) return status('unknown', 'unknown', 'warn', 'its removal is not on record')
  const { kind, why } = outcome
  if (kind === 'deleted') return status(kind, 'deleted and verified', 'good')
  if (kind === 'cancelled') return status(kind, kind, 'over', why)
  if (kind === 'unverified') return status(kind, 'not fully deleted', 'warn', why)
  if (blocks[0] !== undefined) return status(blocks[0], blocks.join(', '), 'warn', kind === 'blocked' ? why : null)
  if (kind === 'blocked') return status(kind, 'deletion blocked', 'warn', why)
  return kind === 'failing' ? status(kind, 'deletion failing', 'bad', why) : status(kind, 'being deleted', 'busy', why)
}

export const entryStatus = (plan: PlanState, progress: Progress, blocks: readonly Block[]): ShownStatus => {
  switch (progress.kind) {
    case 'started':
      return startedStatus(progress.outcome, blocks)
    case 'cancelled':
      return status('cancelled', 'cancelled', 'over', `by ${progress.by}`)
    case 'skipped':
      return status('skipped', 'skipped', 'over', `blocked by ${progress.by}`)
    case 'changed':
      return status('skipped', 'skipped', 'over', 'changed since planning')
    case 'outdated':
      return status('outdated', 'outdated', 'over')
    case 'pending':
      if (blocks.includes('held')) return status('held', blocks.join(', '), 'warn', 'skipped unless the hold is lifted')
      if (blocks.includes('frozen')) return status('frozen', 'frozen', 'warn', 'not deleted until the freeze is lifted')
      if (plan === 'waiting') return status('waiting', 'needs approval', 'warn')
      return status('approved', 'approved', 'busy', 'starts after the next complete listing')
  }
}

const endedCodes = new Set(['deleted', 'cancelled', 'skipped', 'outdated', 'unverified'])

export const planStatus = (plan: PlanState, entries: readonly ShownStatus[]): ShownStatus => {
  const first = (code: string): ShownStatus | undefined => entries.find((entry) => entry.code === code)
  if (plan === 'waiting') return status(plan, plan, 'warn')
  if (plan === 'approved') return status(plan, plan, 'busy')
  if (first('failing')) return status('failing', 'failing', 'bad')
  if (!entries.every(({ code }) => endedCodes.has(code))) return status('unfinished', 'unfinished', 'busy')
  if (first('unverified')) return status('unverified', 'not fully deleted', 'warn')
  if (first('deleted')) return status('finished', 'finished', 'good')
  return first('cancelled') ?? first('outdated') ?? status('skipped', 'skipped', 'over')
}
