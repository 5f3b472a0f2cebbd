/** An admin's requests to allocate, list and release dedicated hosts. */
import { hex } from '../../lib/ids.ts'
import { iso } from '../../lib/iso-time.ts'
import { LeaseholdError } from '../../model/errors.ts'
import { findingsAbout } from '../../store/findings.ts'
import { evidenceOf } from '../remove/request.ts'
import { isOpenRemoval } from '../../model/removal/state.ts'
import type { HostView } from '../../model/wire/hosts.ts'
import { readEvidenceOf } from '../../model/findings/evidence.ts'
import type { Config } from '../../providers/contract.ts'
import { identityOf } from '../../store/attempts.ts'
import { findBackend } from '../../store/backends.ts'
import { wakeRow } from '../../store/due.ts'
import { appendEvents } from '../../store/events.ts'
import { hostRecord, listHostRecords, type HostRecord } from '../../store/hosts.ts'
import { lockInstances, machineOf, type InstanceRow } from '../../store/instances.ts'
import { setCause } from '../../store/removal-writes.ts'
import { removalsOfAttempt } from '../../store/removals.ts'
import type { Session, Tx } from '../../store/store.ts'
import { projectFor, requireAdmin, type Actor } from '../actor.ts'
import { providerOf, type EngineContext } from '../context.ts'
import { verifyBox } from '../fleet/verify.ts'
import { requireKnown } from '../reports/validate-filters.ts'
import { chooseBackend } from '../provision/choose-backend.ts'
import { insertPlaceholder } from '../provision/placeholder.ts'
import { event, instanceTarget } from '../record.ts'
import { openRemovals } from '../remove/open.ts'
import { withTiming } from '../backends/timing.ts'
import { releasableAt, releaseAt } from './upkeep.ts'

const stateOf = ({ instance, attempt, hasOpenAttempt }: HostRecord): HostView['state'] => {
  if (instance.state === 'terminated') return attempt.native_id === null ? 'failed' : 'released'
  if (instance.state === 'terminating') return 'releasing'
  if (instance.state !== 'idle') return 'allocating'
  return hasOpenAttempt || instance.idle_since === null ? 'in-use' : 'available'
}

const viewOf = async (context: EngineContext, session: Session, host: HostRecord, now: number): Promise<HostView> => {
  const { instance, attempt } = host
  const at = instance.state === 'idle' ? await releaseAt(context, session, host, now) : null
  const removal = instance.state === 'terminating' ? (await removalsOfAttempt(session, attempt.id)).at(-1) : undefined
  const finding = (await findingsAbout(session, 'instance', instance.id)).find(({ state, code }) => state === 'open' && code === 'kept')
  const by = removal?.held_by ?? (finding && readEvidenceOf('kept', finding).by)
  const kept = by ? `its release is blocked by ${by}` : at
  return {
    id: instance.id,
    cloudID: attempt.native_id,
    project: instance.project,
    backend: instance.backend,
    type: machineOf(instance).type ?? '',
    zone: instance.host_zone ?? '',
    state: stateOf(host),
    createdAt: iso(instance.created_at),
    releasableAt: iso(releasableAt(context, host)),
    releaseAt: typeof kept === 'number' ? iso(kept) : null,
    detail: typeof kept === 'string' ? `kept: ${kept}` : (removal?.error ?? attempt.error),
  }
}

const lockedHost = async (tx: Tx, id: string): Promise<HostRecord> => hostRecord(tx, (await lockInstances(tx, [id]))[0] as InstanceRow)

export interface HostInput {
  type: string
  zone: string
  backend?: string
  project?: string
}

