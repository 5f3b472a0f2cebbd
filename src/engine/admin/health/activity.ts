/** Leases and deletions by hour. */
import { iso } from '../../../lib/iso-time.ts'
import type { ActivityView } from '../../../model/wire/index.ts'
import { deletionsByHour, hourMs, leasesByHour } from '../../../store/activity.ts'
import type { Actor } from '../../actor.ts'
import type { EngineContext } from '../../context.ts'
import { requireKnown } from '../../reports/validate-filters.ts'

/** Oldest first. The last hour is the current one. */
export const readActivity = async (context: EngineContext, actor: Actor, hours: number, named?: string): Promise<ActivityView[]> => {
  const since = (Math.floor((await context.store.now()) / hourMs) - hours + 1) * hourMs
  return context.store.read(async (session) => {
    const project = await requireKnown(context, session, actor, { project: named })
    const [leases, deletions] = [await leasesByHour(session, project, since), await deletionsByHour(session, project, since)]
    return Array.from({ length: hours }, (_, index) => {
      const from = since + index * hourMs
      const deleted = deletions.get(from)
      return {
        from: iso(from),
        leasesCreated: leases.get(from) ?? 0,
        deletions: deleted?.count ?? 0,
        meanDeletionSeconds: deleted ? deleted.meanMs / 1000 : null,
        longestDeletionSeconds: deleted ? deleted.longestMs / 1000 : null,
      }
    })
  })
}
