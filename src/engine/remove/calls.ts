/** A removal's provider calls, each with a deadline. A provider that throws has answered "unknown". No other file calls `provider.remove`. */
import { savedLabel } from '../../model/keeping/explicit-label.ts'
import type { ReadResult } from '../../model/removal/member-state.ts'
import type {
  CallContext,
  FindOutcome,
  InspectOutcome,
  Precondition,
  Provider,
  RemoveOutcome,
  ResourceIdentity,
  ReadOutcome,
} from '../../providers/contract.ts'
import { forRemoval } from '../budget/admit.ts'
import { withForeignDisks } from '../keeping/foreign-disks.ts'
import { withSignature } from '../keeping/ownership.ts'
import { callProvider, unknownOutcome, incompleteOutcome, inspectRequestOf } from '../backends/call.ts'
import { type Pass, providerOfPass } from './pass.ts'

const call = async <T>(
  pass: Pass,
  what: string,
  send: (provider: Provider, context: CallContext) => Promise<T>,
  failed: (error: string) => T,
  deadlineSeconds?: number,
): Promise<T> => {
  const provider = providerOfPass(pass)
  const options = { signal: pass.lock.signal, deadlineSeconds, ifThrottled: 'defer', failed } as const
  return callProvider(provider, what, options, ({ signal }) => send(provider, forRemoval(signal)))
}

export const readMember = async (pass: Pass, member: ResourceIdentity): Promise<ReadResult> => {
  const send = async (provider: Provider, context: CallContext): Promise<ReadOutcome> => {
    const answer = await provider.read(member, pass.config, context)
    return answer.kind === 'present' ? { ...answer, found: await withForeignDisks({ ...pass, provider }, answer.found, context) } : answer
  }
  const read = await call(pass, `reading ${member.nativeId}`, send, unknownOutcome)
  return read.kind === 'present' ? { ...read, found: await withSignature(pass, read.found) } : read
}

export const findByRef = (pass: Pass): Promise<FindOutcome> => {
  const { removal, attempt, config } = pass
  const request = { location: attempt.location, attemptToken: attempt.token, known: [] }
  return call(
    pass,
    'looking up the create attempt',
    (provider, context) => provider.find(removal.ref, config, context, request),
    incompleteOutcome,
  )
}

/** Undefined if the provider cannot inspect groups. */
export const inspectGroup = (pass: Pass, known: readonly ResourceIdentity[]): Promise<InspectOutcome | undefined> => {
  const { removal, attempt, config } = pass
  const request = inspectRequestOf(attempt, known)
  return call(
    pass,
    `inspecting the group of ${removal.ref}`,
    async (provider, context) => {
      const group = await provider.inspect?.(request, config, context)
      if (group?.kind !== 'complete') return group
      return { ...group, members: await Promise.all(group.members.map((found) => withForeignDisks({ ...pass, provider }, found, context))) }
    },
    incompleteOutcome,
  )
}

/** Why the accepted delete operation failed; null if it has not, or that is unknown. */
export const operationError = async (pass: Pass, member: ResourceIdentity, operation: string): Promise<string | null> => {
  const what = `polling the deletion of ${member.nativeId}`
  const outcome = await call(
    pass,
    what,
    async (provider, context) => provider.poll?.(member, operation, pass.config, context),
    () => undefined,
  )
  return outcome?.kind === 'failed' ? outcome.why : null
}

/** @returns why the label was not written; null if it was */
export const callLabelSaved = (pass: Pass, member: ResourceIdentity): Promise<string | null> =>
  call(
    pass,
    `labelling ${member.nativeId}`,
    async (provider, context) => {
      const outcome = await provider.addLabels?.(member, savedLabel, pass.config, context)
      return outcome?.rate?.throttled === true ? "the provider's rate limit refused the call" : null
    },
    (error) => error,
  )

export const callRemove = (pass: Pass, member: ResourceIdentity, precondition: Precondition): Promise<RemoveOutcome> =>
  call(
    pass,
    `removing ${member.nativeId}`,
    (provider, context) => provider.remove(member, pass.config, context, precondition),
    unknownOutcome,
    pass.provider?.removeDeadlineSeconds,
  )
