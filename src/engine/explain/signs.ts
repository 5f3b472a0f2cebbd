/** Reads a box that is in use, kept or due for deletion from its provider, for its explanation. */
import { redact } from '../../lib/redact.ts'
import { closeCommand, removeBackendCommand } from '../../model/account.ts'
import type { Blocker, MachineEnd } from '../../model/explain/forecast.ts'
import { needsFreshRead, withFreshRead, type FreshRead, type RecordedBox } from '../../model/explain/fresh-read.ts'
import { advice, step, type Step } from '../../model/explain/next-step.ts'
import { withOutsideChanges } from '../../model/explain/outside-changes.ts'
import type { WaiverPlan } from '../../model/removal/group-ownership.ts'
import { named } from '../../model/removal/identity.ts'
import { whyOutOfReach } from '../backends/account.ts'
import type { EngineContext } from '../context.ts'
import { type Watched, isInUse } from '../groups/watched.ts'
import { checkOwnership, manualRemedy, mayWaive } from '../groups/ownership.ts'
import { readKeeping, readPartly, type Keeping } from '../keeping/read.ts'
import { findGroup } from '../groups/subject.ts'
import { readMachine } from '../leases/check-machine.ts'
import type { Explained } from './types.ts'

const readMs = 10_000

const liftOf = (group: Watched, keeping: Keeping, { firm }: WaiverPlan): Step => {
  const name = group.lease?.id ?? group.attempt.instance_id
  if (firm.length > 0 || !mayWaive(group)) return advice(`Restore the tags, or ${manualRemedy(group, keeping)}`)
  return step(
    `discard ${name} --reason TEXT`,
    `approve the deletion without those tags${group.removal ? '' : ', once the lease has ended'}`,
  )
}

/** Unreadable tags are a failed read, which a removal retries. */
const conflictsOf = async (context: EngineContext, group: Watched, keeping: Keeping): Promise<Blocker[]> => {
  const ownership = await checkOwnership(context, group, keeping)
  return ownership.problems
    .filter(({ member }) => member.labels !== null)
    .map(({ member, why }) => ({
      kind: 'review',
      what: redact(`${named(member.resource)}: ${why}`),
      until: null,
      lift: liftOf(group, keeping, ownership),
    }))
}

/** A not-found may be a stale read, so for a box in use it is left to the lease's check, which needs two. */
const machineEndOf = async (
  context: EngineContext,
  group: Watched,
  { members }: Keeping,
  signal: AbortSignal,
): Promise<MachineEnd | undefined> => {
  const { machine, attempt, provider } = group
  const found = members.find(({ resource }) => resource.immutableId === machine?.immutableId)
  if (found?.ended !== undefined) return { state: 'ended', reason: redact(found.ended) }
  if (found || machine === null) return undefined
  const { read, reason } = await readMachine(group, machine, signal)
  const isVisible = (await context.store.now()) > attempt.opened_at + provider.visibilitySeconds * 1000
  return read === 'terminated' || (read === 'not-found' && isVisible && (group.removal || group.standing !== 'own'))
    ? { state: 'gone', reason }
    : undefined
}

const readGroup = async (context: EngineContext, group: Watched, signal: AbortSignal): Promise<FreshRead> => {
  const removal = group.removal?.facts.removal
  // A removal that no sweep ordered ignores the doubts about an orphan, even if a sweep has reported its machine.
  const standing = removal?.kind === 'unleased' && removal.phase !== 'exhausted' ? 'own' : group.standing
  const subject = { ...group, standing, readsProtection: true } as const
  const inTime = AbortSignal.any([signal, AbortSignal.timeout(readMs)])
  try {
    const read = await readKeeping(context, subject, inTime)
    const keeping = 'error' in read ? await readPartly(context, subject, inTime) : read
    const isAccountInDoubt = keeping.members.every(({ resource }) => resource.scope !== group.attempt.scope) && !inTime.aborted
    const outOfReach = isAccountInDoubt ? await whyOutOfReach(context, group.attempt, group.attempt.scope) : null
    if (outOfReach !== null) return { error: outOfReach, outOfReach }
    const machineEnd = await machineEndOf(context, group, keeping, inTime)
    if ('error' in read) return { ...read, keeping, machineEnd }
    return { keeping, machineEnd, conflicts: await conflictsOf(context, group, read) }
  } catch {
    return { error: 'its rate limit is used up' }
  }
}

const exitCommandOf = (group: Watched): string => {
  const { removal, lease, instance, attempt } = group
  if (removal) return closeCommand(removal.row.id)
  if (lease && isInUse(group)) return `leasehold stop ${lease.id}`
  if (instance && instance.state !== 'terminated') return closeCommand(instance.id)
  return removeBackendCommand({ project: attempt.project, name: attempt.backend })
}

export interface GroupKey {
  ref: string
  /** Null: the ref's newest attempt that may still have resources. */
  attemptId: string | null
  /** The resource that the user asked about; null for a lease or another record. */
  nativeId: string | null
}

export const withSigns = async (context: EngineContext, explained: Explained, key: GroupKey, signal: AbortSignal): Promise<Explained> => {
  const { tree, heldBack, outlook, reason } = explained
  const found = outlook && (await findGroup(context, key.ref, key.attemptId))
  if (!found || !outlook) return explained
  // Once an unrecorded orphan's machine has ended, only its finding still names it.
  const reported = found.standing === 'orphan' && !found.removal ? found.known?.find(({ kind }) => kind === found.provider.ownerKind) : null
  const group = { ...found, machine: found.machine ?? reported ?? null }
  const { attempt, provider, lease } = group
  const removal = group.removal?.facts.removal
  const row = group.removal?.row
  const box: RecordedBox = {
    isInUse: reason === 'tracked.bound' || reason === 'held.retained',
    isKept: attempt.kept_since !== null,
    machine: group.machine,
    askedId: key.nativeId,
    removedLeaseId: group.removal && lease?.id,
    mayBeSent: row !== undefined && (row.lock_owner !== null || row.started_at !== null),
    snapshots:
      removal?.kind === 'orphan' && !['exhausted', 'verifying'].includes(removal.phase) ? removal.evidence?.found?.members : undefined,
    plannedIds: removal?.kind === 'orphan' && removal.phase !== 'exhausted' ? removal.planned.map(({ nativeId }) => nativeId) : undefined,
    visibleAt: attempt.opened_at + provider.visibilitySeconds * 1000,
    canRearm: provider.rearm !== undefined,
    backstopEndsStopped: provider.backstopEndsStopped === true,
    backstopCascades: provider.exec !== true,
    exitCommand: exitCommandOf(group),
    hasFixedLabels: provider.hasFixedLabels === true,
    expectsKeepLabel: context.direct === true || lease?.keep === 1,
  }
  if (!needsFreshRead(outlook, box)) return explained
  const read = await readGroup(context, group, signal)
  const now = await context.store.now()
  const facts = { ...box, ...read, now }
  return { ...explained, ...withOutsideChanges(withFreshRead({ tree, heldBack, outlook }, facts), facts) }
}
