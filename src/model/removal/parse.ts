/** A removal's row as the state machine sees it. */
import type { KeepingRecord, RecordedCompanion } from '../keeping/record.ts'
import type { RemovalEvidence } from './evidence.ts'
import type { Baseline } from './record.ts'
import { isSameMember, type Member, type MemberId } from './identity.ts'
import { removalPolicy, type MissingMemberPolicy } from './missing-member.ts'
import type { RemovalKey } from './ownership.ts'
import {
  acknowledgedOf,
  awaitsProvider,
  baselineOf,
  identitiesOf,
  isOutOfReach,
  objectIn,
  plannedOf,
  progressOf,
  refusalOf,
  stoppedOf,
  whyUnreadable,
  type Refused,
  type RemovalRecord,
} from './record.ts'
import { budgetSince, removalKind, type RemovalKind } from './retry.ts'
import { isOverRemoval } from './state.ts'
import type { Acknowledged, MissingMember } from './stopped.ts'
import type { Creator } from './tags.ts'

/** The create attempt whose resources are deleted. */
export interface Attempt extends RemovalKey, KeepingRecord, Creator {
  deadlineAt: number
  /** Null if the create's result was never recorded. */
  machine: Member | null
  companions: readonly RecordedCompanion<Member>[]
}

export type Phase =
  /** Verified gone, or closed. */
  | { phase: 'finished' }
  | { phase: 'unreadable'; why: string }
  /** Not tried again until an operator acts. */
  | { phase: 'review'; why: string }
  /** Out of retries, or dropped because the orphan changed. Only reads are made. */
  | { phase: 'exhausted' }
  | { phase: 'preparing' | 'removing' }
  | { phase: 'verifying'; acceptedAt: number; operation: string | null }

export type Removal = Phase &
  RemovalKey &
  Pick<RemovalRecord, 'version' | 'cause' | 'provider' | 'backend' | 'polls' | 'tries'> & {
    kind: RemovalKind
    attempt: Attempt
    openedAt: number
    /** In deletion order; empty until the removal is bound. */
    members: readonly Member[]
    planned: readonly Member[]
    progress: readonly string[]
    baseline: Baseline | null
    acknowledged: readonly Acknowledged[]
    /** The members that are gone without an explanation. */
    missing: readonly MissingMember[]
    refusal: Refused | null
    awaitsProvider: boolean
    evidence: RemovalEvidence | null
    onMissingMember: MissingMemberPolicy
    /** The removal continues on the premise that its machine is gone. */
    machineVanished: boolean
    /** The last pass did not reach the removal's account. */
    wasOutOfReach: boolean
    /** When the retry budget started; null if it has not, or there is no limit. */
    budgetSince: number | null
  }

const phaseOf = (row: RemovalRecord): Phase => {
  if (isOverRemoval(row.state)) return { phase: 'finished' }
  const unreadable = whyUnreadable(row)
  if (unreadable !== null) return { phase: 'unreadable', why: unreadable }
  if (row.state === 'gave-up') return { phase: 'exhausted' }
  if (row.due_at === null) return { phase: 'review', why: row.error ?? 'no reason recorded' }
  if (row.state === 'verifying' && row.accepted_at !== null)
    return { phase: 'verifying', acceptedAt: row.accepted_at, operation: row.operation }
  return { phase: row.state === 'preparing' ? 'preparing' : 'removing' }
}

/** @param config the backend's settings */
export const parseRemoval = (row: RemovalRecord, config: Readonly<Record<string, unknown>>, attempt: Attempt): Removal => {
  const [kind, baseline, stopped] = [removalKind({ cause: row.cause, leaseId: row.lease_id }), baselineOf(row), stoppedOf(row)]
  // A partial create never was a complete group, so its missing members stop nothing.
  const isPartial = attempt.machine === null && attempt.companions.length > 0
  return {
    scope: row.scope,
    ref: row.ref,
    attemptId: row.attempt_id,
    instanceId: row.instance_id,
    version: row.version,
    cause: row.cause,
    provider: row.provider,
    backend: row.backend,
    polls: row.polls,
    tries: row.tries,
    kind,
    attempt,
    openedAt: row.opened_at,
    members: identitiesOf(row),
    planned: plannedOf(row),
    progress: progressOf(row),
    baseline,
    acknowledged: acknowledgedOf(row),
    missing: stopped?.missing ?? [],
    refusal: refusalOf(row),
    awaitsProvider: awaitsProvider(row),
    evidence: objectIn<RemovalEvidence>(row.evidence),
    onMissingMember: removalPolicy(isPartial ? {} : config, row.version, stopped),
    machineVanished: row.cause === 'vanished' || baseline?.vanished !== undefined,
    wasOutOfReach: isOutOfReach(row),
    budgetSince: kind === 'unleased' ? budgetSince({ firstFailedAt: row.first_failed_at, acceptedAt: row.accepted_at }) : null,
    ...phaseOf(row),
  }
}

/** The fact that adoption records if the machine was gone already. One of its remains then stands in for it. */
export const remainsFact = 'adoptedAsRemains'
export const isAdoptedRemains = (recorded: Member | null): boolean => recorded?.facts[remainsFact] !== undefined

export const isMachine = ({ attempt: { machine } }: Removal, member: MemberId): boolean =>
  machine !== null && isSameMember(machine, { ...member, scope: machine.scope })

/** Whether any change of a member's labels stops the removal. A new label may be the only sign that someone has begun to use an orphan. */
export const comparesLabels = ({ kind }: Removal): boolean => kind === 'orphan'

/** Whether the provider was known at creation to delete this member with the machine. */
export const goesWithMachine = ({ attempt }: Removal, member: MemberId): boolean =>
  attempt.companions.some(({ resource, cascade }) => cascade && isSameMember(resource, member))
