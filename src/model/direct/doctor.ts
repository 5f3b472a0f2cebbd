/** Turns a dry run of `cleanup` into `doctor` checks, grouped by remedy. */
import type { CleanupReason, CleanupReport, CleanupRow } from './cleanup.ts'
import type { DoctorCheck } from '../wire/index.ts'

interface Topic {
  name: string
  level: 'warning' | 'error'
  /** The problem with this box or claim; null if it has none under this topic. */
  trouble: (row: CleanupRow) => string | null
  fine: string
  remedy: string
  /** Replaces the remedy for some reasons. */
  remedyByReason?: Partial<Record<CleanupReason, string>>
  remedyByProvider?: Partial<Record<string, string>>
  /** Replaces a remedy that names `cleanup`, which would skip a held box, and delete the boxes that still wait. */
  remedyByStop?: (stop: string, row: CleanupRow) => string
}

const byReason =
  (...reasons: CleanupReason[]) =>
  (row: CleanupRow): string | null =>
    reasons.includes(row.reason) ? row.why : null

const topics: readonly Topic[] = [
  {
    name: 'claims without a box',
    level: 'warning',
    trouble: byReason('gone', 'never_made', 'absence_unproved'),
    fine: 'none found',
    remedy: 'run "leasehold cleanup", which removes a claim once the deletion of its box is verified',
    remedyByStop: (stop, { reason }) =>
      reason === 'never_made'
        ? 'nothing was created for it, so it needs no action'
        : `run "${stop}", which removes the claim once the deletion of its box is verified`,
  },
  {
    name: 'boxes without a claim',
    level: 'warning',
    trouble: byReason('unclaimed'),
    fine: 'none found',
    remedy: 'adopt the boxes that are yours; in a shared account, some may belong to other users',
  },
  {
    name: 'unverified boxes',
    level: 'error',
    trouble: (row) => (row.reason === 'labels_unreadable' || (row.action === 'report' && row.reason !== 'unclaimed') ? row.why : null),
    fine: 'none found',
    remedy: 'cleanup skips these: check the credentials and "leasehold admin claims show", or release the lease with "leasehold stop"',
    remedyByReason: {
      duplicate: 'delete it at the provider, because no command of direct mode does',
      removal_closed: '"leasehold status ID" names the remaining resources, and the claim file is claims/ID.json in the data folder',
    },
  },
  {
    name: 'overdue boxes',
    level: 'warning',
    trouble: (row) => (row.action === 'delete' || row.reason === 'held' ? row.why : null),
    fine: 'none found',
    remedy: 'run "leasehold cleanup" to delete it',
    remedyByStop: (stop, { reason }) => `${reason === 'held' ? 'once the block is lifted, run' : 'run'} "${stop}" to delete it`,
  },
  {
    name: 'guards',
    level: 'warning',
    trouble: ({ guard }) => (guard?.kind === 'unarmed' ? `not armed: ${guard.why}` : null),
    fine: 'no unarmed guard found',
    remedy: `these boxes will not stop automatically: unpause any that are paused, try "leasehold heartbeat" if their labels are readable, or delete them and any services' data with "leasehold stop"`,
    remedyByProvider: { hetzner: 'keep the computer that created it on, so that its watcher can delete it, or run "leasehold stop" there' },
  },
]

interface AdviceFacts {
  /** The command that deletes one box. */
  stopOf: (leaseID: string) => string
  /** An expired box may still be waiting. */
  mayWait: boolean
}

/** One check for each problem of each box, so that none hides another. An empty result is only ok if everything could be read. */
export const directChecks = ({ decisions, problems }: CleanupReport, { stopOf, mayWait }: AdviceFacts): DoctorCheck[] => {
  const gaps = problems.map((message): DoctorCheck => ({
    name: 'inventory',
    level: 'error',
    message,
    remedy: 'fix the reported access problem or file; until then, these checks may miss boxes',
  }))
  const unseen = problems.length > 0 || decisions.some(({ reason }) => reason === 'unreadable' || reason === 'other_account')
  const checks = topics.flatMap((topic): DoctorCheck[] => {
    const { name, level, remedyByStop } = topic
    const found = decisions.flatMap((row) => {
      const why = topic.trouble(row)
      const who = [row.leaseID ?? row.cloudID, row.slug && `(${row.slug})`].filter(Boolean).join(' ')
      const needsStop = mayWait || row.reason === 'held'
      const usual = topic.remedyByReason?.[row.reason] ?? topic.remedyByProvider?.[row.provider ?? ''] ?? topic.remedy
      const remedy = needsStop && remedyByStop && row.leaseID !== null ? remedyByStop(stopOf(row.leaseID), row) : usual
      return why === null ? [] : [{ name, level, message: `${who}: ${why}`, remedy }]
    })
    return found.length > 0 || unseen ? found : [{ name, level: 'ok', message: topic.fine, remedy: null }]
  })
  return [...gaps, ...checks]
}
