/** Reads a lease's resource from its provider: found, missing or unknown. A failed read is never `missing` (I5). */
import { DeadlineError } from '../../../lib/deadline.ts'
import { errorText } from '../../../lib/redact.ts'
import { notVisibleYetText, unprovedUntil } from '../../../model/provision/absence.ts'
import type { Ref } from '../../../model/ids.ts'
import type { AuditRow } from '../../../model/wire/index.ts'
import type { FoundResource, Provider, ResourceIdentity } from '../../../providers/contract.ts'
import { notFoundCountsFrom, type AttemptRow } from '../../../store/attempts.ts'
import { reportAccount, type BackendKey } from '../../backends/account.ts'
import type { EngineContext } from '../../context.ts'
import { consistencyWindowEnd } from '../../backends/consistency-window.ts'
import { withTiming } from '../../backends/timing.ts'
import { callProvider } from '../../backends/call.ts'

export interface ResourceCheck {
  cloudStatus: AuditRow['cloudStatus']
  cloudState: string | null
  message: string | null
}
export interface Subject {
  provider: string
  of: BackendKey
  config: Record<string, unknown>
  ref: Ref | null
  /** The account of its attempts; null: there was no attempt. */
  scope: string | null
  /** Null if no attempt recorded one. */
  identity: ResourceIdentity | null
  /** The newest attempt that is not known to be absent. */
  attempt: AttemptRow | undefined
  /** A resource other than the recorded one may exist. */
  mayExist: boolean
}

const longestCallSeconds = 15
const failed = (message: string): ResourceCheck => ({ cloudStatus: 'error', cloudState: null, message })
const missing = (state: string | null, message: string | null): ResourceCheck => ({ cloudStatus: 'missing', cloudState: state, message })

/** A resource that is being deleted counts as missing, like a terminated machine. */
const byExistence = (found: FoundResource): ResourceCheck =>
  found.existence === 'exists'
    ? { cloudStatus: 'found', cloudState: found.providerState, message: null }
    : missing(found.providerState, null)

/** A not-found within the consistency window proves nothing (I5). */
const notFound = (until: number | null, why: string): ResourceCheck =>
  until === null ? missing(null, why) : failed(notVisibleYetText(until))

const readIdentity = async (
  until: number | null,
  provider: Provider,
  subject: Subject,
  identity: ResourceIdentity,
  signal: AbortSignal,
): Promise<ResourceCheck> => {
  const answer = await provider.read(identity, subject.config, { signal })
  switch (answer.kind) {
    case 'present':
      return byExistence(answer.found)
    case 'absent':
      return notFound(unprovedUntil(answer, until), answer.proof)
    case 'replaced':
      return missing(null, answer.why)
    case 'unknown':
      return failed(errorText(answer.error))
  }
}

const findByRef = async (
  until: number | null,
  provider: Provider,
  subject: Subject,
  ref: Ref,
  signal: AbortSignal,
): Promise<ResourceCheck> => {
  const answer = await provider.find(ref, subject.config, { signal })
  if (answer.kind === 'incomplete') return failed(errorText(answer.why))
  const checks = answer.found.map(byExistence)
  return checks.find((check) => check.cloudStatus === 'found') ?? checks[0] ?? notFound(until, `no resource has the ref ${ref}`)
}

/** A not-found in the wrong account would prove nothing. Null: the credentials lead to the right account. */
const wrongAccount = async (
  context: EngineContext,
  provider: Provider,
  { scope, config, of }: Subject,
  signal: AbortSignal,
): Promise<ResourceCheck | null> => {
  if (scope === null) return null
  const account = await provider.scope(config, { signal })
  if (account.kind === 'unknown') return failed(`cannot read the account: ${errorText(account.error)}`)
  if (account.scope === scope) return null
  await reportAccount(context, of, account.scope, scope)
  return failed(`this coordinator's credentials are for ${account.scope}, not ${scope}`)
}

const check = async (context: EngineContext, provider: Provider, subject: Subject, signal: AbortSignal): Promise<ResourceCheck> => {
  const { identity, ref, attempt } = subject
  const wrong = await wrongAccount(context, provider, subject, signal)
  if (wrong !== null) return wrong
  const from = attempt ? notFoundCountsFrom(attempt, provider) : 0
  const until = await consistencyWindowEnd(context.store, from)
  if (identity !== null) {
    const known = await readIdentity(until, provider, subject, identity, signal)
    if (known.cloudStatus !== 'missing' || !subject.mayExist) return known
  }
  return ref === null ? missing(null, 'no resource was ever requested') : findByRef(until, provider, subject, ref, signal)
}

/** @param signal aborts the check, whose result is then `error` */
export const checkResource = async (context: EngineContext, subject: Subject, signal: AbortSignal): Promise<ResourceCheck> => {
  const loaded = context.providers.get(subject.provider)
  if (!loaded) return failed(`this coordinator has no provider "${subject.provider}"`)
  const provider = withTiming(loaded, subject.config)
  if (signal.aborted) return failed('not checked: the audit timed out')
  const deadlineSeconds = Math.min(longestCallSeconds, provider.callDeadlineSeconds)
  const unchecked = (why: string, error: unknown): ResourceCheck =>
    failed(signal.aborted && !(error instanceof DeadlineError) ? 'not fully checked: the audit timed out' : why)
  return callProvider(
    provider,
    `reading from ${subject.provider}`,
    { signal, deadlineSeconds, ifThrottled: 'fail', failed: unchecked },
    (call) => check(context, provider, subject, call.signal),
  )
}
