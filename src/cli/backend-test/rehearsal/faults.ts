/** The faults of a rehearsal. They change what its coordinator asks for and sees, and delete nothing. */
import { longestLifetimeSeconds } from '../../../model/backend-test/rehearsal.ts'
import type { FoundResource, Provider } from '../../../providers/contract.ts'

export type Fault =
  | { kind: 'none' }
  /** Machines read as protected, so that a removal stops before its first call and can be closed. */
  | { kind: 'protected' }
  /** The process dies after the provider has created a machine, and before that is recorded. It first sends the identity to its parent. */
  | { kind: 'crash' }
  | { kind: 'short-lived'; seconds: number }

export const die = (): void => void process.kill(process.pid, 'SIGKILL')

/** Whatever the fault, no backstop is set more than an hour ahead. */
export const withFault = (provider: Provider, fault: Fault): Provider => {
  const shown = (found: FoundResource): FoundResource =>
    fault.kind === 'protected' && found.resource.kind === provider.ownerKind ? { ...found, protection: 'the test protects it' } : found
  const inspect = provider.inspect?.bind(provider)
  const rearm = provider.rearm?.bind(provider)
  const changed: Partial<Provider> = {
    // The test shortens backstops itself.
    hasMaximumLifespan: false,
    async create(request, context) {
      const limit = fault.kind === 'short-lived' ? fault.seconds : longestLifetimeSeconds
      const outcome = await provider.create(
        { ...request, maximumLifetimeSeconds: Math.min(request.maximumLifetimeSeconds, limit) },
        context,
      )
      if (fault.kind === 'crash' && outcome.kind === 'created') await new Promise(() => process.send?.(outcome.resource, die))
      return outcome
    },
    async read(...given) {
      const outcome = await provider.read(...given)
      return outcome.kind === 'present' ? { ...outcome, found: shown(outcome.found) } : outcome
    },
  }
  if (inspect)
    changed.inspect = async (...given) => {
      const outcome = await inspect(...given)
      return outcome.kind === 'complete' ? { ...outcome, members: outcome.members.map(shown) } : outcome
    }
  if (rearm) changed.rearm = (resource, seconds, ...rest) => rearm(resource, Math.min(seconds, longestLifetimeSeconds), ...rest)
  // A copy would miss the timing that a provider learns from its backends.
  return new Proxy(provider, {
    get(target, key) {
      const value: unknown = Reflect.get(Object.hasOwn(changed, key) ? changed : target, key)
      return typeof value === 'function' ? (value.bind(target) as unknown) : value
    },
  })
}
