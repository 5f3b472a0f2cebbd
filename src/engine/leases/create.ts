/** Reserves a lease. The lease, instance, ledger row and attempt are committed in one transaction before any provider call (I1). */
import { hex } from '../../lib/ids.ts'
import { dueForTtlWarning } from '../../model/lease/ending.ts'
import { admit, anyCap } from '../../model/lease/admission.ts'
import { expiresAt } from '../../model/lease/clocks.ts'
import { toMicros } from '../../model/cost.ts'
import { LeaseholdError } from '../../model/errors.ts'
import { isLeaseId, isRequestKey, type LeaseId, type Ref } from '../../model/ids.ts'
import { withholdsToken } from '../../model/labels/index.ts'
import { settingDigests } from '../../model/lease/drift.ts'
import { idleWarningAt, isLive, retainRefusal } from '../../model/lease/index.ts'
import { publicKeyFormat, sshKeyMissing } from '../../model/provision/machine.ts'
import { jobMayEnter } from '../../model/oidc/job.ts'
import { machineOf } from '../../store/instances.ts'
import { isReuseName, reuseKey } from '../../model/lease/reuse.ts'
import { withSuffix } from '../../model/lease/slug.ts'
import type { LeaseAnswer, LeaseView, Price } from '../../model/wire/index.ts'
import { compactedByLease } from '../../store/compacted.ts'
import { appendEvents } from '../../store/events.ts'
import { createRequest, leaseById, claimCreateRequest, liveLeases, type LeaseRow } from '../../store/leases.ts'
import { findProject, type ProjectRow } from '../../store/projects.ts'
import { takeSlug } from '../../store/slugs.ts'
import type { Tx } from '../../store/store.ts'
import { ownerNameOf } from '../../store/owner-names.ts'
import { providerOf, type EngineContext } from '../context.ts'
import { admitUnderCap, quoteFor } from '../cost/admit.ts'
import { alertOfRefusal } from '../cost/caps.ts'
import { requireFleet, takeFromFleet } from '../fleet/assign.ts'
import { wakeFleet } from '../fleet/wake.ts'
import { leaseToken } from '../identity/lease-token.ts'
import { mayManageLease, ownerOf, projectFor, requireFull, type Actor } from '../actor.ts'
import { requireActiveProject } from '../reports/validate-filters.ts'
import { event, instanceTarget, leaseTarget } from '../record.ts'
import { namedAtCoordinator, type NamedBoxes } from './named-boxes.ts'
import { bad, type CreateInput, normalise, type Normalised } from './request.ts'
import { leaveNamed, renewNamed, type Reuse, takeNamed } from './reuse.ts'
import { leaseViews } from './views.ts'
import { insertPlaceholder, type Place } from '../provision/placeholder.ts'
import { chooseBackend, requireAllowed } from '../provision/choose-backend.ts'

export type { CreateInput }

export interface Created {
  lease: LeaseView
  leaseToken: string
  warnings: string[]
  /** An identical earlier request created the lease. */
  replayed: boolean
  reused: boolean
  started?: LeaseAnswer['started']
}

const freeSlug = async (tx: Tx, project: string, wanted: string): Promise<string> => {
  let slug = wanted
  while (!(await takeSlug(tx, project, slug))) slug = withSuffix(wanted, hex(2))
  return slug
}

export interface Reservation {
  actor: Actor
  request: Normalised
  place: Place
  leaseId: LeaseId
  requestKey: string | null
  fixed: boolean
  /** The existing ref of an adopted box. */
  ref?: Ref
  reuse?: Reuse | null
  /** Only in a capped project. */
  quote?: Price | null
}

