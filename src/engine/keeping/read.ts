/** Reads a whole group and its records for the keep rule, outside a removal. */
import { withDeadline } from '../../lib/deadline.ts'
import { errorText } from '../../lib/redact.ts'
import { withoutCopies } from '../../model/keeping/launch.ts'
import type { KeepingFacts } from '../../model/keeping/rule.ts'
import { blockedBy, type RemovalTarget } from '../../model/removal/blocks.ts'
import { isSameMember, resourceKey, uniqueMembers } from '../../model/removal/identity.ts'
import type { CallContext, Config, FoundResource, Provider, ResourceIdentity } from '../../providers/contract.ts'
import { companionsOf, identityOf, keepingRecordOf, recordedMembers, type AttemptRow } from '../../store/attempts.ts'
import { instancesByIds } from '../../store/instances.ts'
import { leaseById } from '../../store/leases.ts'
import { readObstacles } from '../../store/obstacles.ts'
import { rethrowIfDeferred } from '../budget/deferral.ts'
import type { EngineContext } from '../context.ts'
import { labelsOfOlderAttempts, requestedFrom } from './requested.ts'

export interface KeepingSubject {
  attempt: AttemptRow
  provider: Provider
  config: Config
  standing: KeepingFacts['standing']
  /** Members that a sweep or removal knows, besides those that the attempt recorded. */
  known?: readonly ResourceIdentity[]
  /** Also ask for a protection that reads do not show. A delete call needs no such read, because the provider refuses it. */
  readsProtection?: true
}

export interface Keeping extends KeepingFacts {
  members: readonly FoundResource[]
  /** What a hold on the group may name. */
  target: RemovalTarget
}

const knownOf = ({ attempt, known = [] }: KeepingSubject): ResourceIdentity[] =>
  uniqueMembers([...known, identityOf(attempt) ?? [], companionsOf(attempt)].flat())

/** The input of the keep rule for members that the caller has just read. */
export const keepingOf = async ({ store }: EngineContext, subject: KeepingSubject, members: readonly FoundResource[]): Promise<Keeping> => {
  const { attempt, provider, config, standing } = subject
  const now = await store.now()
  return store.read(async (session) => {
    const [instance] = await instancesByIds(session, [attempt.instance_id])
    const lease = instance?.lease_id ? await leaseById(session, instance.lease_id) : undefined
    const { holds, frozenScopes } = await readObstacles(session, now)
    const labels = (await labelsOfOlderAttempts(session, [attempt])).get(attempt.id) ?? {}
    const known = knownOf(subject)
    const resources = [...known, ...members.map(({ resource }) => resource)]
    const target = {
      resourceKeys: resources.map(({ location, nativeId }) => resourceKey(provider.name, location, nativeId)),
      instanceId: attempt.instance_id,
      leaseId: lease?.id ?? null,
      project: attempt.project,
      scope: attempt.scope,
      madeAt: attempt.opened_at,
      issuedAt: instance?.created_at,
    }
    return {
      ...keepingRecordOf(attempt, () => requestedFrom(provider, config, labels)),
      members,
      goneIds: known.map(({ nativeId }) => nativeId),
      ownerKind: provider.ownerKind,
      block: blockedBy(target, holds, frozenScopes),
      isRetained: lease?.release_deletes === 0 && instance?.attempt_id === attempt.id,
      standing,
      now,
      target,
    }
  })
}

/** @throws if any read fails */
const readMembers = async (subject: KeepingSubject, call: CallContext): Promise<FoundResource[]> => {
  const { attempt, provider, config } = subject
  const known = knownOf(subject)
  if (provider.inspect === undefined) {
    const reads = await Promise.all(known.map((one) => provider.read(one, config, call)))
    for (const read of reads) if (read.kind === 'unknown') throw new Error(read.error)
    return reads.flatMap((read) => (read.kind === 'present' ? [read.found] : []))
  }
  const group = await provider.inspect({ ref: attempt.ref, location: attempt.location, attemptToken: attempt.token, known }, config, call)
  if (group.kind === 'incomplete') throw new Error(group.why)
  const isRecorded = ({ resource }: FoundResource): boolean => known.some((one) => isSameMember(one, resource))
  return withoutCopies(group.members, { ownerKind: provider.ownerKind, companions: recordedMembers(attempt), isRecorded })
}

/** A missing permission must not hide the other signs, so a failed read adds nothing. */
const withProtection = (
  { provider, config, readsProtection }: KeepingSubject,
  members: FoundResource[],
  call: CallContext,
): Promise<FoundResource[]> =>
  Promise.all(
    members.map(async (member) => {
      if (!readsProtection || member.resource.kind !== provider.ownerKind) return member
      const protection = await provider.readProtection?.(member.resource, config, call).catch(() => null)
      return protection ? { ...member, protection } : member
    }),
  )

/** An empty group proves no absence: neither the account nor the consistency window is checked. */
export const readKeeping = async (
  context: EngineContext,
  subject: KeepingSubject,
  signal: AbortSignal,
): Promise<Keeping | { error: string }> => {
  const what = `reading the group of ${subject.attempt.ref}`
  try {
    const readAll = async (call: CallContext): Promise<FoundResource[]> => withProtection(subject, await readMembers(subject, call), call)
    const members = await withDeadline(what, subject.provider.callDeadlineSeconds * 1000, signal, (inner) => readAll({ signal: inner }))
    return await keepingOf(context, subject, members)
  } catch (error) {
    rethrowIfDeferred(error)
    return { error: errorText(error) }
  }
}
