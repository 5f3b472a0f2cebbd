/** Why an apply of a release is refused before its first change: what can't be done whole is not begun (prune 2.3, 2.4, R79). */
import type { PlanEntry, ReleasePlan } from './diff/plan.ts'

const entryText = ({ kind, name, action, why }: PlanEntry): string | null => {
  if (action === 'taken')
    return `${kind} ${name}: ${why ?? 'the name is in use'}. Existing objects are not adopted: delete it, or use another name`
  return action === 'blocked' ? `${kind} ${name}: ${why ?? 'cannot be changed'}` : null
}

/**
 * Each a sentence with what to do; empty: nothing stands against it.
 * @param onRecord whether the Swarm has records of the release
 */
export const refusalsOf = (plan: ReleasePlan, onRecord: boolean): string[] => {
  const missing = plan.missing.map(
    ({ kind, name }) => `external ${kind} ${name} was not found on the Swarm: create it first, or declare it in the release`,
  )
  const unknown = plan.unknown.map(({ kind, why }) => `the ${kind}s could not be listed, so nothing is applied: ${why}`)
  // Of a stack that somebody else deployed under this name: both would write the same services in turn.
  const strangers = onRecord
    ? []
    : plan.entries.filter((one) => one.kind === 'service' && one.action === 'unmanaged').map((one) => one.name)
  const stack =
    strangers.length === 0
      ? []
      : [`stack ${plan.release} already has unmanaged services (${strangers.join(', ')}): remove that stack first, or rename the release`]
  return [...missing, ...unknown, ...stack, ...plan.entries.map(entryText).filter((one) => one !== null)]
}