export const reserve = async (
  context: EngineContext,
  tx: Tx,
  reservation: Reservation,
): Promise<{ row: LeaseRow; warning: string | null }> => {
  const { actor, request, place, leaseId, requestKey, fixed, ref, reuse, quote } = reservation
  const slug = await freeSlug(tx, request.project, request.slug ?? context.newSlug())
  const clocks = { createdAt: tx.now, lastTouchedAt: tx.now, ttlSeconds: request.ttlSeconds, idleSeconds: request.idleSeconds }
  const end = expiresAt(clocks)
  const { ready, warning } =
    request.fleet === null
      ? { ready: undefined, warning: null }
      : await takeFromFleet(tx, place, request.fleet, leaseId, request.ttlSeconds)
  const instance =
    ready?.instance ??
    (await insertPlaceholder(tx, place, { name: slug, leaseId, fleet: request.fleet, services: request.services, ...(ref ? { ref } : {}) }))
  const lease: LeaseRow = {
    id: leaseId,
    slug,
    asked_slug: slug === request.slug ? null : request.slug,
    slug_ceded_at: 0,
    reuse: reuse?.name ?? null,
    reuse_key: reuse?.key ?? null,
    made_from: reuse ? JSON.stringify(settingDigests(JSON.parse(place.backend.config) as Record<string, unknown>)) : null,
    quote_micros: quote ? toMicros(quote.perHour) : null,
    quote_currency: quote?.currency ?? null,
    project: request.project,
    owner: ownerOf(actor),
    owner_name: actor.owner === undefined ? null : await ownerNameOf(tx, actor.owner),
    provider: place.backend.provider,
    backend: place.backend.name,
    instance_id: instance.id,
    state: ready ? 'active' : 'provisioning',
    keep: request.keep ? 1 : 0,
    ttl_seconds: request.ttlSeconds,
    idle_seconds: request.idleSeconds,
    labels: JSON.stringify(request.labels),
    created_at: tx.now,
    updated_at: tx.now,
    last_touched_at: tx.now,
    expires_at: end,
    request_key: requestKey,
    fixed_id: fixed ? 1 : 0,
    request_hash: request.hash,
    cancelled_at: null,
    released_at: null,
    ended_at: null,
    release_deletes: null,
    retained_at: null,
    retain_until: null,
    failure_code: null,
    failure_error: null,
    may_exist: 0,
    access_warning: null,
    idle_warned_for: null,
    ttl_warned_for: null,
    fleet: request.fleet,
    returned_at: null,
    job: actor.job ? JSON.stringify(actor.job) : null,
    ssh_key: request.sshKey,
    progress: null,
    due_at: dueForTtlWarning({ ...clocks, ttlWarnedFor: null }, idleWarningAt({ ...clocks, expiresAt: end, idleWarnedFor: null }) ?? end),
    lock_fence: 0,
    lock_owner: null,
    lock_until: null,
  }
  await tx.db.insertInto('leases').values(lease).execute()
  const payload = { provider: lease.provider, ttlSeconds: lease.ttl_seconds, idleSeconds: lease.idle_seconds }
  const about = { project: lease.project, actor: actor.name, targets: [leaseTarget(lease), instanceTarget(instance)] }
  await appendEvents(tx, [
    event(tx, 'lease.created', payload, about),
    ...(ready ? [event(tx, 'lease.active', { cloudId: ready.cloudId, adopted: false }, about)] : []),
  ])
  return { row: lease, warning }
}

const conflict = (message: string): never => {
  throw new LeaseholdError('lease_id_conflict', message)
}

/** The lease that an identical request created, or null. Rejects a changed request, a cancelled key and an id in use. */
const replayOf = async (
  tx: Tx,
  request: Normalised,
  leaseId: LeaseId | null,
  requestKey: string | null,
  fixed: boolean,
): Promise<LeaseRow | null> => {
  // The lease is read before its key. Otherwise a duplicate that commits between the two reads would look like another request's lease.
  const taken = leaseId === null ? undefined : await leaseById(tx, leaseId)
  if (requestKey !== null) {
    const known = await createRequest(tx, requestKey)
    if (known?.state === 'canceled')
      throw new LeaseholdError('create_canceled', `create request ${requestKey} was cancelled; send a new createAttemptID`)
    if (known) {
      if (known.project !== request.project || (leaseId !== null && known.lease_id !== leaseId))
        conflict(`createAttemptID ${requestKey} belongs to another lease; use a new createAttemptID for each lease`)
      if (known.request_hash !== request.hash)
        conflict(`createAttemptID ${requestKey} was already used with a different request; send a new one`)
      return (await leaseById(tx, known.lease_id)) ?? null
    }
  }
  if (leaseId === null) return null
  const before = taken ? undefined : await compactedByLease(tx, leaseId)
  if (before) conflict(`${leaseId} has ended (${before.lease_state ?? 'no longer on record'}), and lease ids cannot be reused`)
  if (!taken) return null
  if (taken.project !== request.project || !fixed || taken.fixed_id !== 1) conflict(`${leaseId} is already in use; choose another id`)
  if (!isLive(taken.state)) conflict(`${leaseId} has ended (${taken.state}), and lease ids cannot be reused`)
  if (taken.request_hash !== request.hash) conflict(`${leaseId} was created by a different request`)
  return taken
}

/**
 * Locks the project against deletion for this transaction, because a draining project accepts no leases.
 * @param alone also exclude other creates, so that two cannot both take the last slot under a cap
 */
const lockLivingProject = async (tx: Tx, actor: Actor, project: string, alone: boolean): Promise<ProjectRow | undefined> => {
  const query = tx.db.selectFrom('projects').selectAll().where('name', '=', project)
  const row = await (tx.dialect === 'sqlite' ? query : alone ? query.forUpdate() : query.forShare()).executeTakeFirst()
  if (!row || row.deleted_at !== null) await requireActiveProject(tx, actor, project)
  return row
}

