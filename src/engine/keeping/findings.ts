/** The findings about what is kept from deletion. */
import { reminderMs } from '../../model/keeping/report.ts'
import { appendEvents } from '../../store/events.ts'
import { findingsAbout, markReported } from '../../store/findings.ts'
import type { Tx } from '../../store/store.ts'
import { event, reportFinding, resolveAbout, type FindingAbout } from '../record.ts'

/** They are resolved once the deletion resumes. */
export const keptCodes = ['kept', 'kept-overdue', 'backstop-due'] as const

/** Opens or updates the finding, resolves the other one, and repeats its event once a day unless it was dismissed. */
export const reportKeptFinding = async (tx: Tx, finding: FindingAbout<'kept' | 'kept-overdue'>): Promise<void> => {
  const { code, target, project, message } = finding
  const open = (await findingsAbout(tx, target.type, target.id)).filter(({ state }) => state === 'open')
  const other = code === 'kept' ? 'kept-overdue' : 'kept'
  if (open.some((row) => row.code === other)) await resolveAbout(tx, target.type, [target.id], other)
  const before = open.find((row) => row.code === code)
  if (before?.message !== message) return reportFinding(tx, finding)
  if (before.dismissed_at !== null || tx.now < (before.reported_at ?? 0) + reminderMs) return
  await markReported(tx, before.id)
  const targets = [{ type: 'finding', id: before.id, name: code }, target, ...(finding.alsoTargets ?? [])]
  await appendEvents(tx, [event(tx, 'finding.standing', { code, message, timesSeen: before.times_seen }, { project, targets })])
}

export const resolveKept = async (tx: Tx, instanceIds: readonly string[]): Promise<void> => {
  for (const code of keptCodes) await resolveAbout(tx, 'instance', instanceIds, code)
}
