/** An approver's decision to delete a group although labels or flags at the provider keep it, or it has lost ownership tags. */
import { redact } from '../../../lib/redact.ts'
import { sha256 } from '../../../lib/sha256.ts'
import { LeaseholdError } from '../../../model/errors.ts'
import { planDiscard, withDiscarded } from '../../../model/keeping/discard.ts'
import { remedies, signKey, signText, type Sign } from '../../../model/keeping/signs.ts'
import { waiverKeys, type OwnershipProblem } from '../../../model/removal/group-ownership.ts'
import { identityKey, named } from '../../../model/removal/identity.ts'
import { discardRefusal } from '../../../model/keeping/discard-refusal.ts'
import { ownerAndDeadline } from '../../../model/sweep/newer.ts'
import type { KeepingView, SignView } from '../../../model/wire/keeping.ts'
import { readEvidence } from '../../../model/findings/evidence.ts'
import { discardOf, isNewerThanBackup, updateAttempt } from '../../../store/attempts.ts'
import { listBackends, projectsSharing } from '../../../store/backends.ts'
import { requestSweepOf } from '../../../store/cleanups.ts'
import { wakeRow } from '../../../store/due.ts'
import { appendEvents } from '../../../store/events.ts'
import { isUnrecorded } from '../../../store/newer.ts'
import { attemptsKeptBy, recordKeptIds } from '../../../store/watch.ts'
import { requireApprover, seesProject, type Actor } from '../../actor.ts'
import type { EngineContext } from '../../context.ts'
import { resolveKeyOrEnded, type Named } from '../../explain/resolve.ts'
import { readKeeping } from '../../keeping/read.ts'
import { checkOwnership, manualRemedy, mayWaive } from '../../groups/ownership.ts'
import { findGroup } from '../../groups/subject.ts'
import { isInUse, type Watched } from '../../groups/watched.ts'
import { auditOperator, requireReason } from '../../operator-audit.ts'
import { event, leaseTarget } from '../../record.ts'
import { backstopPolicyOf } from '../../sweep/load.ts'
import { deletesOrphans } from '../../../model/settings/sweep.ts'
import { approvalMarks } from '../../../model/sweep/approval-wait.ts'
import { loadWait } from '../../sweep/approval-wait.ts'
import { orphanLimits } from '../../sweep/load.ts'

const refOf = (found: Named): { ref: string | undefined; attemptId: string | null } => {
  if (found.kind === 'owner') return { ref: found.ref, attemptId: found.attemptId ?? null }
  if (found.kind !== 'finding') return { ref: undefined, attemptId: null }
  return { ref: found.row.ref ?? readEvidence(found.row).ref, attemptId: found.row.attempt_id }
}

interface Subject {
  group: Watched
  /** The resource that the key names; null if it names the group. */
  nativeId: string | null
  /** The resource of the ownership conflict that the key names. It may be a clone with the group's tags. */
  disputedId: string | undefined
}

const resolveGroup = async (context: EngineContext, actor: Actor, key: string): Promise<Subject> => {
  const now = await context.store.now()
  const [, location, id = key] = /^[^/\s]+\/([^/\s]+)\/(\S+)$/.exec(key) ?? []
  const { ref, attemptId, isResource, disputedId } = await context.store.read(async (session) => {
    const found = await resolveKeyOrEnded(session, actor, key, now, 'discard')
    if (found.kind === 'finding' && isUnrecorded(found.row))
      throw new LeaseholdError(
        'not_found',
        `this installation created ${found.row.target_id}, but this database has no record of it, so it cannot be discarded. After an adoption, a sweep records it if its signed tag and create token can be verified; otherwise delete it at the provider`,
      )
    const namesGroup = found.kind === 'owner' ? found.type !== 'resource' : found.kind === 'finding' && found.row.id === key
    const isDisputed = found.kind === 'finding' && found.row.code === 'contradiction' && found.row.target_type === 'resource'
    const disputed = isDisputed ? found.row.target_id.split('/').slice(2).join('/') : undefined
    if (found.kind !== 'nothing') return { ...refOf(found), isResource: !namesGroup, disputedId: disputed }
    // No record has a foreign disk or a claim, and a removal that is kept may not have bound its members.
    const kept = (await attemptsKeptBy(session, id)).filter(
      (row) => seesProject(actor, row.project) && row.location === (location ?? row.location),
    )
    if (kept.length > 1)
      throw new LeaseholdError(
        'bad_request',
        `"${key}" keeps several boxes (${kept.map((row) => row.instance_id).join(', ')}); detach it at the provider`,
      )
    return { ref: kept[0]?.ref, attemptId: kept[0]?.id ?? null, isResource: true, disputedId: undefined }
  })
  const group = ref === undefined ? undefined : await findGroup(context, ref, attemptId)
  if (group && seesProject(actor, group.attempt.project)) return { group, nativeId: isResource ? id : null, disputedId }
  throw new LeaseholdError(
    'not_found',
    `"${key}" names nothing that Leasehold owns and that still exists; "leasehold findings" lists what is kept`,
  )
}

