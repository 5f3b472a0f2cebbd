/** Reads a fleet box and verifies its identity, tags and signature, as a removal does before its delete call. */
import { admit } from '../budget/admit.ts'
import { errorText } from '../../lib/redact.ts'
import { notVisibleYetText, unprovedUntil } from '../../model/provision/absence.ts'
import { whyNotReusable } from '../../model/keeping/reuse.ts'
import type { RemovalTarget } from '../../model/removal/blocks.ts'
import { preflight } from '../../model/removal/ownership.ts'
import type { FoundResource, Provider, ResourceIdentity } from '../../providers/contract.ts'
import { notFoundCountsFrom, type AttemptRow } from '../../store/attempts.ts'
import { rethrowIfDeferred } from '../budget/deferral.ts'
import type { EngineContext } from '../context.ts'
import { keepingOf, readKeeping, type KeepingSubject } from '../keeping/read.ts'
import type { ProvisionWork } from '../provision/load.ts'
import { consistencyWindowEnd } from '../backends/consistency-window.ts'
import { callProvider } from '../backends/call.ts'

export type BoxCheck =
  | { kind: 'ours'; found: FoundResource }
  /** It has ended, or is about to. */
  | { kind: 'ended'; why: string }
  /** Ownership is not verified (I6), so the resource must not be modified. */
  | { kind: 'contradiction'; why: string }
  | { kind: 'unknown'; error: string }

export type PoolCheck = Exclude<BoxCheck, { kind: 'ours' }> | { kind: 'ours'; found: FoundResource; target: RemovalTarget }

/**
 * Verifies a pool's box, which counts as ended if someone has changed it at the provider.
 * @param extent `machine` reads the rest of the group only if the machine's own read suggests a change
 */
export const checkPoolBox = async (
  context: EngineContext,
  subject: Omit<KeepingSubject, 'standing'> & { identity: ResourceIdentity },
  extent: 'machine' | 'group',
  signal: AbortSignal,
): Promise<PoolCheck> => {
  const { attempt, provider, identity } = subject
  const check = await verifyBox(context, { ...subject, skipsDependents: extent === 'machine' }, attempt, provider, identity, signal)
  if (check.kind !== 'ours') return check
  const own = { ...subject, standing: 'own' } as const
  const ofMachine = await keepingOf(context, own, [check.found])
  const readsGroup = provider.inspect !== undefined && (extent === 'group' || whyNotReusable(ofMachine) !== null)
  const keeping = readsGroup ? await readKeeping(context, own, signal) : ofMachine
  if ('error' in keeping) return { kind: 'unknown', error: keeping.error }
  // A wipe does not clear a scratch disk.
  const why = whyNotReusable(extent === 'group' ? { ...keeping, scratchLabel: undefined } : keeping)
  return why === null ? { ...check, target: keeping.target } : { kind: 'ended', why }
}

export const verifyBox = async (
  { keyring, installation, store, budgets }: Pick<EngineContext, 'keyring' | 'installation' | 'store' | 'budgets'>,
  { config, skipsDependents = false }: Pick<ProvisionWork, 'config'> & { skipsDependents?: boolean },
  attempt: AttemptRow,
  provider: Provider,
  resource: ResourceIdentity,
  signal: AbortSignal,
): Promise<BoxCheck> => {
  await admit({ budgets }, provider, resource, 'read')
  const windowEnd = await consistencyWindowEnd(store, notFoundCountsFrom(attempt, provider))
  try {
    const seen = await callProvider(provider, 'reading a fleet box', { signal, ifThrottled: 'throw' }, (call) =>
      provider.read(resource, config, { ...call, skipsDependents }),
    )
    switch (seen.kind) {
      case 'absent': {
        const until = unprovedUntil(seen, windowEnd)
        return until === null ? { kind: 'ended', why: 'it no longer exists' } : { kind: 'unknown', error: notVisibleYetText(until) }
      }
      case 'unknown':
        return seen
      case 'replaced':
        return { kind: 'contradiction', why: `the resource with its name is not the one that was created: ${seen.why}` }
      case 'present': {
        const { found } = seen
        const bound = { resource, ref: attempt.ref, installation: installation.installation_id, attemptToken: attempt.token }
        const verdict = preflight(bound, found, found.existence === 'exists')
        if (verdict.kind === 'contradiction') return verdict
        if (found.ended !== undefined) return { kind: 'ended', why: found.ended }
        if (found.existence !== 'exists') return { kind: 'ended', why: `it is ${found.providerState}` }
        const why = await keyring.signatureProblem(found, attempt.mac_key)
        return why === null ? { kind: 'ours', found } : { kind: 'contradiction', why }
      }
    }
  } catch (error) {
    rethrowIfDeferred(error)
    return { kind: 'unknown', error: errorText(error) }
  }
}
