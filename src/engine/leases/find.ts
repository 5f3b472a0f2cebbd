/** Reads leases by id or slug, limited to those that the token can see. A read never renews a lease. */
import { LeaseholdError } from '../../model/errors.ts'
import { isLeaseId } from '../../model/ids.ts'
import { withholdsToken } from '../../model/labels/index.ts'
import { isLive } from '../../model/lease/index.ts'
import { reuseKey } from '../../model/lease/reuse.ts'
import { jobMayEnter } from '../../model/oidc/job.ts'
import { shownBy, type ReportFilter } from '../../model/reports/filter.ts'
import { setupFolder } from '../../model/provision/setup.ts'
import { leaseStates, type AccessAnswer, type LeaseState, type LeaseView } from '../../model/wire/index.ts'
import { attemptsOf, identityOf } from '../../store/attempts.ts'
import { findBackend } from '../../store/backends.ts'
import { boundKinds, instancesByIds } from '../../store/instances.ts'
import { leaseById, listLeaseColumns, listLeases as list, type LeaseFilter, type LeaseRow } from '../../store/leases.ts'
import type { Session } from '../../store/store.ts'
import { mayManageLease, notManageable, ownerOf, projectFor, requireFull, type Actor } from '../actor.ts'
import { providerOf, type EngineContext } from '../context.ts'
import { requireKnown, requireLabel } from '../reports/validate-filters.ts'
import { isRemote } from '../backends/remote-access.ts'
import { refreshAccess, storedAccess } from './access.ts'
import { checkIfWarned } from './check-machine.ts'
import { columnsFor, fieldsOfRow, fieldsOfView, type LeaseField } from './fields.ts'
import { leaseToken } from '../identity/lease-token.ts'
import { companionsOf, conditionsOf, marked } from '../reports/marks.ts'
import { leaseNotFound, resolveLease, resolveName } from './name.ts'
import { leaseViews } from './views.ts'

/** @throws LeaseholdError forbidden */
export const requireManage = (actor: Actor, lease: LeaseRow): void => {
  if (!mayManageLease(actor, lease)) throw notManageable(actor, lease, 'manage')
}

const mostReads = 3

/** The view takes several reads. If the lease's state changed between them, they may be inconsistent, so it is read again. */
export const getLease = async (context: EngineContext, actor: Actor, key: string): Promise<LeaseView> => {
  const now = await context.store.now()
  return context.store.read(async (session) => {
    for (let read = 1; ; read++) {
      const row = await resolveLease(session, actor, key, now, 'read')
      const [view] = await leaseViews(session, [row], now)
      if (read === mostReads || (await leaseById(session, row.id))?.state === row.state) return view as LeaseView
    }
  })
}

/** The id of the lease that a release of this key would end, and a warning of any older box that it would leave. */
export const resolveForStop = async ({ store }: EngineContext, actor: Actor, key: string): Promise<{ id: string; warnings: string[] }> => {
  if (isLeaseId(key)) return { id: key, warnings: [] }
  const now = await store.now()
  const { lease, warning } = await store.read((session) => resolveName(session, actor, key, { use: 'stop', now }))
  return { id: lease.id, warnings: warning === null ? [] : [warning] }
}

export interface ListInput extends ReportFilter {
  state?: string[]
  provider?: string
  project?: string
  search?: string
  /** Only the caller's own leases. */
  mine?: boolean
  withBox?: boolean
  /** Only the lease that has this reuse name for the caller. */
  reuse?: string
  before?: string
  limit: number
}

const filterOf = async (context: EngineContext, session: Session, actor: Actor, input: ListInput, now: number): Promise<LeaseFilter> => {
  requireFull(actor)
  const unknown = input.state?.find((state) => !leaseStates.includes(state as LeaseState))
  if (unknown !== undefined) throw new LeaseholdError('bad_request', `state: must be one of ${leaseStates.join(', ')}, not "${unknown}"`)
  return {
    states: input.state && input.state.length > 0 ? (input.state as LeaseState[]) : null,
    provider: input.provider ?? null,
    owner: input.mine ? ownerOf(actor) : null,
    reuseKey: input.reuse && reuseKey(projectFor(actor, input.project), ownerOf(actor), input.reuse, actor.job),
    report: conditionsOf(context.providers, input, now),
    limit: input.limit,
    project: await requireKnown(context, session, actor, input),
    before: input.before === undefined ? undefined : await resolveLease(session, actor, input.before, now),
    search: input.search,
    withBox: input.withBox,
  }
}

export const listLeases = async (context: EngineContext, actor: Actor, input: ListInput): Promise<LeaseView[]> => {
  const now = await context.store.now()
  return context.store.read(async (session) => {
    const filter = await filterOf(context, session, actor, input, now)
    const rows = await list(session, filter)
    if (rows.length === 0 && input.label !== undefined) await requireLabel(session, filter.project, input.label)
    const kinds =
      input.kind === undefined
        ? new Map<string, string>()
        : await boundKinds(
            session,
            rows.map((row) => row.instance_id),
          )
    return (await leaseViews(session, rows, now)).map((view) => {
      const kind = kinds.get(view.instanceID)
      const perhapsKinds = companionsOf(context.providers, view.provider)
      return marked(view, shownBy(input, { ...view, kinds: kind === undefined ? null : [kind], perhapsKinds, labels: [view.labels] }))
    })
  })
}

