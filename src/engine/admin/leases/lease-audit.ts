/** `lease-audit`: leases with unfinished cleanup, each with a fresh read from its provider. */
import { byId } from '../../../lib/by-id.ts'
import { counted } from '../../../lib/counted.ts'
import { iso, isoOrNull } from '../../../lib/iso-time.ts'
import { systemActor } from '../../../model/removal/evidence.ts'
import { inspectRemaining } from '../../remove/remaining.ts'
import { memberText } from '../../../model/removal/identity.ts'
import { failingOf, isOutOfReach } from '../../../model/removal/record.ts'
import { keepsFailing } from '../../../model/removal/retry.ts'
import { isOpenRemoval, isOverRemoval } from '../../../model/removal/state.ts'
import { LeaseholdError } from '../../../model/errors.ts'
import { leaseStates, type AuditRow, type LeaseState } from '../../../model/wire/index.ts'
import { attemptsOf, identityOf, type AttemptRow } from '../../../store/attempts.ts'
import { listBackends } from '../../../store/backends.ts'
import { instancesOf, type InstanceRow } from '../../../store/instances.ts'
import { leasesWithDebt, listLeases, type LeaseRow } from '../../../store/leases.ts'
import { removalsOfLeases, type RemovalRow } from '../../../store/removals.ts'
import type { Session } from '../../../store/store.ts'
import { requireAdmin, type Actor } from '../../actor.ts'
import type { EngineContext } from '../../context.ts'
import { conditionsOf } from '../../reports/marks.ts'
import { requireKnown } from '../../reports/validate-filters.ts'
import { ownSince } from '../health/problems.ts'
import { eachBounded } from '../../../lib/bounded.ts'
import { checkResource, type ResourceCheck, type Subject } from './resource-check.ts'

export interface AuditInput {
  state?: string[]
  provider?: string
  owner?: string
  project?: string
  limit: number
}

type Closed = Parameters<typeof inspectRemaining>[1]

/** The number of concurrent provider reads, and the time limit for all of them. */
const width = 8
const wholeMs = 50_000

interface AuditedLease {
  lease: LeaseRow
  removal: RemovalRow | undefined
  /** A removal that an operator closed, and whose resources have not been verified as deleted since. */
  closed: Closed | undefined
  nativeId: string | null
  subject: Subject
}

/** The bound attempt's identity, else the newest that has one. */
const recorded = (instance: InstanceRow | undefined, attempts: readonly AttemptRow[]): AttemptRow | undefined =>
  attempts.find((one) => one.id === instance?.attempt_id) ?? attempts.findLast((one) => one.immutable_id !== null)

const closedOf = (
  removals: readonly RemovalRow[],
  attempts: readonly AttemptRow[],
  since: number,
  config: string | undefined,
): Closed | undefined => {
  const attemptOf = (one: RemovalRow): AttemptRow | undefined => attempts.find((attempt) => attempt.id === one.attempt_id)
  const removal = removals.findLast(
    (one) => one.state === 'closed' && one.closed_by !== systemActor && one.opened_at >= since && attemptOf(one)?.outcome === 'abandoned',
  )
  const attempt = removal && attemptOf(removal)
  if (!removal || !attempt) return undefined
  const parsed = JSON.parse(config ?? '{}') as Record<string, unknown>
  return { removal, attempt, config: parsed, backendMissing: config === undefined }
}

const load = async (session: Session, leases: readonly LeaseRow[]): Promise<AuditedLease[]> => {
  const instances = byId(await instancesOf(session, leases))
  const attempts = Map.groupBy(await attemptsOf(session, [...instances.keys()]), (row) => row.instance_id)
  const removals = Map.groupBy(
    await removalsOfLeases(
      session,
      leases.map((lease) => lease.id),
    ),
    (row) => row.lease_id as string,
  )
  const since = await ownSince(session)
  const configs = new Map((await listBackends(session, null)).map((row) => [`${row.project}/${row.name}`, row.config]))
  return leases.map((lease) => {
    const instance = instances.get(lease.instance_id)
    const attempt = recorded(instance, attempts.get(lease.instance_id) ?? [])
    const own = removals.get(lease.id) ?? []
    const config = configs.get(`${lease.project}/${lease.backend}`)
    return {
      lease,
      closed: closedOf(own, attempts.get(lease.instance_id) ?? [], since, config),
      removal: own.find((row) => isOpenRemoval(row.state)) ?? own.findLast((row) => row.state === 'gave-up') ?? own.at(-1),
      nativeId: attempt?.native_id ?? null,
      subject: {
        provider: lease.provider,
        of: { project: lease.project, backend: lease.backend },
        config: JSON.parse(config ?? '{}') as Record<string, unknown>,
        ref: instance?.ref ?? null,
        scope: attempt?.scope ?? attempts.get(lease.instance_id)?.at(-1)?.scope ?? null,
        identity: attempt ? identityOf(attempt) : null,
        attempt: attempts.get(lease.instance_id)?.findLast((one) => one.outcome !== 'absent'),
        mayExist: lease.may_exist === 1,
      },
    }
  })
}

