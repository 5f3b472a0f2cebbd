/**
 * An operator decides which copy of a database is authoritative: adopt continues with this one, and fork leaves the existing resources to
 * the other. Both are audited and end all stops.
 */
import { iso, isoOrNull } from '../../../lib/iso-time.ts'
import { describePlace, type Place } from '../../../model/installation/place.ts'
import { LeaseholdError } from '../../../model/errors.ts'
import { recordedElsewhereText, leftByForkText, unlistedBoxesText, unrecordedText } from '../../../model/installation/stop.ts'
import type { InstallationView, StopView } from '../../../model/wire/installation.ts'
import { listBackends } from '../../../store/backends.ts'
import { requestSweepOf } from '../../../store/cleanups.ts'
import { appendEvents } from '../../../store/events.ts'
import { lockInstallation, readInstallation, updateInstallation, type InstallationRow } from '../../../store/installation.ts'
import { addKey, listKeys } from '../../../store/keys.ts'
import { hasGuessedProject, newerFindings, unrecordedMachines, unsweptSince } from '../../../store/newer.ts'
import { readMark } from '../../../store/restore-marker.ts'
import { readLocation } from '../../../store/location.ts'
import { wakeBlockedRemovals } from '../../../store/removal-writes.ts'
import { endStops, everywhere, listStops, type StopRow } from '../../../store/stops.ts'
import type { Session } from '../../../store/store.ts'
import { requireGlobalAdmin, requireOperator, seesProject, type Actor } from '../../actor.ts'
import type { EngineContext } from '../../context.ts'
import { adoptFleets } from '../../installation/adopt-fleets.ts'
import { holdMachines, machineText, surveyMachines } from '../../installation/adopt-machines.ts'
import { adoptionSentences, deletedByAdoption, listAccounts } from '../../installation/adopt-preview.ts'
import { forkWithin } from '../../installation/fork.ts'
import { moveLocalBackends } from '../../installation/local-backends.ts'
import { freshKey } from '../../identity/keyring.ts'
import { event, resolveAbout } from '../../record.ts'
import { installationTarget } from '../../installation/location-check.ts'
import { auditOperator, requireReason } from '../../operator-audit.ts'
import { scopesOfProject } from '../access/scopes.ts'
import type { AdoptionPreview } from '../../../model/sweep/newer.ts'

const stopView = (row: StopRow): StopView => ({ scope: row.scope, code: row.code, why: row.why, since: iso(row.since_at) })

/** A token for one project sees `*` and the scopes of that project's backends. */
export const visibleStops = async (session: Session, actor: Actor): Promise<StopView[]> => {
  const rows = await listStops(session)
  if (actor.project === null) return rows.map(stopView)
  const own = await scopesOfProject(session, actor.project)
  return rows.filter((row) => row.scope === everywhere || own.has(row.scope)).map(stopView)
}

const isSwept = (context: EngineContext, provider: string): boolean =>
  context.providers.get(provider)?.list !== undefined && context.sweepSettings(provider).mode.value !== 'off'

/** Which machines are missing from lists and costs, because this database may be a copy or has no record of them; null if none is. */
export const readNotCounted = async (session: Session, context: EngineContext, actor: Actor): Promise<string | null> => {
  if ((await visibleStops(session, actor)).length > 0) return unlistedBoxesText
  const adoptedAt = (await readInstallation(session))?.adopted_at ?? null
  const ownerKindOf = (provider: string): string | undefined => context.providers.get(provider)?.ownerKind
  const unswept = adoptedAt === null ? [] : await unsweptSince(session, adoptedAt, ownerKindOf)
  if (unswept.some(({ project, provider }) => seesProject(actor, project) && isSwept(context, provider))) return unlistedBoxesText
  const scopes = actor.project === null ? null : await scopesOfProject(session, actor.project)
  const unrecorded = (await unrecordedMachines(session)).filter(({ scope }) => scopes?.has(scope ?? '') ?? true)
  if (unrecorded.length > 0) return unrecordedText(unrecorded.length)
  const newer = scopes === null || adoptedAt === null ? [] : await newerFindings(session)
  const elsewhere = newer.filter((row) => row.project !== actor.project && scopes?.has(row.scope ?? '') && hasGuessedProject(row))
  return elsewhere.length === 0 ? null : recordedElsewhereText(elsewhere.length)
}

