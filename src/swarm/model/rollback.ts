/** Shows in a plan which undeclared objects prune will keep for a rollback. */
import type { Observed } from './diff/observed.ts'
import type { PlanEntry, ReleasePlan } from './diff/plan.ts'
import { specUses } from './sweep/wanted.ts'

/** An update makes the service's current spec its previous one. */
export const keepForRollback = (plan: ReleasePlan, { services }: Observed): ReleasePlan => {
  const targets = plan.entries.flatMap(({ kind, name, action, id }) => {
    const service = kind === 'service' && action !== 'delete' && services.ok ? services.list.find(({ ID }) => ID === id) : undefined
    return service === undefined ? [] : [{ name, spec: action === 'update' ? service.Spec : service.PreviousSpec }]
  })
  const entries = plan.entries.map((entry): PlanEntry => {
    const { kind, name, action, id } = entry
    if (action !== 'delete' || kind === 'volume' || id === null) return entry
    const user = targets.find(({ spec }) => specUses(spec, { kind, name, id }))
    return user === undefined
      ? entry
      : { ...entry, action: 'kept', why: `no longer declared, but needed to roll back service ${user.name}` }
  })
  return { ...plan, entries }
}
