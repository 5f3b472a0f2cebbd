/** The end of a direct lease. The box goes by the one removal path; the claim goes after the proof, inside the lock (leases R92, R111). */
import { claimTime, claimUse, isReady, type Claim } from '../../model/direct/claim-file.ts'
import { decideDirect } from '../../model/direct/table.ts'
import { LeaseholdError } from '../../model/errors.ts'
import type { DirectEvidence } from '../../model/removal/evidence.ts'
import type { LeaseView } from '../../model/wire/index.ts'
import type { LockedClaim } from '../../store/claims.ts'
import { evidenceOf } from '../remove/ended.ts'
import { leaseFacts } from '../facts.ts'
import { releaseLease } from '../leases/release.ts'
import { openRemovals } from '../remove/open.ts'
import { failLease } from '../provision/end.ts'
import { loadProvision } from '../provision/load.ts'
import { lookAtBox, moveLabels } from './box.ts'
import { underClaim, type Door } from './session.ts'
import { drive, resume } from './run-steps.ts'
import { isGone, loadRecord, requireClaim, viewDirect, type LeaseRecord } from './record.ts'

/** Works on what was ordered. Without a proof the claim stays. */
export const finish = async (door: Door, file: LockedClaim, claim: Claim | null, waitMs: number): Promise<LeaseRecord> => {
  const record = await drive(door, file.leaseID, { waitMs })
  if (claim !== null && isGone(record)) file.remove(claim)
  return record
}

/**
 * An expiry that was ordered before and did not go through now stands on this order, but evidence that the audit already holds is never rewritten.
 * @param direct missing: its holder asks, so its labels no longer protect it
 */
const reorder = async ({ context, actor }: Door, { removals }: LeaseRecord, direct?: DirectEvidence): Promise<void> => {
  const evidence = evidenceOf({ actor: actor.name, ...(direct ? { direct } : {}) })
  for (const { id } of removals.filter((row) => row.cause === 'expired')) {
    await context.store.write(async ({ db }) => {
      const audited = await db.selectFrom('audit').select('id').where('removal_id', '=', id).executeTakeFirst()
      const values = { cause: direct ? 'expired' : 'released', ...(audited ? {} : { evidence }) }
      await db.updateTable('removals').set(values).where('id', '=', id).execute()
    })
  }
}

/** Its clock gave it up, or its box is gone. */
export const orderExpiry = async (door: Door, record: LeaseRecord, direct: DirectEvidence): Promise<void> => {
  const { instance, lease, attempt } = record
  await reorder(door, record, direct)
  await door.context.store.write((tx) => openRemovals(tx, [{ instance, lease, attempt, cause: 'expired', actor: door.actor.name, direct }]))
}

/** Nobody was given the box: the lease fails, and whatever its create made is looked up and taken back (decisions 3). */
export const orderRollback = ({ context, actor }: Door, { instance, lease, attempt }: LeaseRecord, why: string): Promise<void> =>
  context.store.write(async (tx) => {
    const work = await loadProvision(tx, instance.id, tx.now)
    if (work) await failLease(tx, work, 'create_interrupted', why)
    if (instance.state === 'busy') await openRemovals(tx, [{ instance, lease, attempt, cause: 'create-interrupted', actor: actor.name }])
  })

export interface DirectRelease {
  /** Missing: unless it is kept. */
  delete?: boolean
  /** Also if another repository has claimed it. */
  reclaim?: boolean
}

const isKept = async (door: Door, record: LeaseRecord): Promise<boolean> => {
  const sight = await lookAtBox(door, record)
  if (sight.kind !== 'present' || sight.labels === null) return record.lease.keep === 1
  return decideDirect(sight.labels, await door.context.store.now()).reason === 'keep'
}

const claimedHere = async (door: Door, file: LockedClaim, claim: Claim, intent: 'use' | 'reclaim'): Promise<Claim> => {
  const use = claimUse(claim, door.repoRoot, intent)
  if (use.kind === 'refused')
    throw new LeaseholdError(
      'claim_refused',
      `lease ${claim.leaseID} is claimed by ${use.owner}. Stop it from there, or run "leasehold stop ${claim.leaseID} --reclaim"`,
    )
  if (use.kind === 'ours') return claim
  return file.write(claim, { ...claim, repoRoot: door.repoRoot, claimedAt: claimTime(await door.context.store.now()) })
}

/**
 * leases R92. Does at once all that needs no waiting; `continueDirect` does the rest.
 * @throws LeaseholdError not_found, claim_refused, lease_not_ready, and those of `releaseLease`
 */
export const releaseDirect = (door: Door, leaseID: string, input: DirectRelease): Promise<LeaseView> =>
  underClaim(door, leaseID, async (file) => {
    const record = await loadRecord(door, leaseID)
    if (isGone(record) && file.read().kind === 'none') return viewDirect(door, leaseID)
    const claim = await claimedHere(door, file, requireClaim(file, record), input.reclaim === true ? 'reclaim' : 'use')
    const remove = input.delete ?? !(await isKept(door, record))
    if ((await file.hasLiveRun()) && remove && input.delete === undefined && record.instance.state === 'busy')
      throw new LeaseholdError(
        'claim_refused',
        `another run is still using ${leaseID}. The box expires once it is idle; "leasehold stop ${leaseID}" deletes it now`,
      )
    if (remove) await reorder(door, record)
    else if (!isReady(claim))
      throw new LeaseholdError(
        'lease_not_ready',
        `${leaseID} never became ready, so it can't be kept; "leasehold stop ${leaseID}" deletes it`,
      )
    else if (record.lease.state === 'active' && record.instance.state === 'busy')
      await moveLabels(door, record, { ...leaseFacts(record.lease), state: 'released', keep: true })
    await resume(door, record)
    await releaseLease(door.context, door.actor, leaseID, { delete: remove })
    await finish(door, file, claim, 0)
    return viewDirect(door, leaseID)
  })

/** Takes the steps that have come due of a removal that this command ordered. */
export const continueDirect = (door: Door, leaseID: string): Promise<void> =>
  underClaim(door, leaseID, async (file) => {
    const record = await loadRecord(door, leaseID)
    if (!isGone(record)) await finish(door, file, requireClaim(file, record), 0)
  })