/** Checks the admission caps. Replays skip this check. */
const requireRoom = async (tx: Tx, { caps }: EngineContext, actor: Actor, project: string): Promise<void> => {
  const live = (await liveLeases(tx, project)).map((row) => ({
    owner: row.owner,
    provisioning: row.state === 'provisioning',
    endsAt: row.expires_at,
  }))
  const owner = ownerOf(actor)
  const refusal = admit(live, caps, project, owner, tx.now, (await ownerNameOf(tx, owner)) ?? owner)
  if (refusal !== null) throw refusal
}

/**
 * Like `replayOf`, but also claims the idempotency key, so that a concurrent cancel or duplicate is detected by one of the two requests.
 */
const replayOrClaim = async (
  tx: Tx,
  request: Normalised,
  wantedId: LeaseId | null,
  leaseId: LeaseId,
  requestKey: string | null,
  fixed: boolean,
): Promise<LeaseRow | null> => {
  const before = await replayOf(tx, request, wantedId, requestKey, fixed)
  if (before !== null || requestKey === null) return before
  const row = {
    project: request.project,
    request_key: requestKey,
    lease_id: leaseId,
    state: 'created' as const,
    request_hash: request.hash,
  }
  return (await claimCreateRequest(tx, row)) ? null : replayOf(tx, request, wantedId, requestKey, fixed)
}

/** A fleet determines the backend and the machine. */
const placeFor = async (context: EngineContext, actor: Actor, request: Normalised, input: CreateInput): Promise<Place> => {
  const fleet = request.fleet === null ? null : await requireFleet(context, request.project, request.fleet)
  if (fleet !== null && input.backend !== undefined && input.backend !== fleet.backend)
    bad(`backend: fleet "${fleet.name}" is on backend "${fleet.backend}", not on "${input.backend}"`)
  if (fleet !== null && Object.keys(request.machine).length > 0)
    bad(`machine: fleet "${fleet.name}" determines its machines; omit the machine options or the fleet`)
  if (fleet !== null && request.services)
    bad(`services: the boxes of fleet "${fleet.name}" cannot have any; omit the services or the fleet`)
  const where = fleet === null ? { machine: request.machine } : { backend: fleet.backend, machine: machineOf(fleet) }
  return chooseBackend(context, actor, request.project, { ...input, ...where })
}

const reuseOf = (
  actor: Actor,
  input: CreateInput,
  request: Normalised,
  { backend, scope, machine }: Place,
  boxes: NamedBoxes,
): Reuse | null => {
  const name = input.reuse
  if (name === undefined) return null
  if (!isReuseName(name)) bad('reuse: use up to 200 letters, digits and _ . / : @ -, starting with a letter or digit')
  const key = reuseKey(request.project, ownerOf(actor), name, actor.job)
  const asked = {
    ...request,
    ttlSeconds: input.ttlSeconds ? request.ttlSeconds : null,
    idleSeconds: input.idleTimeoutSeconds ? request.idleSeconds : null,
  }
  return {
    ...request,
    name,
    key,
    asked,
    boxes,
    scope,
    backend: backend.name,
    machine,
    withholdToken: withholdsToken(JSON.stringify(request.labels)),
  }
}

const requireMayKeep = (request: Normalised, project: ProjectRow | undefined): void => {
  if (request.keep && project?.allow_retain === 0) throw new LeaseholdError('forbidden', retainRefusal(request.project, 'omit --keep'))
}

