/** Reads what remains of a removal, to tell an operator what to delete manually. The result proves nothing and changes nothing. */
import { errorText } from '../../lib/redact.ts'
import { remainingOf, stoppedOf } from '../../model/removal/record.ts'
import type { Seen } from '../../model/removal/stopped.ts'
import { inOrder } from '../../model/removal/topology.ts'
import type { FoundResource, Provider, ResourceIdentity } from '../../providers/contract.ts'
import { identityOf } from '../../store/attempts.ts'
import type { EngineContext } from '../context.ts'
import { withTiming } from '../backends/timing.ts'
import { callProvider, inspectRequestOf } from '../backends/call.ts'
import type { RemovalWork } from './load.ts'

/** A user or a row lock waits for the result. */
const longestSeconds = 15

type Subject = Pick<RemovalWork, 'removal' | 'attempt' | 'config' | 'backendMissing'>
type Remaining = Omit<Seen, 'at'> & {
  /** A member exists and is not being deleted; null if unknown. */
  exists: boolean | null
}

const unread = (known: readonly ResourceIdentity[], why: string): Remaining => ({ there: known, unknown: why, exists: null })

const found = (members: readonly FoundResource[], order: readonly string[]): Remaining => {
  const remaining = members
    .filter((one) => one.existence !== 'gone')
    .map((one) => ({ kind: one.resource.kind, nativeId: one.resource.nativeId, attachedTo: one.attachedTo ?? [], found: one }))
  const { sorted, ring } = inOrder({ order, companions: [] }, remaining)
  return {
    there: [...sorted, ...ring].map((one) => one.found.resource),
    unknown: null,
    exists: remaining.some((one) => one.found.existence === 'exists'),
  }
}

/** A member whose read fails counts as remaining (I5). */
const readEach = async (
  provider: Provider,
  subject: Subject,
  known: readonly ResourceIdentity[],
  signal: AbortSignal,
): Promise<Remaining> => {
  const reads = await Promise.all(
    known.map(async (identity) => ({ identity, answer: await provider.read(identity, subject.config, { signal }) })),
  )
  const there = reads.filter(({ answer }) => answer.kind === 'unknown' || (answer.kind === 'present' && answer.found.existence !== 'gone'))
  const failed = reads.flatMap(({ identity, answer }) =>
    answer.kind === 'unknown' ? [`${identity.nativeId} could not be read: ${errorText(answer.error)}`] : [],
  )
  const exists = there.some(({ answer }) => answer.kind === 'present' && answer.found.existence === 'exists')
  return {
    there: there.map((one) => one.identity),
    unknown: failed.length === 0 ? null : failed.join('; '),
    exists: exists || failed.length === 0 ? exists : null,
  }
}

const inspect = async (
  provider: Provider,
  subject: Subject,
  known: readonly ResourceIdentity[],
  signal: AbortSignal,
): Promise<Remaining> => {
  const { removal, attempt, config } = subject
  const account = await provider.scope(config, { signal })
  if (account.kind === 'unknown') return unread(known, `could not read the account: ${errorText(account.error)}`)
  if (account.scope !== removal.scope) return unread(known, `the backend's credentials point to ${account.scope}, not ${removal.scope}`)
  const order = provider.topology?.(config).order ?? [provider.ownerKind]
  if (provider.inspect !== undefined) {
    const inspected = await provider.inspect(inspectRequestOf(attempt, known), config, { signal })
    if (inspected.kind === 'complete') return found(inspected.members, order)
    const each = await readEach(provider, subject, known, signal)
    const why = `could not read the resource group: ${errorText(inspected.why)}`
    return { ...each, unknown: each.unknown === null ? why : `${why}; ${each.unknown}`, exists: each.exists === true ? true : null }
  }
  if (known.length > 0) return readEach(provider, subject, known, signal)
  const answer = await provider.find(removal.ref, config, { signal })
  return answer.kind === 'incomplete' ? unread(known, errorText(answer.why)) : found(answer.found, order)
}

/** Call it outside any transaction. If the provider cannot be read, it returns the recorded members and the reason (I5). */
export const inspectRemaining = async (context: EngineContext, subject: Subject, signal: AbortSignal): Promise<Remaining> => {
  const { removal, attempt, backendMissing } = subject
  const stopped = stoppedOf(removal)
  const bare = { ...removal, stopped: stopped === null ? null : JSON.stringify({ ...stopped, seen: undefined }) }
  const known = remainingOf(bare, identityOf(attempt))
  const loaded = context.providers.get(removal.provider)
  if (!loaded) return unread(known, `this coordinator has no provider "${removal.provider}"`)
  if (backendMissing) return unread(known, `backend ${removal.backend} no longer exists`)
  const provider = withTiming(loaded, subject.config)
  const deadlineSeconds = Math.min(longestSeconds, provider.callDeadlineSeconds)
  const options = { signal, deadlineSeconds, ifThrottled: 'fail', failed: (why: string) => unread(known, why) } as const
  return callProvider(provider, `reading the remaining resources of ${removal.ref}`, options, (call) =>
    inspect(provider, subject, known, call.signal),
  )
}

/** The same, in the form that is stored with the removal. */
export const readRemaining = async (context: EngineContext, subject: Subject, signal: AbortSignal): Promise<Seen> => {
  const { there, unknown } = await inspectRemaining(context, subject, signal)
  return { at: await context.store.now(), there, unknown }
}

/** The provider's command or console path for each resource, in deletion order. */
export const manualSteps = (
  remaining: readonly ResourceIdentity[],
  provider: Pick<Provider, 'manualRemoval'> | undefined,
  config: Record<string, unknown>,
): string =>
  remaining
    .map((one) => provider?.manualRemoval?.(one, config) ?? `${one.kind} ${one.nativeId} in ${one.location} of ${one.scope}`)
    .join(', then ')
