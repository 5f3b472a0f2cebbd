/** Shows removals to operators: progress, whether they are stuck, and the next step. */
import { byId } from '../../../lib/by-id.ts'
import { iso, isoOrNull } from '../../../lib/iso-time.ts'
import { contradictedRemovals } from '../../remove/findings.ts'
import { manualSteps } from '../../remove/remaining.ts'
import { backstopText } from '../../../model/keeping/backstop.ts'
import { isStuck, operatorAdvice, type RemovalStatus } from '../../../model/removal/advice.ts'
import { isSameMember, type Member } from '../../../model/removal/identity.ts'
import {
  failingOf,
  fingerprintOf,
  goneOf,
  identitiesOf,
  isOutOfReach,
  plannedOf,
  refusalOf,
  remainingOf,
  remainingTexts,
  stoppedOf,
  unlistedOf,
} from '../../../model/removal/record.ts'
import { isOverRemoval } from '../../../model/removal/state.ts'
import { awaitsAcknowledgement, isMissing, missingText } from '../../../model/removal/stopped.ts'
import { LeaseholdError } from '../../../model/errors.ts'
import { isAbandonedByFork, isLeftByFork } from '../../../model/installation/stop.ts'
import type { RemovalView } from '../../../model/wire/removals.ts'
import { listBackends } from '../../../store/backends.ts'
import { rowsIn } from '../../../store/bulk.ts'
import { leftByFork, readInstallation, type InstallationRow } from '../../../store/installation.ts'
import { fixedBackstopAt, recordedMachine, type AttemptRow } from '../../../store/attempts.ts'
import { leasesOf, type LeaseRow } from '../../../store/leases.ts'
import type { Session } from '../../../store/store.ts'
import { waitsUntil } from '../../../store/due.ts'
import { removalsByIds, unfinishedRemovals, type RemovalRow } from '../../../store/removals.ts'
import { requireFull, seesProject, type Actor } from '../../actor.ts'
import type { EngineContext } from '../../context.ts'
import { requireKnown } from '../../reports/validate-filters.ts'
import { removalStatus } from '../../../model/status/removal.ts'

const standingOf = (context: EngineContext, row: RemovalRow, { own, contradicted, attempt, config }: Related): RemovalStatus => ({
  id: row.id,
  state: row.state,
  cause: row.cause,
  ...failingOf(row),
  acceptedAt: row.accepted_at,
  startedAt: row.started_at,
  retryAt: row.retry_at,
  heldBy: row.held_by,
  dueAt: row.due_at,
  waitsUntil: waitsUntil(row),
  missing: awaitsAcknowledgement(stoppedOf(row)),
  unlisted: unlistedOf(row).length > 0,
  unreached: isOutOfReach(row) ? row.scope : null,
  contradicted,
  refusal: refusalOf(row),
  leftTo: isAbandonedByFork(attempt)
    ? null
    : (leftByFork(own, row.opened_at) ?? (isLeftByFork(row.held_by ?? '') ? leftByFork(own, 0) : null)),
  fingerprint: fingerprintOf(row),
  byHand: isOverRemoval(row.state)
    ? ''
    : manualSteps(remainingOf(row, recordedMachine(attempt)), context.providers.get(row.provider), config),
})

const membersOf = (row: RemovalRow): RemovalView['members'] => {
  const gone = goneOf(row)
  const missing = stoppedOf(row)?.missing ?? []
  const unbound = plannedOf(row)
  const members = row.identity !== null ? identitiesOf(row) : unbound.length > 0 ? unbound : (stoppedOf(row)?.seen?.there ?? [])
  const stateOf = (member: Member): RemovalView['members'][number]['state'] => {
    if (row.state === 'gone' || gone.some((one) => isSameMember(one, member))) return 'gone'
    return missing.some((one) => isMissing(one, member)) ? 'missing' : 'left'
  }
  return members.map((member) => ({
    location: member.location,
    kind: member.kind,
    nativeID: member.nativeId,
    immutableID: member.immutableId,
    state: stateOf(member),
  }))
}

interface Related {
  lease: LeaseRow | undefined
  attempt: AttemptRow | undefined
  own: InstallationRow | undefined
  contradicted: boolean
  config: Record<string, unknown>
}

