/** What removals ask of providers, each with its deadline; a provider that throws has answered "unknown". No other file calls `provider.remove`. */
import { adoptedFrom } from '../../store/attempts.ts'
import { withDeadline } from '../../lib/deadline.ts'
import { errorText } from '../../lib/redact.ts'
import type { InspectOutcome, Precondition, Provider, ReadOutcome, RemoveOutcome, ResourceIdentity } from '../../providers/contract.ts'
import { forRemoval } from '../budget/admit.ts'
import { rethrowIfDeferred, undefinedUnlessDeferred } from '../budget/deferral.ts'
import type { Keyring } from '../keyring.ts'
import type { RowLock } from '../pipeline.ts'
import type { RemovalWork } from './load.ts'
import { gotTags, isStillUntagged, wasUntagged } from './row.ts'

/**
 * Reads a member from its provider and verifies its signed tag.
 * @throws if the signing keys cannot be loaded: a database error must not count as a provider failure and start the backoff
 */
export const readMember = async (
  keyring: Keyring,
  work: RemovalWork,
  provider: Provider,
  identity: ResourceIdentity,
  signal: AbortSignal,
): Promise<ReadOutcome> => {
  let answer: ReadOutcome
  try {
    answer = await withDeadline(`reading ${identity.nativeId}`, provider.callDeadlineSeconds * 1000, signal, (inner) =>
      provider.read(identity, work.config, forRemoval(inner)),
    )
  } catch (error) {
    rethrowIfDeferred(error)
    return { kind: 'unknown', error: errorText(error) }
  }
  // An untagged resource has no signature to verify.
  const why =
    answer.kind === 'present' && !isStillUntagged(work.removal, answer.found) && adoptedFrom(work.attempt) === null
      ? await keyring.signatureProblem(answer.found, work.attempt.mac_key)
      : null
  if (why === null) return answer
  return { kind: 'replaced', why: wasUntagged(work.removal, identity) ? `${gotTags}: ${why}` : why }
}

export const callRemove = async (
  lock: RowLock,
  work: RemovalWork,
  provider: Provider,
  identity: ResourceIdentity,
  precondition: Precondition,
): Promise<RemoveOutcome> => {
  try {
    return await withDeadline(`removing ${identity.nativeId}`, provider.callDeadlineSeconds * 1000, lock.signal, (inner) =>
      provider.remove(identity, work.config, forRemoval(inner), precondition),
    )
  } catch (error) {
    rethrowIfDeferred(error)
    return { kind: 'unknown', error: errorText(error) }
  }
}

/** Undefined: the provider knows no groups. */
export const inspectGroup = async (
  work: RemovalWork,
  provider: Provider,
  known: readonly ResourceIdentity[],
  signal: AbortSignal,
): Promise<InspectOutcome | undefined> => {
  const { removal, attempt, config } = work
  try {
    return await withDeadline(`inspecting the group of ${removal.ref}`, provider.callDeadlineSeconds * 1000, signal, async (inner) =>
      provider.inspect?.({ ref: removal.ref, location: removal.location, attemptToken: attempt.token, known }, config, forRemoval(inner)),
    )
  } catch (error) {
    rethrowIfDeferred(error)
    return { kind: 'incomplete', why: errorText(error) }
  }
}

/** Why the delete that the provider accepted has failed; null if it has not, or that is unknown. */
export const operationFailure = async (
  lock: RowLock,
  { removal, config }: RemovalWork,
  provider: Provider,
  identity: ResourceIdentity,
): Promise<string | null> => {
  const { operation } = removal
  if (operation === null) return null
  const outcome = await withDeadline(
    `polling the deletion of ${identity.nativeId}`,
    provider.callDeadlineSeconds * 1000,
    lock.signal,
    async (signal) => provider.poll?.(identity, operation, config, forRemoval(signal)),
  ).catch(undefinedUnlessDeferred)
  return outcome?.kind === 'failed' ? outcome.why : null
}
