/**
 * `leasehold cleanup` (leases R94-R100). Claims are read before the providers are listed (case A5). Each lease is then judged under its claim's lock, by that
 * unchanged claim and a fresh read, and removed before the lock is let go.
 */
import { errorText } from '../../lib/redact.ts'
import { isDirectClaim, sameClaim, type Claim, type ClaimRead } from '../../model/direct/claim-file.ts'
import { adoptAdvice, authorityOf } from '../../model/direct/claim.ts'
import {
  changesSomething,
  decideCleanup,
  verdictOf,
  type CleanupFacts,
  type CleanupReport,
  type CleanupRow,
  type CleanupVerdict,
} from '../../model/direct/cleanup.ts'
import { clockProblems, surelyReached } from '../../model/direct/time.ts'
import { isLeaseId } from '../../model/ids.ts'
import { isLive } from '../../model/lease.ts'
import { ClaimLockTimeout } from '../../store/claim-lock.ts'
import type { LockedClaim } from '../../store/claims.ts'
import { retryGivenUp } from '../../store/removals.ts'
import { progressOf } from '../remove/row.ts'
import { listDirect, unloadedBackends, type ListedBox, type Listing } from './backends.ts'
import { lookAtBox } from './box.ts'
import { timeOf, type Door } from './session.ts'
import { resume } from './run-steps.ts'
import { finish, orderExpiry, orderRollback } from './end.ts'
import { findRecord, heldBack, isGone, leaseOfRef, recordedOf, unfinishedLeases, type LeaseRecord } from './record.ts'

export interface CleanupInput {
  mode: 'report' | 'delete'
  provider?: string | undefined
  /** How long to wait for the proof of each removal. */
  waitMs: number | ((provider: string) => number)
}

interface Pass extends CleanupInput {
  door: Door
  /** As they were before the listing. */
  claims: Map<string, Claim>
  listings: Listing[]
}

/** Long enough for a heartbeat to finish, too short for a create. */
const lockWaitMs = 1_000
const atOnce = 8

const blank = { leaseID: null, slug: null, provider: null, cloudID: null, guard: null, outcome: null, error: null }

const isUnchanged = (before: Claim | undefined, read: ClaimRead): boolean =>
  read.kind === 'claim' ? before !== undefined && sameClaim(before, read.claim) : before === undefined

const removalOf = ({ lease, instance, attempt, removals }: LeaseRecord): CleanupFacts['removal'] => {
  const own = removals.find((row) => row.attempt_id === attempt.id)
  if (own?.cause === 'expired') return own.accepted_at !== null || progressOf(own).length > 0 ? 'begun' : 'expiring'
  if (instance.state === 'terminating' || instance.state === 'terminated') return removals.length > 0 ? 'ordered' : 'closed'
  return isLive(lease.state) || lease.release_deletes === 0 ? 'none' : 'ordered'
}

const isOf = ({ head }: ListedBox, { attempts }: LeaseRecord): boolean =>
  attempts.some(
    (one) => one.scope === head.resource.scope && (one.token === head.fixedAttemptToken || one.immutable_id === head.resource.immutableId),
  )

const judge = async (
  pass: Pass,
  record: LeaseRecord,
  known: Pick<CleanupFacts, 'claim' | 'nowMs' | 'liveRun'>,
): Promise<CleanupVerdict & Partial<CleanupRow>> => {
  if (isGone(record)) return verdictOf('gone')
  const listed = pass.listings.flatMap(({ boxes }) => boxes.filter((box) => isOf(box, record)))
  const own = pass.listings.find(({ backend }) => backend === record.lease.backend)
  const sight = await lookAtBox(pass.door, record)
  const members = listed.flatMap((box) => box.members)
  const verdict = decideCleanup({
    ...known,
    sight,
    removal: removalOf(record),
    listingGap: own ? own.gap : `backend ${record.lease.backend} was removed`,
    heldBy: await heldBack(pass.door, record, members),
  })
  return { ...verdict, guard: sight.kind === 'present' ? sight.guard : null }
}

const order = async (door: Door, record: LeaseRecord, claim: Claim | null, { reason, why }: CleanupVerdict, at: number): Promise<void> => {
  if (isGone(record)) return
  if (claim === null || reason === 'create_interrupted') await orderRollback(door, record, why)
  else if (reason !== 'removal_unfinished') await orderExpiry(door, record, { why, claimRevision: claim.revision, at })
  // No sweep comes after a direct removal that was given up.
  for (const row of record.removals) if (row.state === 'gave-up') await door.context.store.write((tx) => retryGivenUp(tx, row))
  await resume(door, record)
}

const outcomeOf = (record: LeaseRecord): Pick<CleanupRow, 'outcome' | 'error'> => {
  if (isGone(record)) return { outcome: 'gone', error: null }
  const stopped = record.removals.find((row) => row.held_by !== null || (row.failed_at !== null && row.state !== 'verifying'))
  if (!stopped) return { outcome: 'pending', error: record.removals[0]?.error ?? record.attempt.error }
  const why = stopped.held_by === null ? (stopped.error ?? 'no reason given') : `blocked by ${stopped.held_by}`
  return { outcome: 'failed', error: `${why}; see "leasehold admin removals show ${stopped.id}"` }
}

