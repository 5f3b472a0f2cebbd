/** Reads a box that is in use, kept or due for deletion from its provider, for its explanation. */
import { needsFreshRead, withFreshRead, type FreshRead, type RecordedBox } from '../../model/explain/fresh-read.ts'
import type { EngineContext } from '../context.ts'
import type { Watched } from '../groups/watched.ts'
import { readKeeping, readPartly } from '../keeping/read.ts'
import { findGroup } from '../groups/subject.ts'
import type { Explained } from './types.ts'

const readMs = 10_000

const readGroup = async (context: EngineContext, group: Watched, signal: AbortSignal): Promise<FreshRead> => {
  const subject = { ...group, readsProtection: true } as const
  const inTime = AbortSignal.any([signal, AbortSignal.timeout(readMs)])
  try {
    const read = await readKeeping(context, subject, inTime)
    return 'error' in read ? { ...read, keeping: await readPartly(context, subject, inTime) } : { keeping: read }
  } catch {
    return { error: 'its rate limit is used up' }
  }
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
  const group = outlook && (await findGroup(context, key.ref, key.attemptId))
  if (!group || !outlook) return explained
  const { attempt, provider, lease } = group
  const removal = group.removal?.facts.removal
  const box: RecordedBox = {
    isInUse: reason === 'tracked.bound' || reason === 'held.retained',
    isKept: attempt.kept_since !== null,
    machine: group.machine,
    askedId: key.nativeId,
    removedLeaseId: group.removal && lease?.id,
    installation: removal?.attempt.installation,
    snapshots:
      removal?.kind === 'orphan' && !['exhausted', 'verifying'].includes(removal.phase) ? removal.evidence?.found?.members : undefined,
    visibleAt: attempt.opened_at + provider.visibilitySeconds * 1000,
    canRearm: provider.rearm !== undefined,
    hasFixedLabels: provider.hasFixedLabels === true,
    expectsKeepLabel: context.direct === true || lease?.keep === 1,
  }
  if (!needsFreshRead(outlook, box)) return explained
  const read = await readGroup(context, group, signal)
  const now = await context.store.now()
  return { ...explained, ...withFreshRead({ tree, heldBack, outlook }, { ...box, ...read, now }) }
}
