/** Lists what a vanished machine left behind, for the finding that reports it. */
import { isUntagged } from '../../model/removal/ownership.ts'
import type { Provider, ResourceIdentity } from '../../providers/contract.ts'
import { callProvider, incompleteOutcome, inspectRequestOf } from '../backends/call.ts'
import type { AttemptRow } from '../../store/attempts.ts'

export interface Leftovers {
  /** Resources with ownership tags, which sweeps will evaluate. */
  tagged: string[]
  /** No listing shows these and no live owner claims them, so they are never deleted automatically. */
  untagged: string[]
}

export const readLeftovers = async (
  { provider, config }: { provider: Provider; config: Record<string, unknown> },
  attempt: AttemptRow,
  identity: ResourceIdentity,
  signal: AbortSignal,
): Promise<Leftovers | { unknown: string }> => {
  const read = await callProvider(
    provider,
    'reading the remaining resources',
    { signal, ifThrottled: 'fail', failed: incompleteOutcome },
    async (call) => provider.inspect?.(inspectRequestOf(attempt, [identity]), config, call),
  )
  if (read === undefined) return { tagged: [], untagged: [] }
  if (read.kind === 'incomplete') return { unknown: read.why }
  const order = provider.topology?.(config).order ?? []
  const leftovers = read.members
    .filter((one) => one.fixedAttemptToken === attempt.token && one.existence !== 'gone')
    .toSorted((a, b) => order.indexOf(a.resource.kind) - order.indexOf(b.resource.kind))
  const names = (some: typeof leftovers): string[] => some.map(({ resource }) => `${resource.kind} ${resource.nativeId}`)
  return { tagged: names(leftovers.filter((one) => !isUntagged(one))), untagged: names(leftovers.filter(isUntagged)) }
}
