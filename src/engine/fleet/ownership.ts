/**
 * Reports a fleet box whose ownership no longer verifies, and excludes it from leasing until it verifies again. It is never deleted
 * automatically.
 */
import { resourceKey } from '../../model/removal/identity.ts'
import type { ResourceIdentity } from '../../providers/contract.ts'
import { unlocked } from '../../store/due.ts'
import { updateInstance } from '../../store/instances.ts'
import type { EngineContext } from '../context.ts'
import type { RowLock } from '../pipeline/index.ts'
import { reload, type ProvisionWork } from '../provision/load.ts'
import { reportFinding, resolveAbout } from '../record.ts'

const recheckMs = 60_000

const keyOf = ({ instance }: ProvisionWork, identity: ResourceIdentity): string =>
  resourceKey(instance.provider, identity.location, identity.nativeId)

export const reportOwnershipConflict = (
  context: EngineContext,
  lock: RowLock,
  work: ProvisionWork,
  identity: ResourceIdentity,
  why: string,
): Promise<void> =>
  context.store.write(async (tx) => {
    const fresh = await reload(tx, lock, work)
    if (!fresh) return
    const { instance, fleet } = fresh
    await updateInstance(tx, instance.id, { ...unlocked(tx.now + recheckMs), checked_at: null })
    const key = keyOf(fresh, identity)
    await reportFinding(tx, {
      code: 'contradiction',
      project: instance.project,
      scope: identity.scope,
      target: { type: 'resource', id: key, name: key },
      message: `a box of fleet ${fleet?.name ?? instance.fleet} was excluded from the pool and will not be modified: ${why}`,
      evidence: { ref: instance.ref, instance: instance.id, fleet: instance.fleet, why },
    })
  })

/** Resolves the finding, if any, after a read has verified ownership. */
export const resolveOwnershipConflict = (context: EngineContext, work: ProvisionWork, identity: ResourceIdentity): Promise<void> =>
  work.instance.checked_at === null
    ? context.store.write((tx) => resolveAbout(tx, 'resource', [keyOf(work, identity)], 'contradiction'))
    : Promise.resolve()