/** Records the host; the provision pipeline allocates it. @throws LeaseholdError forbidden, bad_request, backend_unavailable */
export const allocateHost = async (context: EngineContext, actor: Actor, { type, zone, ...where }: HostInput): Promise<HostView> => {
  requireAdmin(actor)
  const place = await chooseBackend(context, actor, projectFor(actor, where.project), where)
  const { backend } = place
  const { hosts } = providerOf(context, backend.provider)
  const located = hosts?.locate(type, zone, JSON.parse(backend.config) as Config) ?? { refused: 'its provider has no dedicated hosts' }
  if ('refused' in located)
    throw new LeaseholdError('bad_request', `backend "${backend.name}" cannot allocate this host: ${located.refused}`)
  const view = await context.store.write(async (tx) => {
    const at = { ...place, location: located.location, machine: { type, region: located.location } }
    const instance = await insertPlaceholder(tx, at, { name: `host-${hex(3)}`, leaseId: null, fleet: null, hostZone: zone })
    const about = { project: backend.project, actor: actor.name, targets: [instanceTarget(instance)] }
    await appendEvents(tx, [event(tx, 'host.requested', { type, zone }, about)])
    return viewOf(context, tx, await lockedHost(tx, instance.id), tx.now)
  })
  context.signals.wake('provision')
  return view
}

/** @param all released and failed hosts too */
export const listHosts = async (
  context: EngineContext,
  actor: Actor,
  { project, all = false }: { project?: string; all?: boolean } = {},
): Promise<HostView[]> => {
  requireAdmin(actor)
  const now = await context.store.now()
  return context.store.read(async (session) => {
    const views: HostView[] = []
    for (const host of await listHostRecords(session, await requireKnown(context, session, actor, { project }), all))
      views.push(await viewOf(context, session, host, now))
    return views
  })
}

/** Turns an unfinished automatic release into a requested one. Otherwise the sweep settings could block the admin's request indefinitely. */
const takeOverRelease = async (tx: Tx, { attempt }: HostRecord, actor: Actor): Promise<void> => {
  const removal = (await removalsOfAttempt(tx, attempt.id)).at(-1)
  if (removal?.cause !== 'host-idle' || !isOpenRemoval(removal.state) || removal.state === 'verifying') return
  await setCause(tx, removal, { cause: 'host-released', evidence: evidenceOf({ actor: actor.name }) })
  await wakeRow(tx, 'removals', removal.id)
}

/**
 * Orders the release of an empty host. The removal waits for the end of its minimum allocation period, but the sweep's mode, switch and
 * grace period do not apply. Releasing twice changes nothing.
 * @param id of the record, or the provider's
 * @throws LeaseholdError forbidden, not_found, in_use, backend_unavailable
 */
export const releaseHost = async (context: EngineContext, actor: Actor, id: string): Promise<HostView> => {
  requireAdmin(actor)
  const hosts = await context.store.read((session) => listHostRecords(session, actor.project, true))
  const known = hosts.find(({ instance, attempt }) => instance.id === id || attempt.native_id === id)
  if (!known) throw new LeaseholdError('not_found', `Leasehold did not allocate a host "${id}"; see "leasehold admin hosts list"`)
  const refuse = (code: 'in_use' | 'backend_unavailable', why: string): never => {
    throw new LeaseholdError(code, `host ${id} was not released: ${why}`)
  }
  const { instance, attempt } = known
  const identity = identityOf(attempt)
  if (stateOf(known) === 'allocating') refuse('in_use', 'it is still being allocated; retry when it is available')
  if (instance.state === 'idle' && identity) {
    const backend = await context.store.read((session) => findBackend(session, instance.project, instance.backend))
    const config = JSON.parse(backend?.config ?? '{}') as Config
    const check = await verifyBox(
      context,
      { config },
      attempt,
      withTiming(providerOf(context, instance.provider), config),
      identity,
      new AbortController().signal,
    )
    if (check.kind === 'unknown') refuse('backend_unavailable', `it could not be read: ${check.error}`)
    if (check.kind === 'contradiction') refuse('in_use', `its ownership is not verified: ${check.why}`)
    if (check.kind === 'ours' && check.found.inUse) refuse('in_use', `${check.found.inUse}; retry when it is available`)
  }
  const view = await context.store.write(async (tx) => {
    const host = await lockedHost(tx, instance.id)
    if (host.instance.state === 'idle' && host.hasOpenAttempt) refuse('in_use', 'a lease is using it; stop that lease first')
    if (host.instance.state === 'idle')
      await openRemovals(tx, [{ instance: host.instance, lease: null, attempt, cause: 'host-released', actor: actor.name }])
    if (host.instance.state === 'terminating') await takeOverRelease(tx, host, actor)
    return viewOf(context, tx, await lockedHost(tx, instance.id), tx.now)
  })
  context.signals.wake('remove')
  return view
}
