/** Reasons to refuse an apply before its first change, so that an apply that cannot finish never starts. */
import { adoptHint, adopts } from './adoption.ts'
import type { PlanEntry, ReleasePlan } from './diff/plan.ts'

const entryText = ({ kind, name, action, why, isAdoptable }: PlanEntry): string | null => {
  if (isAdoptable) return null
  if (action === 'taken') return `${kind} ${name}: ${why ?? 'the name is in use'}. Delete it, declare it as external, or use another name`
  return action === 'blocked' ? `${kind} ${name}: ${why ?? 'cannot be changed'}` : null
}

/**
 * One sentence for each reason to refuse the plan, with the next step.
 * @param onRecord whether the Swarm has records of the release
 */
export const refusalsOf = (plan: ReleasePlan, onRecord: boolean): string[] => {
  const missing = plan.missing.map(
    ({ kind, name }) => `external ${kind} ${name} was not found on the Swarm: create it first, or declare it in the release`,
  )
  const unknown = plan.unknown.map(({ kind, why }) => `the ${kind}s could not be listed, so nothing is applied: ${why}`)
  // Someone else deploys a stack under this name. An adoption is approved with these services in its plan.
  const unmanaged =
    onRecord || adopts(plan)
      ? []
      : plan.entries.filter((one) => one.kind === 'service' && one.action === 'unmanaged').map((one) => one.name)
  const adoptable = plan.entries.filter((one) => one.isAdoptable).map(({ kind, name }) => `${kind} ${name}`)
  const adoption =
    adoptable.length === 0
      ? []
      : [`stack ${plan.release} exists, and no record shows that this release created ${adoptable.join(', ')}: ${adoptHint}`]
  const fix = adoptable.length > 0 ? 'adopting the stack leaves them as they are' : 'remove that stack first, or rename the release'
  const stack = unmanaged.length === 0 ? [] : [`stack ${plan.release} already has unmanaged services (${unmanaged.join(', ')}): ${fix}`]
  return [...missing, ...unknown, ...adoption, ...stack, ...plan.entries.map(entryText).filter((one) => one !== null)]
}
