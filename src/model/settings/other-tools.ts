/** Cleanup variables of dstack and crabbox. Leasehold never obeys them, because they would enable deletion in the wrong tool. */
import { sweepVariables, type Environment } from './sweep.ts'

const cleanupVariable = /^(?:DSTACK_SERVER|CRABBOX)_((?:\w+_)?(?:ORPHAN_CLEANUP|ORPHAN_SWEEP|MAC_HOST_SWEEP)_\w+)$/

/** A warning for each such variable that is set, with Leasehold's equivalent. */
export const otherToolWarnings = (environment: Environment, providers: readonly string[]): string[] => {
  const known = new Set(sweepVariables(providers).map(({ name }) => name))
  return Object.keys(environment)
    .toSorted()
    .flatMap((name) => {
      const [, rest] = cleanupVariable.exec(name) ?? []
      if (rest === undefined || !environment[name]) return []
      const own = `LEASEHOLD_${rest}`
      const advice = known.has(own) ? `Leasehold's variable is ${own}` : `"leasehold admin config" lists Leasehold's sweep settings`
      return `${name} belongs to ${name.startsWith('DSTACK') ? 'dstack' : 'crabbox'} and is ignored; ${advice}`
    })
}