/** For lists of machines. */
export const copyWarnings = async (context: EngineContext, actor: Actor): Promise<string[]> => {
  const text = await context.store.read((session) => readNotCounted(session, context, actor))
  return text === null ? [] : [`this database may have been restored or copied: ${text}`]
}

const viewOf = async (session: Session, actor: Actor, place: Place): Promise<InstallationView> => {
  const row = (await readInstallation(session)) as InstallationRow
  return {
    installation: row.installation_id,
    epoch: row.epoch,
    createdAt: iso(row.created_at),
    adoptedAt: isoOrNull(row.adopted_at),
    former: JSON.parse(row.former) as string[],
    heldSince: isoOrNull(row.held_since === 0 ? null : row.held_since),
    place: row.place === null ? null : describePlace(JSON.parse(row.place) as Place),
    found: describePlace(place),
    stops: await visibleStops(session, actor),
    // The secrets are never shown.
    keys: (await listKeys(session)).map((key) => ({ id: key.id, createdAt: iso(key.created_at), retiredAt: isoOrNull(key.retired_at) })),
  }
}

/** @throws LeaseholdError forbidden */
export const readInstallationView = async (context: EngineContext, actor: Actor): Promise<InstallationView> => {
  requireOperator(actor)
  return context.store.read(async (session) => viewOf(session, actor, await readLocation(session)))
}

const notStopped = (what: string): LeaseholdError =>
  new LeaseholdError('not_stopped', `nothing to ${what}: removals are not stopped, and this database shows no sign of being a copy`)

const unconfirmed = (effects: string | null, preview: AdoptionPreview): LeaseholdError =>
  new LeaseholdError(
    'bad_request',
    'confirmation is required: two coordinators with the same identity can delete each other’s resources. Make sure that no coordinator uses the other database, ' +
      'then confirm with --original-is-stopped ("original": "stopped" in the API). To keep using the other database, fork this one instead' +
      (effects === null ? '' : `. ${effects}`),
    { preview },
  )

/**
 * Makes this database authoritative at its current location, with an epoch newer than any seen so far. The answer, also the one that
 * asks for confirmation, names the machines that this deletes or holds, and those that are newer than the backup. The sweeps that it
 * requests record those.
 * @param input.original the operator's confirmation that no coordinator uses the other database, which cannot be checked from here
 * @throws LeaseholdError forbidden, bad_request, not_stopped
 */
