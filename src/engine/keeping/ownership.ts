/** Prepares fresh reads for the ownership check. */
import type { Found } from '../../model/removal/ownership.ts'
import type { Creator } from '../../model/removal/tags.ts'
import type { FoundResource } from '../../providers/contract.ts'
import { adoptedFrom, discardOf, type AttemptRow } from '../../store/attempts.ts'
import type { EngineContext } from '../context.ts'

export const creatorOf = (context: EngineContext, attempt: AttemptRow): Creator => {
  const maker = adoptedFrom(attempt)
  return {
    ref: attempt.ref,
    token: attempt.token,
    installation: maker ?? context.installation.installation_id,
    isAdopted: maker !== null,
    discard: discardOf(attempt),
  }
}

/**
 * Verifies the signed tag. A lost ref or attempt tag is taken from the records, so that it does not make a true signature look forged.
 * @throws if the signing keys cannot be loaded: a database error must not count as a provider failure and start the backoff
 */
export const withSignature = async (
  { context, attempt }: { context: EngineContext; attempt: AttemptRow },
  found: FoundResource,
): Promise<Found> => {
  const tags = { ...found.tags, ref: found.tags.ref ?? attempt.ref, attempt: found.tags.attempt ?? attempt.token }
  return { ...found, signatureError: await context.keyring.signatureProblem({ ...found, tags }, attempt.mac_key) }
}