/** Loads the rows that the views of these removals need. */
const loadRelated = async (session: Session, rows: readonly RemovalRow[]): Promise<(row: RemovalRow) => Related> => {
  const leases = byId(await leasesOf(session, rows))
  const attemptIds = rows.map((row) => row.attempt_id)
  const attempts = byId(await rowsIn(session, 'attempts', 'id', attemptIds))
  const configs = new Map((await listBackends(session, null)).map((row) => [`${row.project}/${row.name}`, row.config]))
  const own = await readInstallation(session)
  const contradicted = await contradictedRemovals(session, rows)
  return (row) => ({
    contradicted: contradicted.has(row.id),
    lease: row.lease_id === null ? undefined : leases.get(row.lease_id),
    attempt: attempts.get(row.attempt_id),
    own,
    config: JSON.parse(configs.get(`${row.project}/${row.backend}`) ?? '{}') as Record<string, unknown>,
  })
}

const view = (context: EngineContext, row: RemovalRow, related: Related, now: number): RemovalView => {
  const { lease, attempt } = related
  const standing = standingOf(context, row, related)
  const machine = remainingOf(row, recordedMachine(attempt)).find((one) => one.immutableId === attempt?.immutable_id)
  // Closing a removal ends the postponement, unless a sign or hold keeps the machine.
  const postponedTo = row.state === 'closed' && row.kept_since === null && attempt?.backstop === 'moved' ? (attempt.backstop_at ?? 0) : 0
  const destroyedAt = postponedTo > now ? postponedTo : fixedBackstopAt(attempt)
  const warning = machine && destroyedAt !== null ? [backstopText(machine.nativeId, iso(destroyedAt))] : []
  return {
    id: row.id,
    state: row.state,
    version: row.version,
    project: row.project,
    backend: row.backend,
    provider: row.provider,
    scope: row.scope,
    location: row.location,
    name: row.name,
    ref: row.ref,
    instanceID: row.instance_id,
    leaseID: row.lease_id,
    ...(lease && { leaseSlug: lease.slug }),
    owner: lease?.owner ?? null,
    ...(lease?.owner_name ? { ownerName: lease.owner_name } : {}),
    cause: row.cause,
    openedAt: iso(row.opened_at),
    ageSeconds: Math.max(0, Math.floor((now - row.opened_at) / 1000)),
    failures: row.failures,
    reason: row.error,
    retryAt: isoOrNull(row.retry_at),
    heldBy: row.held_by,
    waitsUntil: isoOrNull(waitsUntil(row)),
    stuck: isStuck(standing, now),
    status: removalStatus({ state: row.state, stuck: isStuck(standing, now), heldBy: row.held_by }),
    nextStep: [operatorAdvice(standing, context.sweepSettings(row.provider).mode.value), ...warning].join('; '),
    ...(machine && destroyedAt !== null ? { destroyedAt: iso(destroyedAt) } : {}),
    members: membersOf(row),
    fingerprint: standing.fingerprint,
    left: remainingTexts(row, recordedMachine(attempt)),
    leftSeenAt: isoOrNull(stoppedOf(row)?.seen?.at ?? null),
    missing: stoppedOf(row)?.missing.map(missingText) ?? [],
    closedAt: isoOrNull(row.closed_at),
    closedBy: row.closed_by,
    closedReason: row.closed_reason,
  }
}

/** Unfinished removals: stuck ones first, then the oldest. */
export const listRemovals = async (
  context: EngineContext,
  actor: Actor,
  input: { project?: string; stuck?: boolean; limit: number },
): Promise<RemovalView[]> => {
  requireFull(actor)
  const now = await context.store.now()
  const views = await context.store.read(async (session) => {
    const project = await requireKnown(context, session, actor, { project: input.project })
    const rows = await unfinishedRemovals(session, project)
    const related = await loadRelated(session, rows)
    return rows.map((row) => view(context, row, related(row), now))
  })
  return views
    .filter((one) => input.stuck !== true || one.stuck)
    .toSorted((a, b) => Number(b.stuck) - Number(a.stuck) || b.ageSeconds - a.ageSeconds)
    .slice(0, input.limit)
}

export const removalNotFound = (id: string): LeaseholdError =>
  new LeaseholdError(
    'not_found',
    `no removal "${id}" exists, or this token cannot read it; "leasehold admin removals list" shows the open ones`,
  )

/** @throws LeaseholdError not_found */
export const getRemoval = async (context: EngineContext, actor: Actor, id: string): Promise<RemovalView> => {
  requireFull(actor)
  const now = await context.store.now()
  return context.store.read(async (session) => {
    const [row] = await removalsByIds(session, [id])
    if (!row || !seesProject(actor, row.project)) throw removalNotFound(id)
    const related = await loadRelated(session, [row])
    return view(context, row, related(row), now)
  })
}