/**
 * Lists show a duplicate, or a group that is newer than a backup, only by its resources. Its name is then the named resource, or else the
 * first.
 */
const nameOf = ({ attempt, instance, lease, standing, target: { resourceKeys } }: Watched, nativeId: string | null): string => {
  const isDuplicate = standing === 'orphan' && instance?.attempt_id != null && instance.attempt_id !== attempt.id
  if (!isDuplicate && !isNewerThanBackup(attempt)) return lease?.id ?? attempt.instance_id
  return resourceKeys.find((key) => nativeId === null || key.endsWith(`/${nativeId}`)) ?? resourceKeys[0] ?? attempt.instance_id
}

const signView = (sign: Sign, discardable: boolean): SignView => ({
  code: sign.code,
  text: redact(signText(sign)),
  remedy:
    remedies[sign.code] +
    (sign.foreignId === undefined ? '' : `, or delete it too with "leasehold discard ${sign.foreignId} --reason TEXT"`),
  discardable,
})

const problemView = ({ member, why, lost }: OwnershipProblem, remedy: string, discardable: boolean): SignView => ({
  code: lost.length > 0 ? 'lost-tags' : 'ownership-conflict',
  text: redact(`${named(member.resource)}: ${why}`),
  remedy,
  discardable,
})

/** A discard lifts signs, and approves no plan. Null if sweeps then delete the orphan by themselves. */
const orphanWarning = async (
  context: EngineContext,
  { provider, attempt }: Subject['group'],
  name: string,
  manual: string,
): Promise<string | null> => {
  const mode = context.sweepSettings(provider.name).mode.value
  const place = { project: attempt.project, backend: attempt.backend, scope: attempt.scope }
  const wait = await context.store.read((session) => loadWait(session, place, orphanLimits(context)))
  const { awaitsApproval, isBound } = approvalMarks(wait, mode)(attempt.ref)
  const needsApproval = awaitsApproval || isBound || attempt.power === 'restarted'
  if (!deletesOrphans(mode))
    return `sweep mode "${mode}" will not delete ${name}. Use ${needsApproval ? 'approve mode and approve its plan' : 'delete mode'} within a day, or ${manual}`
  return needsApproval ? `sweep mode "${mode}" deletes ${name} only if you also approve its plan within a day; see "leasehold plans"` : null
}

/** @returns also the keys that the discard records */
const readSigns = async (
  context: EngineContext,
  { group, nativeId, disputedId }: Subject,
  signal: AbortSignal,
): Promise<{ keys: string[]; view: KeepingView }> => {
  const { attempt, lease, standing } = group
  const keeping = await readKeeping(context, { ...group, readsProtection: true, isDiscarding: true }, signal)
  if ('error' in keeping) throw new LeaseholdError('backend_unavailable', `could not read ${attempt.ref} at its provider: ${keeping.error}`)
  const name = nameOf(group, nativeId)
  const resources = keeping.members.map(({ resource }) => resource)
  if (disputedId !== undefined && [...resources, ...(group.known ?? [])].every((one) => one.nativeId !== disputedId))
    throw new LeaseholdError(
      'bad_request',
      `${disputedId} is not a resource that Leasehold created for ${name}, and may be a clone. If it is unwanted, delete it at the provider`,
    )
  const { covered, firm, remaining, deletes } = planDiscard(keeping, nativeId)
  const ownership = await checkOwnership(context, group, keeping)
  const conflicts = mayWaive(group) ? ownership.firm : ownership.problems
  const lost = mayWaive(group) ? ownership.waivable : []
  const waived = lost.filter(({ member }) => nativeId === null || member.resource.nativeId === nativeId)
  const waive = `delete it with "leasehold discard ${lease?.id ?? attempt.instance_id} --reason TEXT"`
  const keys = [...covered.map(signKey), ...waiverKeys(waived)]
  // The answer may name a resource for the next discard.
  await context.store.write((tx) => recordKeptIds(tx, attempt, [...covered, ...firm, ...remaining]))
  const machine = keeping.members.find(({ resource }) => resource.kind === group.provider.ownerKind) ?? null
  const owner = ownerAndDeadline({ owner: machine, members: keeping.members }, backstopPolicyOf(group.provider))
  const withOwner = (sign: Sign): Sign => (sign.code === 'newer-than-backup' ? { ...sign, detail: `${sign.detail} (${owner})` } : sign)
  const isOrphan = standing === 'orphan' && (group.removal === undefined || group.removal.row.state === 'gave-up')
  const warning = isOrphan ? await orphanWarning(context, group, name, manualRemedy(group, keeping)) : null
  // A keep label on an orphan is both a sign and a doubt, with the same text.
  const distinct = covered.filter((sign) => sign === covered.find((one) => signText(one) === signText(sign)))
  const view = {
    instanceID: attempt.instance_id,
    name,
    members: resources.map(named),
    signs: [
      ...firm.map((sign) => signView(sign, false)),
      ...conflicts.map((one) => problemView(one, manualRemedy(group, keeping), false)),
      ...distinct.map((sign) => signView(withOwner(sign), true)),
      ...waived.map((one) => problemView(one, waive, true)),
    ],
    remaining: [
      ...remaining.map((sign) => signView(withOwner(sign), false)),
      ...lost.filter((one) => !waived.includes(one)).map((one) => problemView(one, waive, false)),
    ],
    deletes,
    fingerprint: sha256(JSON.stringify([attempt.id, resources.map(identityKey).toSorted(), keys.toSorted(), deletes.toSorted()])),
    isOrphan,
    ...(warning !== null && { warning }),
  }
  return { keys, view }
}

