/** Members that are gone without a confirmed delete call: their cause for the receipt, and the grace period of a vanished machine's disks. */
import { hardEnd } from '../../model/clocks.ts'
import { resourceKey } from '../../model/removal/index.ts'
import { wholeKey } from '../../model/removal/member-key.ts'
import { absenceCause, removalPolicy, type MissingMemberPolicy } from '../../model/removal/missing-member.ts'
import type { Provider, ResourceIdentity } from '../../providers/contract.ts'
import { calledMembers } from '../../store/audit.ts'
import { appendEvents } from '../../store/events.ts'
import { leaseById } from '../../store/leases.ts'
import type { Store, Tx } from '../../store/store.ts'
import { leaseFacts } from '../facts.ts'
import type { RowLock } from '../pipeline.ts'
import { backstopSeconds } from '../rearm.ts'
import { event } from '../record.ts'
import { targetsOf } from './apply.ts'
import { applyWait } from './wait.ts'
import type { Absent } from './judge.ts'
import type { RemovalWork } from './load.ts'
import { isRecordedMachine, orderOf, stoppedOf } from './row.ts'

/** A partial create never was a complete group, so its missing members stop nothing. */
export const policyOf = ({ config, removal, attempt }: RemovalWork): MissingMemberPolicy =>
  removalPolicy(attempt.native_id === null && attempt.members !== null ? {} : config, removal.version, stoppedOf(removal))

/** A retained box has its TTL extended, and a direct box has a guard instead. */
const ttlFiredAt = async (store: Store, { removal }: RemovalWork, provider: Provider): Promise<number | null> => {
  const { lease_id: id } = removal
  if (id === null || removal.cause === 'vanished' || orderOf(removal)?.direct !== undefined) return null
  const lease = await store.read((session) => leaseById(session, id))
  if (!lease || lease.retained_at !== null) return null
  const at = hardEnd(leaseFacts(lease)) + backstopSeconds(provider) * 1000
  return at <= (await store.now()) ? at : null
}

/** @returns why the member is gone, as far as is known; null if the provider confirmed this removal's delete call */
export const causeOf = async (
  store: Store,
  work: RemovalWork,
  provider: Provider,
  identity: ResourceIdentity,
  read: Absent,
): Promise<string | null> => {
  const { answered, unanswered } = await store.read((session) => calledMembers(session, work.removal.id))
  if (answered.has(wholeKey(identity))) return null
  const isMachine = isRecordedMachine(work.attempt, identity)
  return absenceCause({
    providerReason: read.terminated?.reason ?? (isMachine ? orderOf(work.removal)?.vanished?.reason : null) ?? null,
    unanswered: unanswered.has(wholeKey(identity)),
    ttlFiredAt: isMachine ? await ttlFiredAt(store, work, provider) : null,
  })
}

export const withCause = (proof: string, cause: string | null): string => (cause === null ? proof : `${proof}; ${cause}`)

const holdCommand = ({ removal }: RemovalWork, { location, nativeId }: ResourceIdentity): string =>
  `leasehold hold add ${resourceKey(removal.provider, location, nativeId)} --reason TEXT`

/** Written with the binding, so that the command is shown for the whole grace period. */
export const announceDiskWait = (tx: Tx, work: RemovalWork, disks: readonly ResourceIdentity[], until: number): Promise<void> =>
  appendEvents(
    tx,
    disks.map((disk) =>
      event(
        tx,
        'removal.disk-waits',
        { cloudId: disk.nativeId, until: new Date(until).toISOString(), command: holdCommand(work, disk) },
        { project: work.removal.project, targets: targetsOf(work) },
      ),
    ),
  )

/** Postpones the removal until the grace period of `disk` ends. */
export const applyDiskWait = (tx: Tx, lock: RowLock, work: RemovalWork, disk: ResourceIdentity, until: number): Promise<void> => {
  const why = `the machine vanished for an unknown cause, so ${disk.kind} ${disk.nativeId} is kept until ${new Date(until).toISOString()}. To keep it longer: ${holdCommand(work, disk)}`
  return applyWait(tx, lock, work, until, why)
}
