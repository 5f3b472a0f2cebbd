/** Finds what an attempt created besides its machine, which a lookup by ref does not return. The machine may have vanished before it was recorded. */
import { uniqueMembers } from '../../model/removal/identity.ts'
import { backendPolicy } from '../../model/removal/missing-member.ts'
import type { Provider, ResourceIdentity } from '../../providers/contract.ts'
import { companionsOf } from '../../store/attempts.ts'
import { callProvider, incompleteOutcome, inspectRequestOf } from '../backends/call.ts'
import type { ProvisionWork } from './load.ts'

/** Only a recorded id or the immutable attempt token counts. If the machine shows up in this read, the whole group is left to sweeps. */
export const leftoversOf = async (
  provider: Provider,
  { attempt, config }: ProvisionWork,
  signal: AbortSignal,
): Promise<ResourceIdentity[] | { unknown: string }> => {
  const inspect = provider.inspect?.bind(provider)
  const known = attempt ? companionsOf(attempt) : []
  // Companions without a machine are routine only if the create makes them first.
  const leftToSweeps = backendPolicy(config) === 'stop' && known.length === 0 && !provider.topology?.(config).inSteps
  if (inspect === undefined || !attempt || leftToSweeps) return known
  const read = await callProvider(
    provider,
    'reading the resource group',
    { signal, ifThrottled: 'defer', failed: incompleteOutcome },
    (call) => inspect(inspectRequestOf(attempt, known), config, call),
  )
  if (read.kind === 'incomplete') return { unknown: read.why }
  const leftovers = read.members.filter((one) => one.fixedAttemptToken === attempt.token).map((one) => one.resource)
  return leftovers.some(({ kind }) => kind === provider.ownerKind) ? [] : uniqueMembers([...leftovers, ...known])
}
