/** The status of a plan's entry, up to the outcome of its deletion, and of the plan as a whole. */
import { iso } from '../../lib/iso-time.ts'
import type { PlanState } from '../sweep/plans.ts'
import type { ShownStatus } from '../wire/index.ts'
import type { Block } from './lease.ts'

/** A removal of a resource group or of a Swarm release. `cancelled`: it ended before it deleted anything. */
export interface Outcome {
  kind: 'deleting' | 'failing' | 'blocked' | 'deleted' | 'cancelled' | 'unverified'
  why: string | null
}

/** What an unapproved entry waits for. `time`: a sweep at or after `at` starts it without approval. */
export type Wait = { for: 'approval' } | { for: 'mode'; mode: string } | { for: 'time'; at: number | null }

export type Progress =
  | { kind: 'changed' | 'outdated' }
  | { kind: 'pending'; wait: Wait }
  /** It went without this plan: by another removal, or without any. */
  | { kind: 'elsewhere'; outcome: Outcome }
  | { kind: 'vanished'; at: number }
  /** `by` names the hold, or who cancelled the plan and why. */
  | { kind: 'skipped' | 'cancelled'; by: string }
  | { kind: 'started'; outcome: Outcome | undefined }

const status = (code: string, text: string, tone: ShownStatus['tone'], why?: string | null): ShownStatus => ({
  code,
  text,
  tone,
  ...(why ? { why } : {}),
})

const afterFreeze = 'deleted once the freeze is lifted'

const startedStatus = (outcome: Outcome | undefined, blocks: readonly Block[]): ShownStatus => {
  if (outcome === undefined) return status('unknown', 'unknown', 'warn', 'its removal is not on record')
  const { kind, why } = outcome
  if (kind === 'deleted') return status(kind, 'deleted and verified', 'good')
  if (kind === 'cancelled') return status(kind, kind, 'over', why)
  if (kind === 'unverified') return status(kind, 'not fully deleted', 'warn', why)
  if (blocks.join() === 'frozen') return status('frozen', 'frozen', 'warn', afterFreeze)
  if (blocks[0] !== undefined) return status(blocks[0], blocks.join(', '), 'warn', kind === 'blocked' ? why : null)
  if (kind === 'blocked') return status(kind, 'deletion blocked', 'warn', why)
  return kind === 'failing' ? status(kind, 'deletion failing', 'bad', why) : status(kind, 'being deleted', 'busy', why)
}

const vanishedWhy = (at: number): string => `a read at ${iso(at)} did not find it, and Leasehold made no delete call`

/** Continues "The resource ...". */
export const vanishedText = (at: number): string => `is gone: ${vanishedWhy(at)}`

const waitStatus = (wait: Wait): ShownStatus => {
  if (wait.for === 'approval') return status('waiting', 'needs approval', 'warn')
  if (wait.for === 'mode') return status('reported', 'reported', 'warn', `not deleted in ${wait.mode} mode`)
  const when = wait.at === null ? 'once the daily limit has room' : `by the first sweep from ${iso(wait.at)}`
  return status('scheduled', 'scheduled', 'busy', `deleted ${when}, if it is then within the limits`)
}

export const entryStatus = (plan: PlanState, progress: Progress, blocks: readonly Block[]): ShownStatus => {
  switch (progress.kind) {
    case 'started':
      return startedStatus(progress.outcome, blocks)
    case 'elsewhere':
      return { ...startedStatus(progress.outcome, blocks), code: 'elsewhere', why: 'not by this plan' }
    case 'vanished':
      return status('elsewhere', 'gone', 'over', vanishedWhy(progress.at))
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
      if (blocks.includes('frozen'))
        return status('frozen', 'frozen', 'warn', plan === 'approved' ? afterFreeze : 'not deleted until the freeze is lifted')
      if (plan === 'waiting') return waitStatus(progress.wait)
      return status('approved', 'approved', 'busy', 'starts after the next complete listing')
  }
}

const endedCodes = new Set(['deleted', 'cancelled', 'skipped', 'outdated', 'unverified', 'elsewhere'])
const sparedCodes = new Set(['held', 'cancelled', 'skipped', 'outdated', 'elsewhere'])

/** Whether the plan, once it is approved, deletes this entry. */
export const isDeletedByPlan = ({ status: entry }: { status?: ShownStatus }): boolean => !sparedCodes.has(entry?.code ?? '')

export const planStatus = (plan: PlanState, entries: readonly ShownStatus[]): ShownStatus => {
  const first = (code: string): ShownStatus | undefined => entries.find((entry) => entry.code === code)
  const due = entries.filter(({ code }) => !sparedCodes.has(code))
  if (plan === 'waiting' && due.length === 0) return status('empty', 'nothing to approve', 'over')
  if (plan === 'waiting' && due.every(({ code }) => code === 'scheduled')) return status('scheduled', 'scheduled', 'busy')
  if (plan === 'waiting') return status(plan, plan, 'warn')
  if (plan === 'approved') return status(plan, plan, 'busy')
  if (first('failing')) return status('failing', 'failing', 'bad')
  if (!entries.every(({ code }) => endedCodes.has(code))) return status('unfinished', 'unfinished', 'busy')
  if (first('unverified')) return status('unverified', 'not fully deleted', 'warn')
  if (first('deleted')) return status('finished', 'finished', 'good')
  return first('cancelled') ?? first('outdated') ?? status('skipped', 'skipped', 'over')
}
