/** The findings that belong to a removal. */
import { resourceKey, type Identity } from '../../model/removal/identity.ts'
import { identitiesOf, plannedOf } from '../../model/removal/record.ts'
import { isOpenRemoval } from '../../model/removal/state.ts'
import type { FinishStep } from '../../model/removal/steps.ts'
import { readEvidence } from '../../model/findings/evidence.ts'
import { rowsIn } from '../../store/bulk.ts'
import { findingsAbout, listFindings, openAmong, type About } from '../../store/findings.ts'
import { lockInstances } from '../../store/instances.ts'
import { removalsByIds, type RemovalRow } from '../../store/removals.ts'
import type { Session, Tx } from '../../store/store.ts'
import { keptCodes, resolveKept } from '../keeping/findings.ts'
import { resolveAbout } from '../record.ts'
import { reportOnInstance } from './pass.ts'

const reviewCodes = ['unexplained-absence', 'removal-needs-person', 'removal-stuck'] as const

const keysOf = ({ provider }: RemovalRow, members: readonly Identity[]): string[] =>
  members.map((one) => resourceKey(provider, one.location, one.nativeId))

/** The ids of the removals that an open `contradiction` finding names, or that have its resource as a member. An operator may close them. */
export const contradictedRemovals = async (session: Session, removals: readonly RemovalRow[]): Promise<Set<string>> => {
  const findings = []
  for (const project of new Set(removals.map((row) => row.project)))
    findings.push(...(await listFindings(session, { project, state: 'open', codes: ['contradiction'], limit: 5000 })))
  const named = new Set(findings.map((row) => readEvidence(row).removal))
  const targets = new Set(findings.map((row) => `${row.scope} ${row.target_id}`))
  const isTarget = (row: RemovalRow): boolean =>
    keysOf(row, [...identitiesOf(row), ...plannedOf(row)]).some((key) => targets.has(`${row.scope} ${key}`))
  return new Set(removals.filter((row) => named.has(row.id) || isTarget(row)).map((row) => row.id))
}

/** Resolves the findings that asked for a review of these removals, unless another removal of the same instance still needs one. */
export const resolveReviews = async (tx: Tx, removals: readonly Pick<RemovalRow, 'id' | 'instance_id'>[]): Promise<void> => {
  const reviewed = new Set(removals.map((row) => row.id))
  const instances = new Set(removals.map((row) => row.instance_id))
  for (const row of await rowsIn(tx, 'removals', 'instance_id', [...instances]))
    if (!reviewed.has(row.id) && row.due_at === null && row.lock_owner === null && isOpenRemoval(row.state))
      instances.delete(row.instance_id)
  for (const code of [...reviewCodes, 'backstop-lost', 'host-idle'] as const) await resolveAbout(tx, 'instance', [...instances], code)
  await resolveKept(tx, [...instances])
}

/** Opens a finding for a stopped removal whose finding was resolved by hand. Does nothing if the row has changed since it was read. */
export const reopenReview = async (tx: Tx, read: RemovalRow): Promise<void> => {
  await lockInstances(tx, [read.instance_id])
  const [row] = await removalsByIds(tx, [read.id])
  if (row?.lock_fence !== read.lock_fence || row.state !== read.state || row.due_at !== read.due_at) return
  const findings = await findingsAbout(tx, 'instance', row.instance_id)
  if (findings.some((one) => one.state === 'open' && reviewCodes.some((code) => code === one.code))) return
  await reportOnInstance(tx, row, 'removal-needs-person', `the deletion of ${row.name} is still stopped: ${row.error}`)
}

/** Resolves the findings that the removal's failures opened. */
export const resolveFailures = async (tx: Tx, { instance_id: id, refusal }: RemovalRow): Promise<void> => {
  await resolveAbout(tx, 'instance', [id], 'removal-stuck')
  if (refusal === 'blocked') await resolveAbout(tx, 'instance', [id], 'removal-needs-person')
}

/** Resolves the findings about deleted resources. Usually none is open, which takes one query to see. */
export const resolveGone = async (tx: Tx, finished: readonly { removal: RemovalRow; step: FinishStep }[]): Promise<void> => {
  const gone = finished.map((one) => ({ ...one, keys: keysOf(one.removal, [one.step.proofs[0].identity, ...identitiesOf(one.removal)]) }))
  const keysIn = (some: typeof gone): string[] => some.flatMap(({ keys }) => keys)
  const about = (codes: readonly About['code'][], targetType: string, ids: readonly string[]): About[] =>
    codes.flatMap((code) => [...new Set(ids)].map((targetId) => ({ code, targetType, targetId })))
  const leaseIds = gone.flatMap(({ removal }) => removal.lease_id ?? [])
  const open = await openAmong(tx, [
    ...about(['contradiction', 'orphan', 'protected'], 'resource', keysIn(gone)),
    ...about(['missing'], 'resource', keysIn(gone.filter(({ removal }) => removal.cause === 'vanished' || removal.cause === 'box-ended'))),
    ...about(['retained-overdue'], 'lease', leaseIds),
    ...about(
      [...reviewCodes, ...keptCodes, 'backstop-lost', 'host-idle'],
      'instance',
      gone.map(({ removal }) => removal.instance_id),
    ),
  ])
  const targets = new Set(open.map((one) => one.targetId))
  const hasFinding = (id: string): boolean => targets.has(id)
  // By account, because another one may have the same ids.
  for (const some of Map.groupBy(gone, ({ removal }) => `${removal.scope} ${removal.project}`).values()) {
    const { project, scope } = (some[0] as (typeof gone)[number]).removal
    const undisputed = some.filter(({ step }) => step.contradictions.length === 0)
    await resolveAbout(tx, 'resource', keysIn(undisputed).filter(hasFinding), 'contradiction', { project, scope })
    for (const code of ['orphan', 'protected', 'missing'] as const)
      await resolveAbout(tx, 'resource', keysIn(some).filter(hasFinding), code, { project, scope })
  }
  await resolveAbout(tx, 'lease', leaseIds.filter(hasFinding), 'retained-overdue')
  await resolveReviews(
    tx,
    gone.map(({ removal }) => removal).filter((row) => hasFinding(row.instance_id)),
  )
}
