/** Looks up the box of a create attempt without its id, as after a crash. Writes nothing. */
import { classifyLookUp, type LookUp } from '../../model/provision/index.ts'
import type { FindOutcome, FoundResource, Provider } from '../../providers/contract.ts'
import type { AttemptRow } from '../../store/attempts.ts'
import type { EngineContext } from '../context.ts'
import { callProvider, incompleteOutcome } from '../backends/call.ts'
import type { ProvisionWork } from './load.ts'

type Sought = Pick<ProvisionWork, 'instance' | 'config'> & { attempt: AttemptRow }

/** `unreadable` names resources that may be the box. It is empty if the lookup itself failed. */
export type AttemptLookUp = LookUp<FoundResource> | { kind: 'unclear'; why: string; unreadable: readonly string[] }

const callFind = (provider: Provider, { instance, config, attempt }: Sought, signal: AbortSignal): Promise<FindOutcome> => {
  const group = { location: attempt.location, attemptToken: attempt.token, known: [] }
  return callProvider(provider, 'looking up the create attempt', { signal, ifThrottled: 'defer', failed: incompleteOutcome }, (call) =>
    provider.find(instance.ref, config, call, group),
  )
}

export const findAttempt = async (
  context: EngineContext,
  provider: Provider,
  sought: Sought,
  signal: AbortSignal,
): Promise<AttemptLookUp> => {
  const { instance, attempt } = sought
  const outcome = await callFind(provider, sought, signal)
  const found = outcome.found ?? []
  const ownerKind = instance.host_zone === null ? provider.ownerKind : provider.hosts?.kind
  const owners = found.filter((one) => one.resource.kind === ownerKind)
  const verdict = classifyLookUp(owners, attempt.token, instance.ref, context.installation.installation_id)
  // A match by ref and token counts even in an incomplete lookup, but no match proves nothing.
  if (verdict.kind === 'one') {
    const why = await context.keyring.signatureProblem(verdict.candidate, attempt.mac_key)
    return why === null ? verdict : { kind: 'contradiction', why }
  }
  if (outcome.kind === 'incomplete') return { kind: 'unclear', why: outcome.why, unreadable: outcome.unreadable ?? [] }
  if (verdict.kind === 'contradiction') {
    const ids = found.map(({ resource }) => resource.nativeId).join(', ')
    return { kind: 'contradiction', why: `${verdict.why} (found: ${ids})` }
  }
  if (outcome.contradictions.length === 0) return verdict
  // A resource has the ref but cannot be matched to an attempt. That is not absence, so no second one is created.
  return { kind: 'contradiction', why: outcome.contradictions.map((one) => `${one.nativeId}: ${one.why}`).join('; ') }
}
