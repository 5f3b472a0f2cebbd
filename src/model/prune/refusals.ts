/** Why an apply of a release is refused before its first change: what can't be done whole is not begun (prune 2.3, 2.4, R79). */
import type { PlanEntry, ReleasePlan } from './diff/plan.ts'

const entryText = ({ kind, name, action, why }: PlanEntry): string | null => {
  if (action === 'taken') return `the ${kind} ${name}: ${why ?? 'it is taken'}. It is not adopted: take it away, or give yours another name`
  return action === 'blocked' ? `the ${kind} ${name}: ${why ?? 'it can not be changed'}` : null
}

/**
 * Each a sentence with what to do; empty: nothing stands against it.
 * @param onRecord whether the Swarm has records of the release
 */
export const refusalsOf = (plan: ReleasePlan, onRecord: boolean): string[] => {
  const missing = plan.missing.map(
    ({ kind, name }) =>
      `the ${kind} ${name} is external, and the Swarm does not have it: make it there first, or declare it in the release`,
  )
  const unknown = plan.unknown.map(({ kind, why }) => `what ${kind}s there are could not be read, so nothing is written: ${why}`)
  // Of a stack that somebody else deployed under this name: both would write the same services in turn.
  const strangers = onRecord
    ? []
    : plan.entries.filter((one) => one.kind === 'service' && one.action === 'unmanaged').map((one) => one.name)
  const stack =
    strangers.length === 0
      ? []
      : [
          `services of a stack ${plan.release} are there and not on record (${strangers.join(', ')}): remove that stack first, or give the release another name`,
        ]
  return [...missing, ...unknown, ...stack, ...plan.entries.map(entryText).filter((one) => one !== null)]
}