const create = async (
  context: EngineContext,
  actor: Actor,
  input: CreateInput,
  fixed: boolean,
  boxes = namedAtCoordinator(context, actor),
): Promise<Created> => {
  if (context.work === 'applications')
    throw new LeaseholdError('backend_unavailable', 'this process runs only the GitOps controller: request leases from a coordinator')
  requireFull(actor)
  if (input.leaseID !== undefined && !isLeaseId(input.leaseID))
    bad(`leaseID: must be lh_ and 12 lower-case hex digits, not "${input.leaseID}"`)
  if (input.createAttemptID !== undefined && !isRequestKey(input.createAttemptID))
    bad('createAttemptID: must be cat_ and 32 lower-case hex digits')
  const asked = normalise(projectFor(actor, input.project), input)
  const requestKey = input.createAttemptID ?? null
  const wantedId = (input.leaseID as LeaseId | undefined) ?? null
  const place = await placeFor(context, actor, asked, input)
  requireAllowed(context, actor, place.backend, asked.machine, asked.labels, asked.services)
  const { sshPublicKey: _unused, ...keyless } = input
  const usesSsh = providerOf(context, place.backend.provider).ssh === true
  const request = usesSsh || asked.sshKey === null ? asked : normalise(asked.project, keyless)
  await context.catchUp()
  const reuse = reuseOf(actor, input, request, place, boxes)
  const examined = reuse && (await renewNamed(context, reuse))
  const hasMonthlyCap = (await context.store.read((session) => findProject(session, request.project)))?.cap_micros != null
  const priceAnswer = hasMonthlyCap ? await quoteFor(context, place) : null
  const quote = priceAnswer === 'failed' ? null : priceAnswer
  const reserving = context.store.write(async (tx) => {
    const capped = anyCap(context.caps)
    const project = await lockLivingProject(tx, actor, request.project, capped || hasMonthlyCap || reuse !== null)
    const isRepeated = reuse && requestKey !== null && (await createRequest(tx, requestKey))
    const named = reuse && !isRepeated ? await takeNamed(tx, reuse, examined) : null
    if (named?.kind === 'reused') {
      requireMayKeep(request, project)
      const [shown] = await leaseViews(tx, [named.row], tx.now)
      return {
        lease: named.row,
        replayed: false,
        reused: true,
        view: shown as LeaseView,
        notes: named.warnings,
        left: null,
        started: named.started,
      }
    }
    if (usesSsh && asked.sshKey === null)
      bad(`sshPublicKey: backend "${place.backend.name}" is entered over SSH; send ${publicKeyFormat}`, sshKeyMissing)
    const leaseId = wantedId ?? (`lh_${hex(6)}` as LeaseId)
    const before = await replayOrClaim(tx, request, wantedId, leaseId, requestKey, fixed)
    // A replay returns the lease token, so it needs the right to manage the lease.
    if (before !== null && !mayManageLease(actor, before))
      conflict(`${before.id} belongs to ${before.owner_name ?? before.owner}; choose another lease id or createAttemptID`)
    if (before !== null && !jobMayEnter(actor.job, before.job))
      conflict(`${before.id} was created by a job on another ref or in another environment; choose another lease id or createAttemptID`)
    if (before === null) requireMayKeep(request, project)
    const ttlSeconds = Math.min(request.ttlSeconds, project?.max_ttl_seconds ?? Infinity)
    const overCap = project && before === null ? await admitUnderCap(tx, project, priceAnswer, ttlSeconds) : null
    if (overCap) throw overCap
    if (capped && before === null) await requireRoom(tx, context, actor, request.project)
    const made =
      before === null
        ? await reserve(context, tx, { actor, request: { ...request, ttlSeconds }, place, leaseId, requestKey, fixed, reuse, quote })
        : { row: before, warning: null }
    const [shown] = await leaseViews(tx, [made.row], tx.now)
    return {
      lease: made.row,
      replayed: before !== null,
      reused: false,
      view: shown as LeaseView,
      notes: [made.warning ?? []].flat(),
      left: named?.left,
    }
  })
  const { lease, replayed, reused, view, notes, left, started } = await reserving.catch(async (error: unknown) => {
    // The refusal has rolled its transaction back.
    if (error instanceof LeaseholdError && error.details['cap'] === 'monthlyCap')
      await context.store.write((tx) => alertOfRefusal(tx, request.project))
    throw error
  })
  if (!replayed) context.signals.wake('provision')
  if (!replayed && request.fleet !== null) await wakeFleet(context, request.project, request.fleet)
  const isShortened = !replayed && !reused && lease.ttl_seconds < request.ttlSeconds && (input.ttlSeconds ?? 0) > 0
  const shortened = isShortened ? [`the TTL was set to ${lease.ttl_seconds} s, the maxTtl of project "${lease.project}"`] : []
  const warnings = [...request.warnings, ...shortened, ...notes, ...(reuse && left ? [await leaveNamed(context, reuse, left)] : [])]
  return {
    lease: view,
    leaseToken: leaseToken(context.installation.secret, lease.id),
    warnings,
    replayed,
    reused,
    ...(started && { started }),
  }
}

/**
 * Reserves a lease, whose box is created in the background. With a `createAttemptID`, the request can be retried.
 * @throws LeaseholdError bad_request, lease_id_conflict, create_canceled, backend_unavailable, not_found, cap_reached, reuse_conflict
 */
export const createLease = (context: EngineContext, actor: Actor, input: CreateInput, boxes?: NamedBoxes): Promise<Created> =>
  create(context, actor, input, false, boxes)

/** Like `createLease`, with a client-chosen id that also serves as the idempotency key. */
export const putLease = (context: EngineContext, actor: Actor, id: string, input: CreateInput): Promise<Created> => {
  if (input.createAttemptID !== undefined) bad('createAttemptID: not accepted by PUT, where the lease id is the idempotency key')
  if (input.reuse !== undefined) bad('reuse: cannot be combined with a fixed lease id')
  if (input.leaseID !== undefined && input.leaseID !== id) bad('leaseID: differs from the id in the path')
  return create(context, actor, { ...input, leaseID: id }, true)
}
