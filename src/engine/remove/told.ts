/** What a person was told to end by hand, when something of that is gone by the next try: it is recalled, and what was told is said anew (orphans R97, leases R80). */
import type { Stopped } from '../../model/removal/stopped.ts'
import { findingsAbout } from '../../store/findings.ts'
import type { Tx } from '../../store/store.ts'
import { reportFinding } from '../record.ts'
import type { RemovalWork } from './load.ts'
import { leftOf, leftText } from './row.ts'

interface Told {
  /** Native ids, as they were told first. */
  told: readonly string[]
  at: number
  message: string
}

/** Of this removal, while it stands open. */
const toldOf = async (tx: Tx, { removal }: RemovalWork): Promise<Told | undefined> => {
  const rows = await findingsAbout(tx, 'instance', removal.instance_id)
  const row = rows.findLast((one) => one.code === 'removal-needs-person' && one.state === 'open')
  const evidence = row && (JSON.parse(row.evidence) as { removal?: string; left?: string[]; told?: string[] })
  if (!row || evidence?.removal !== removal.id) return undefined
  return { told: evidence.told ?? evidence.left ?? [], at: row.first_seen_at, message: row.message }
}

/**
 * @param error why it stops now
 * @returns the same with what a person was told to end of what is missing; that earlier word then names what is left
 */
export const recallTold = async (tx: Tx, work: RemovalWork, error: string, stopped: Stopped | null): Promise<string> => {
  if (stopped?.code !== 'unexplained-absence') return error
  const known = await toldOf(tx, work)
  const missing = stopped.missing.flatMap((one) => (one.nativeId !== null && known?.told.includes(one.nativeId) ? [one] : []))
  if (known === undefined || missing.length === 0) return error
  const { removal, attempt } = work
  const left = leftOf({ ...removal, stopped: JSON.stringify(stopped) }, attempt)
  const gone = missing.map((one) => `${one.kind} ${one.nativeId}`).join(', ')
  await reportFinding(tx, {
    code: 'removal-needs-person',
    project: removal.project,
    scope: removal.scope,
    target: { type: 'instance', id: removal.instance_id, name: removal.name },
    message: `The removal of instance ${removal.name} (${removal.instance_id}) was retried: ${gone} is gone and no longer needs manual deletion. Remaining: ${left.map(leftText).join(', ')}. They are deleted once the absence is acknowledged`,
    evidence: {
      ref: removal.ref,
      removal: removal.id,
      attempt: attempt.id,
      error,
      left: left.map((one) => one.nativeId),
      told: known.told,
    },
  })
  return `${error}; manual deletion of ${gone} was requested at ${new Date(known.at).toISOString()}. If that was done, confirm it with leasehold admin removals acknowledge ${removal.id}`
}