/** As `listLeases`, with only `id` and the wanted fields. Where it can, it reads only their columns. */
export const listLeaseFields = async (
  context: EngineContext,
  actor: Actor,
  input: ListInput,
  wanted: readonly LeaseField[],
): Promise<Partial<LeaseView>[]> => {
  const fields = [...new Set(['id' as const, ...wanted])]
  const columns = input.kind === undefined && input.label === undefined ? columnsFor(fields) : null
  if (columns === null) return (await listLeases(context, actor, input)).map((view) => fieldsOfView(view, fields))
  const now = await context.store.now()
  const rows = await context.store.read(async (session) =>
    listLeaseColumns(session, await filterOf(context, session, actor, input, now), columns),
  )
  return rows.map((row) => fieldsOfRow(row, fields))
}

const pollMs = 500

/** Waits up to `ms` until the lease is no longer `provisioning`, or satisfies `isSettled`. It holds no connection meanwhile. */
export const settledLease = async (
  context: EngineContext,
  leaseId: string,
  ms: number,
  isSettled = (view: LeaseView): boolean => view.state !== 'provisioning',
): Promise<LeaseView> => {
  const end = performance.now() + ms
  for (;;) {
    // Subscribe before reading, so that a change in between is not missed.
    const remainingMs = end - performance.now()
    const change = remainingMs > 0 ? context.signals.nextChange(leaseId, Math.min(pollMs, remainingMs)) : undefined
    const now = await context.store.now()
    const view = await context.store.read(async (session) => {
      const row = await leaseById(session, leaseId)
      return row ? (await leaseViews(session, [row], now))[0] : undefined
    })
    if (!view) throw leaseNotFound(leaseId)
    if (isSettled(view) || !change) return view
    await change
  }
}

/** An access token with less time left is renewed before it is handed out. */
const renewEarlyMs = 120_000

/** The records of a lease's box, for a caller who may enter it. @throws LeaseholdError not_found, forbidden */
export const boxOfHolder = async (context: EngineContext, actor: Actor, key: string, now: number) => {
  const box = await context.store.read(async (session) => {
    const row = await resolveLease(session, actor, key, now)
    const [instance] = await instancesByIds(session, [row.instance_id])
    const attempts = await attemptsOf(session, [row.instance_id])
    const backend = await findBackend(session, row.project, row.backend)
    return {
      lease: row,
      instance,
      attempt: instance?.lease_id === row.id ? attempts.find((one) => one.id === instance.attempt_id) : undefined,
      config: JSON.parse(backend?.config ?? '{}') as Record<string, unknown>,
    }
  })
  const { lease } = box
  requireManage(actor, lease)
  if (!jobMayEnter(actor.job, lease.job))
    throw new LeaseholdError(
      'forbidden',
      `${lease.id} was created by a job on another ref or in another environment; create a lease of your own`,
    )
  return box
}

/**
 * How the holder connects to the box. A box that was created without its lease's token gets it from the holder.
 * @throws LeaseholdError not_found, forbidden, lease_not_ready
 */
export const accessTo = async (
  context: EngineContext,
  actor: Actor,
  key: string,
  refresh = false,
  renew = false,
): Promise<AccessAnswer> => {
  const now = await context.store.now()
  const { lease, instance, attempt, config } = await boxOfHolder(context, actor, key, now)
  const setup = instance?.setup == null ? {} : { setupFolder: setupFolder(instance.ref) }
  const identity = attempt ? identityOf(attempt) : null
  const retained = lease.state === 'released' && lease.release_deletes === 0
  if (!attempt || !identity || !(isLive(lease.state) || retained))
    throw new LeaseholdError(
      'lease_not_ready',
      `${lease.id} is ${lease.state}${lease.failure_error === null ? '' : ` (${lease.failure_error})`} and has no box to connect to: ${lease.state === 'provisioning' ? 'wait until it is active' : `create a new lease or, if its box is kept, run "leasehold stop ${lease.id} --retain"`}`,
    )
  const known = storedAccess(attempt)
  const expiring = known?.kind === 'exec' && Date.parse(known.expiresAt ?? '') < now + renewEarlyMs
  // No heartbeat refreshes a retained machine's address, which can change when the machine is started again.
  const mayHaveMoved = retained && known?.kind === 'ssh'
  const { access: stored, answered } =
    expiring || renew || (refresh ? lease.state === 'active' : mayHaveMoved)
      ? await refreshAccess(context, lease, attempt, renew ? 'renew' : 'check')
      : { access: known, answered: false }
  const provider = providerOf(context, lease.provider)
  if (refresh && isRemote(provider)) await checkIfWarned(context, lease, attempt.ref)
  const access = provider.access?.(identity, config) ?? stored
  if (access === undefined)
    throw new LeaseholdError('lease_not_ready', `the box of ${lease.id} has no address yet: wait until the lease is active`)
  const answer: AccessAnswer = { access, ...setup, ...(refresh && { refresh: answered ? 'answered' : 'unanswered' }) }
  if (withholdsToken(lease.labels)) return answer
  // These boxes were created without the lease's token.
  if (instance?.fleet == null && !isRemote(provider)) return answer
  return { ...answer, holder: { leaseID: lease.id, leaseToken: leaseToken(context.installation.secret, lease.id) } }
}
