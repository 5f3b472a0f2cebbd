/** Lists what a vanished machine left behind, for the finding that reports it. */
import { withDeadline } from '../../lib/deadline.ts'
import { errorText } from '../../lib/redact.ts'
import { isUntagged } from '../../model/removal/ownership.ts'
import type { Ref } from '../../model/ids.ts'
import type { Provider, ResourceIdentity } from '../../providers/contract.ts'

export interface Leftovers {
  /** Resources with ownership tags, which sweeps will evaluate. */
  tagged: string[]
  /** No listing shows these and no live owner claims them, so they are never deleted automatically. */
  untagged: string[]
}

export const readLeftovers = async (
  { provider, config }: { provider: Provider; config: Record<string, unknown> },
  { ref, attemptToken, identity }: { ref: string; attemptToken: string; identity: ResourceIdentity },
  signal: AbortSignal,
): Promise<Leftovers | { unknown: string }> => {
  const inspect = provider.inspect?.bind(provider)
  if (inspect === undefined) return { tagged: [], untagged: [] }
  const group = { ref: ref as Ref, location: identity.location, attemptToken, known: [identity] }
  try {
    const read = await withDeadline('reading the remaining resources', provider.callDeadlineSeconds * 1000, signal, (inner) =>
      inspect(group, config, { signal: inner }),
    )
    if (read.kind === 'incomplete') return { unknown: read.why }
    const order = provider.topology?.(config).order ?? []
    const leftovers = read.members
      .filter((one) => one.fixedAttemptToken === attemptToken && one.existence !== 'gone')
      .toSorted((a, b) => order.indexOf(a.resource.kind) - order.indexOf(b.resource.kind))
    const names = (some: typeof leftovers): string[] => some.map(({ resource }) => `${resource.kind} ${resource.nativeId}`)
    return { tagged: names(leftovers.filter((one) => !isUntagged(one))), untagged: names(leftovers.filter(isUntagged)) }
  } catch (error) {
    return { unknown: errorText(error) }
  }
}