/** Null: there is nothing to say of it any more. */
const cleanLocked = async (pass: Pass, file: LockedClaim): Promise<(CleanupVerdict & Partial<CleanupRow>) | null> => {
  const { door } = pass
  const read = file.read()
  const record = await findRecord(door, file.leaseID)
  if (read.kind === 'none' && (record === null || isGone(record))) return null
  if (!isUnchanged(pass.claims.get(file.leaseID), read)) return verdictOf('claim_changed')
  const authority = authorityOf(file.leaseID, read, record && recordedOf(record))
  const neverMade = read.kind === 'none' && record?.attempts.every((one) => one.called_at === null && one.native_id === null) === true
  if (authority.kind === 'refused' && !neverMade) return { ...verdictOf(authority.reason), why: authority.why }
  if (record === null) return null
  const claim = authority.kind === 'claimed' ? authority.claim : null
  const now = surelyReached(await timeOf(door))
  const verdict =
    claim === null ? verdictOf('never_made') : await judge(pass, record, { claim, nowMs: now, liveRun: await file.hasLiveRun() })
  if (pass.mode === 'report' || !changesSomething(verdict)) return verdict
  try {
    await order(door, record, claim, verdict, now)
    const waitMs = typeof pass.waitMs === 'number' ? pass.waitMs : pass.waitMs(record.lease.provider)
    return { ...verdict, ...outcomeOf(await finish(door, file, claim, waitMs)) }
  } catch (error) {
    return { ...verdict, outcome: 'failed', error: errorText(error) }
  }
}

const cleanOne = async (pass: Pass, leaseID: string): Promise<CleanupRow[]> => {
  const result = await pass.door.claims
    .locked(leaseID, (file) => cleanLocked(pass, file), lockWaitMs)
    .catch((error: unknown) => (error instanceof ClaimLockTimeout ? verdictOf('busy') : verdictOf('unreadable', errorText(error))))
  if (result === null) return []
  const record = await findRecord(pass.door, leaseID)
  const { slug, provider, cloudID } = record ? recordedOf(record) : (pass.claims.get(leaseID) ?? blank)
  return [{ ...blank, leaseID, slug, provider, cloudID, ...result }]
}

/** Boxes that no lease of this database made, whatever their labels say. */
const strangers = async ({ door, listings, claims }: Pass, told: readonly CleanupRow[]): Promise<CleanupRow[]> => {
  const rows: CleanupRow[] = []
  for (const { provider, boxes } of listings) {
    for (const box of boxes) {
      const { labels, tags, resource, guard = null } = box.head
      // A box that another command removed during the listing shows no labels, and is ours all the same.
      const said =
        labels?.['lease'] ?? (await leaseOfRef(door, tags.ref)) ?? told.find((row) => row.cloudID === resource.nativeId)?.leaseID ?? ''
      const leaseID = isLeaseId(said) ? said : null
      const record = await findRecord(door, said)
      if (record === null ? claims.get(said)?.cloudImmutableID === resource.immutableId : isOf(box, record)) continue
      const verdict =
        record === null
          ? verdictOf('unclaimed', leaseID === null ? 'its labels name no lease' : adoptAdvice(`${leaseID} --provider ${provider.name}`))
          : verdictOf('not_ours', 'it has the labels of a lease that did not create it')
      rows.push({
        ...blank,
        leaseID,
        slug: labels?.['slug'] ?? null,
        provider: provider.name,
        cloudID: resource.nativeId,
        guard,
        ...verdict,
      })
    }
  }
  return rows
}

/**
 * One failure does not stop the rest (leases R99). In `report` mode no box, claim or lease is changed.
 * @throws LeaseholdError bad_request for an unknown provider
 */
export const cleanupDirect = async (door: Door, input: CleanupInput): Promise<CleanupReport> => {
  const files = door.claims.list()
  const wanted = ({ provider }: { provider: string }): boolean => input.provider === undefined || provider === input.provider
  const claimed = files.claims.filter((claim) => isDirectClaim(claim) && wanted(claim)).map((claim) => claim.leaseID)
  const recorded = (await unfinishedLeases(door)).filter(wanted).map((lease) => lease.id)
  const listings = await listDirect(door, input.provider)
  const pass: Pass = { ...input, door, listings, claims: new Map(files.claims.map((claim) => [claim.leaseID, claim])) }
  const queue = new Set([...claimed, ...recorded]).values()
  const rows: CleanupRow[] = []
  const work = async (): Promise<void> => {
    for (const leaseID of queue) rows.push(...(await cleanOne(pass, leaseID)))
  }
  await Promise.all(Array.from({ length: atOnce }, work))
  return {
    version: 1,
    dryRun: input.mode === 'report',
    decisions: [...rows, ...(await strangers(pass, rows))].toSorted((a, b) => (a.leaseID ?? '').localeCompare(b.leaseID ?? '')),
    problems: [
      ...clockProblems(await timeOf(door)),
      ...listings.flatMap(({ gap }) => gap ?? []),
      ...(await unloadedBackends(door, input.provider)),
      ...files.problems.map(({ file, problem }) => `${file} ${problem}`),
      ...(files.problemsOmitted > 0 ? [`${files.problemsOmitted} more claim files can't be used`] : []),
    ],
  }
}