/** @throws LeaseholdError forbidden, not_found, backend_unavailable */
export const getKeeping = async (context: EngineContext, actor: Actor, key: string, signal: AbortSignal): Promise<KeepingView> => {
  requireApprover(actor)
  return (await readSigns(context, await resolveGroup(context, actor, key), signal)).view
}

/** A label proves nothing about the project of a box that is newer than a backup, so in a shared account it may be another project's. */
const requireEveryOwner = async ({ store }: EngineContext, actor: Actor, { group, nativeId }: Subject): Promise<void> => {
  const { attempt } = group
  if (actor.project === null || !isNewerThanBackup(attempt)) return
  if (projectsSharing(await store.read((session) => listBackends(session, null)), attempt).length === 0) return
  throw new LeaseholdError(
    'forbidden',
    `${nameOf(group, nativeId)} is newer than the restored backup, and may belong to another project of its account; discard it with a token for all projects`,
  )
}

/**
 * Overrides exactly the signs and lost tags that the fingerprint names, for a day. The removal path still verifies the rest of the
 * ownership, and obeys any other sign. For an orphan that sweeps may delete, this requests the sweep that starts its quarantine.
 * @throws LeaseholdError forbidden, not_found, bad_request, backend_unavailable, removal_changed
 */
export const discardKept = async (
  context: EngineContext,
  actor: Actor,
  key: string,
  input: { fingerprint: string; reason: string },
  signal: AbortSignal,
): Promise<KeepingView> => {
  requireApprover(actor)
  const reason = requireReason(input.reason)
  const subject = await resolveGroup(context, actor, key)
  const { group } = subject
  const { attempt, lease, removal } = group
  if (lease && !removal && isInUse(group))
    throw new LeaseholdError('bad_request', `lease ${lease.id} still has this box; end it first with "leasehold stop ${lease.id}"`)
  await requireEveryOwner(context, actor, subject)
  const { keys, view } = await readSigns(context, subject, signal)
  const refusal = discardRefusal(view)
  if (refusal !== null) throw new LeaseholdError('bad_request', refusal)
  if (input.fingerprint !== view.fingerprint)
    throw new LeaseholdError(
      'removal_changed',
      `${view.name} or what keeps it has changed since that fingerprint was shown; review it again`,
    )
  const texts = view.signs.map(({ text }) => text)
  await context.store.write(async (tx) => {
    const discard = withDiscarded(discardOf(attempt), keys, tx.now)
    await updateAttempt(tx, attempt.id, { discard: JSON.stringify(discard) })
    if (removal) await wakeRow(tx, 'removals', removal.row.id)
    if (view.isOrphan && deletesOrphans(context.sweepSettings(group.provider.name).mode.value))
      await requestSweepOf(tx, [{ project: attempt.project, name: attempt.backend }])
    const about = { project: attempt.project, scope: attempt.scope, ref: attempt.ref, ...(removal ? { removalId: removal.row.id } : {}) }
    await auditOperator(tx, actor, about, { action: 'discard', members: view.members, signs: texts, fingerprint: view.fingerprint, reason })
    const targets = [...(lease ? [leaseTarget(lease)] : []), { type: 'instance', id: attempt.instance_id, name: view.name }]
    await appendEvents(tx, [
      event(tx, 'keeping.discarded', { signs: texts.join('; '), reason }, { project: attempt.project, actor: actor.name, targets }),
    ])
  })
  context.signals.wake('remove')
  context.signals.wake('sweep')
  return view
}