export const adoptInstallation = async (
  context: EngineContext,
  actor: Actor,
  input: { reason: string; original?: 'stopped' },
): Promise<InstallationView> => {
  requireGlobalAdmin(actor)
  const reason = requireReason(input.reason)
  const { place, marker } = await context.store.read(async (session) => ({
    place: await readLocation(session),
    marker: await readMark(session),
  }))
  if ((await context.store.read(listStops)).length === 0) throw notStopped('adopt')
  const [machines, accounts] = await Promise.all([surveyMachines(context), listAccounts(context)])
  const effects = await context.store.write(async (tx) => {
    const row = await lockInstallation(tx)
    const stops = await endStops(tx)
    if (stops.length === 0) throw notStopped('adopt')
    await holdMachines(tx, machines)
    const { wiped, held: heldBoxes } = await adoptFleets(tx, stops)
    const deleted = await deletedByAdoption(tx, tx.now, machines, heldBoxes)
    const all = { ...accounts, deleted, held: machines.held, heldBoxes }
    const text = adoptionSentences(all).join(' ') || null
    // The preview is the adoption itself, which this error rolls back.
    if (input.original !== 'stopped') throw unconfirmed(text, { effects: adoptionSentences({ ...all, newer: [] }), newer: all.newer })
    const epoch = Math.max(row.epoch, ...accounts.epochs, ...stops.map((stop) => stop.epoch ?? 0)) + 1
    // The marker file may come from a newer state of the database, so move past it.
    const mark = Math.max(row.mark, marker?.mark ?? 0) + 1
    await updateInstallation(tx, { epoch, mark, place: JSON.stringify(place), adopted_at: tx.now })
    await resolveAbout(tx, 'installation', [row.installation_id], 'elsewhere')
    await resolveAbout(
      tx,
      'scope',
      stops.map((stop) => stop.scope),
      'rewound',
    )
    const targets = [installationTarget(row.installation_id)]
    await appendEvents(tx, [event(tx, 'installation.adopted', { epoch, reason }, { project: null, actor: actor.name, targets })])
    const backends = await moveLocalBackends(tx, Math.max(...stops.map((stop) => stop.since_at)))
    const body = {
      action: 'installation-adopt',
      installation: row.installation_id,
      epoch,
      reason,
      stops: stops.map(stopView),
      fleets: { wiped, held: heldBoxes.length },
      backends,
      deleted,
      held: machines.held.map(({ machine }) => machineText(machine)),
    }
    await auditOperator(
      tx,
      actor,
      { project: null, scope: null },
      { ...body, from: row.place === null ? null : (JSON.parse(row.place) as Place), to: place },
    )
    await wakeBlockedRemovals(tx)
    await requestSweepOf(
      tx,
      (await listBackends(tx, null)).filter(({ provider }) => isSwept(context, provider)),
    )
    return text
  })
  context.signals.wake('sweep')
  context.signals.wake('fleet')
  context.signals.wake('remove')
  context.signals.wake('provision')
  context.signals.wake('backstop')
  const view = await context.store.read((session) => viewOf(session, actor, place))
  return effects === null ? view : { ...view, warning: effects }
}

/**
 * Makes this database a new installation without resources. This process creates nothing until it has restarted. The answer and
 * the event name the boxes that only this database knew.
 * @param input.when `stopped`: only while removals are stopped, so that a healthy ledger is not abandoned by mistake
 * @throws LeaseholdError forbidden, bad_request, not_stopped
 */
export const forkInstallation = async (
  context: EngineContext,
  actor: Actor,
  input: { reason: string; when: 'stopped' | 'always' },
): Promise<InstallationView> => {
  requireGlobalAdmin(actor)
  const reason = requireReason(input.reason)
  const place = await context.store.read((session) => readLocation(session))
  const abandoned = await context.store.write(async (tx) => {
    const row = await lockInstallation(tx)
    const stops = await listStops(tx)
    if (stops.length === 0 && input.when === 'stopped') throw notStopped('fork from')
    const { from, to, left } = await forkWithin(tx, row, place, actor.name)
    const payload = { from, to, reason, ...(left.length === 0 ? {} : { left }) }
    const targets = [installationTarget(to), installationTarget(from)]
    await appendEvents(tx, [event(tx, 'installation.forked', payload, { project: null, actor: actor.name, targets })])
    const body = { action: 'installation-fork', ...payload, stops: stops.map(stopView) }
    await auditOperator(tx, actor, { project: null, scope: null }, body)
    return left
  })
  context.signals.forked()
  const view = await context.store.read((session) => viewOf(session, actor, place))
  return abandoned.length === 0 ? view : { ...view, warning: leftByForkText(abandoned) }
}

/**
 * Rotates the tag signing key. Existing signatures stay valid.
 * @throws LeaseholdError forbidden, bad_request
 */
export const rotateKey = async (context: EngineContext, actor: Actor, input: { reason: string }): Promise<InstallationView> => {
  requireGlobalAdmin(actor)
  const reason = requireReason(input.reason)
  const fresh = freshKey()
  await context.store.write(async (tx) => {
    const row = await lockInstallation(tx)
    await addKey(tx, fresh)
    const targets = [installationTarget(row.installation_id)]
    await appendEvents(tx, [
      event(tx, 'installation.key-rotated', { key: fresh.id, reason }, { project: null, actor: actor.name, targets }),
    ])
    await auditOperator(tx, actor, { project: null, scope: null }, { action: 'installation-rotate-key', key: fresh.id, reason })
  })
  return context.store.read(async (session) => viewOf(session, actor, await readLocation(session)))
}
