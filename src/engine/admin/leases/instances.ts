/** Reads instances, limited to the projects that the token can see. */
import { byId } from '../../../lib/by-id.ts'
import { LeaseholdError } from '../../../model/errors.ts'
import type { InstanceState, InstanceView } from '../../../model/wire/index.ts'
import { shownBy, type ReportFilter } from '../../../model/reports/filter.ts'
import { boundKinds, findInstance, listInstances as list } from '../../../store/instances.ts'
import { leasesOf } from '../../../store/leases.ts'
import { requireFull, seesProject, type Actor } from '../../actor.ts'
import type { EngineContext } from '../../context.ts'
import { requireKnown, requireLabel } from '../../reports/validate-filters.ts'
import { companionsOf, conditionsOf, marked } from '../../reports/marks.ts'
import { instanceViews } from '../../leases/views.ts'

/** Newest first. */
export const listInstances = async (
  context: EngineContext,
  actor: Actor,
  input: ReportFilter & { state?: InstanceState; project?: string; limit: number },
): Promise<InstanceView[]> => {
  requireFull(actor)
  const now = await context.store.now()
  return context.store.read(async (session) => {
    const project = await requireKnown(context, session, actor, input)
    const rows = await list(session, {
      project,
      state: input.state ?? null,
      report: conditionsOf(context.providers, input, now),
      limit: input.limit,
    })
    const views = await instanceViews(session, rows)
    if (rows.length === 0 && input.label !== undefined) await requireLabel(session, project, input.label)
    if (input.owner === undefined && input.kind === undefined && input.label === undefined) return views
    const kinds = await boundKinds(
      session,
      rows.map((row) => row.id),
    )
    const leases = byId(await leasesOf(session, rows))
    return views.map((view) => {
      const lease = leases.get(view.leaseID ?? '')
      const kind = kinds.get(view.id)
      const labels = lease === undefined ? null : [JSON.parse(lease.labels) as Record<string, string>]
      const perhapsKinds = companionsOf(context.providers, view.provider)
      const who = { owner: lease?.owner ?? null, ownerName: lease?.owner_name }
      return marked(view, shownBy(input, { ...who, kinds: kind === undefined ? null : [kind], perhapsKinds, labels }))
    })
  })
}

/**
 * @param key an id or a ref
 * @throws LeaseholdError not_found, also for an instance of another project
 */
export const getInstance = async (context: EngineContext, actor: Actor, key: string): Promise<InstanceView> => {
  requireFull(actor)
  return context.store.read(async (session) => {
    const row = await findInstance(session, key)
    if (!row || !seesProject(actor, row.project))
      throw new LeaseholdError(
        'not_found',
        `instance "${key}" was not found, or this token cannot read it; see "leasehold admin instances"`,
      )
    return (await instanceViews(session, [row]))[0] as InstanceView
  })
}