const debtOf = ({ lease, removal, closed }: AuditedLease, now: number): string[] => {
  const open = removal !== undefined && !isOverRemoval(removal.state)
  const overdue = lease.release_deletes === 0 && lease.retain_until !== null && lease.retain_until <= now
  const debts = [
    open && removal.failures > 0 ? 'cleanup-error' : '',
    open ? (removal.state === 'gave-up' ? 'gave-up' : 'cleanup-open') : '',
    lease.may_exist === 1 ? 'may-exist' : '',
    overdue ? 'retained-overdue' : '',
    closed === undefined ? '' : 'removal-closed',
  ].filter((one) => one !== '')
  // The lease has no debt, and is listed only because of the state filter.
  return debts.length > 0 ? debts : ['state']
}

const stuckReason = (removal: RemovalRow | undefined): string | null => {
  if (removal?.state === 'gave-up') return 'retries exhausted: deletion is no longer attempted'
  if (removal !== undefined && isOutOfReach(removal)) return `stuck: ${removal.error ?? 'its account is unreachable'}`
  return removal !== undefined && keepsFailing(failingOf(removal)) ? `stuck after ${counted(removal.failures, 'failure')} in a row` : null
}

/** For a closed removal, checks the whole group: a companion may remain although the lease's own machine is gone. */
const checkGroup = async (context: EngineContext, { subject, closed }: AuditedLease, end: AbortSignal): Promise<ResourceCheck> => {
  const first = await checkResource(context, subject, end)
  if (closed === undefined) return first
  const group = await inspectRemaining(context, closed, end)
  const exists = group.exists === true || first.cloudStatus === 'found'
  const isUnknown = group.exists === null || first.cloudStatus === 'error'
  // A resource that is being deleted counts as missing.
  if (!exists && !isUnknown) return first.cloudStatus === 'missing' ? first : { cloudStatus: 'missing', cloudState: null, message: null }
  const { closed_by: by, closed_reason: reason } = closed.removal
  const own = first.cloudStatus === 'found' && subject.identity !== null ? [memberText(subject.identity)] : []
  const names = [...new Set([...group.there.map(memberText), ...own])].join(', ')
  const what = exists ? `still exists, delete it manually: ${names}` : `may still exist: ${names}`
  const unknown = group.unknown ?? (exists ? null : first.message)
  return {
    cloudStatus: exists ? 'found' : 'error',
    cloudState: first.cloudStatus === 'found' ? first.cloudState : null,
    message: `${by} closed its removal: ${reason ?? 'no reason recorded'}; ${what}${unknown === null ? '' : ` (${unknown})`}`,
  }
}

/** The only debt was a closed removal, and none of its resources exists any more. */
const isSettled = (row: AuditRow): boolean => row.cloudStatus === 'missing' && row.debt.every((one) => one === 'removal-closed')

const auditRow = (subject: AuditedLease, check: ResourceCheck, now: number): AuditRow => {
  const { lease, removal } = subject
  const open = removal !== undefined && !isOverRemoval(removal.state) ? removal : undefined
  const stuck = stuckReason(open)
  return {
    leaseID: lease.id,
    slug: lease.slug,
    state: lease.state,
    project: lease.project,
    owner: lease.owner,
    ...(lease.owner_name ? { ownerName: lease.owner_name } : {}),
    provider: lease.provider,
    cloudID: subject.nativeId,
    expiresAt: iso(lease.expires_at),
    retainUntil: isoOrNull(lease.retain_until),
    debt: debtOf(subject, now),
    cleanupAttempts: open?.failures ?? 0,
    cleanupError: open?.error ?? null,
    cleanupRetryAt: isoOrNull(open?.retry_at ?? null),
    cloudStatus: check.cloudStatus,
    cloudState: check.cloudState,
    message: check.message ?? stuck,
  }
}

/**
 * Without `state`: every lease with cleanup debt, live ones first. With it: the leases of that state, newest first. Providers are read outside of any transaction.
 * @throws LeaseholdError forbidden, bad_request, not_found
 */
export const auditLeases = async (context: EngineContext, actor: Actor, input: AuditInput): Promise<AuditRow[]> => {
  requireAdmin(actor)
  const unknown = input.state?.find((state) => !leaseStates.includes(state as LeaseState))
  if (unknown !== undefined) throw new LeaseholdError('bad_request', `state: must be one of ${leaseStates.join(', ')}, not "${unknown}"`)
  const states = input.state && input.state.length > 0 ? (input.state as LeaseState[]) : null
  const now = await context.store.now()
  const filter = {
    states,
    provider: input.provider ?? null,
    owner: null,
    report: conditionsOf(context.providers, { owner: input.owner }, now),
    limit: input.limit,
  }
  const cases = await context.store.read(async (session) => {
    const known = { ...filter, project: await requireKnown(context, session, actor, input) }
    return load(
      session,
      await (states === null ? leasesWithDebt(session, known, now, await ownSince(session)) : listLeases(session, known)),
    )
  })
  const end = AbortSignal.timeout(wholeMs)
  const rows = await eachBounded(cases, width, async (one) => auditRow(one, await checkGroup(context, one, end), now))
  return states === null ? rows.filter((row) => !isSettled(row)) : rows
}
