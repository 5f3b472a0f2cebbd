/** Hold requests. A hold protects a lease, instance, resource, project or scope from deletion. */
import { uuidv7Hex } from '../../../lib/ids.ts'
import { iso, isoOrNull } from '../../../lib/iso-time.ts'
import { LeaseholdError } from '../../../model/errors.ts'
import type { HoldView } from '../../../model/wire/index.ts'
import { wakeCleanupsOfHold } from '../../../store/cleanups.ts'
import { appendEvents } from '../../../store/events.ts'
import { holdById, putHold, listHolds as list, removeHold as remove, type HoldRow } from '../../../store/holds.ts'
import { findInstance, unleasedByName } from '../../../store/instances.ts'
import { findProject } from '../../../store/projects.ts'
import { wakeBlockedRemovals } from '../../../store/removal-writes.ts'
import type { Tx } from '../../../store/store.ts'
import { ownerOf, requireFull, seesProject, type Actor } from '../../actor.ts'
import { endOfHold, postponeForHold, restoreAfterHold, shortfallFields } from '../../backstop/warnings.ts'
import type { EngineContext } from '../../context.ts'
import { findRecorded, findResource } from '../../explain/find-resource.ts'
import { resolveLease } from '../../leases/index.ts'
import { resolveSlug } from '../../leases/name.ts'
import { hasCode } from '../../leases/named-boxes.ts'
import { event, type Target } from '../../record.ts'
import { tooLateWarning } from './hold-late.ts'
import { heldNames } from './hold-names.ts'
import { ownersOf, type Ownership } from './hold-owner.ts'
import { requireHolder, requireMayHold, requireMayLift } from './hold-role.ts'
import { parseResourceName, requireLocation, wasSeen } from './hold-target.ts'
import { uncoveredWarnings } from './hold-uncovered.ts'
import { auditOperator } from '../../operator-audit.ts'
import { requireScope } from '../access/scopes.ts'
import { refuseEndless } from './hold-endless.ts'

export interface HoldInput {
  targetType: HoldView['targetType']
  /** An id; a lease may be named by its slug, an instance by its ref, a resource by `provider/location/native-id`. */
  targetID: string
  reason: string
  /** Missing or null: until it is removed. */
  durationSeconds?: number | null
}

const holdView = (row: HoldRow): HoldView => ({
  id: row.id,
  targetType: row.target_type,
  targetID: row.target_id,
  project: row.project,
  reason: row.reason,
  createdBy: row.created_by,
  ...(row.owner !== null && { owner: row.owner }),
  createdAt: iso(row.created_at),
  until: isoOrNull(row.until_at),
  removedAt: isoOrNull(row.removed_at),
})

interface Found {
  id: string
  project: string | null
}
const notFound = (input: HoldInput): LeaseholdError =>
  new LeaseholdError(
    'not_found',
    `${input.targetType} "${input.targetID}" was not found, or this token cannot read it; run "leasehold explain ${input.targetID}" to see what the name refers to`,
  )

/** An operator of one project can hold only that project's resources, because a hold blocks every removal, whoever requested it. */
const resourceOf = (actor: Actor, input: HoldInput, { owners, sharedWith = [] }: Ownership): Found => {
  if (actor.project !== null && sharedWith.includes(actor.project)) return { id: input.targetID, project: actor.project }
  const [owner] = owners
  if (actor.project !== null && (owners.length !== 1 || owner !== actor.project)) throw notFound(input)
  return { id: input.targetID, project: owners.length === 1 && owner !== undefined ? owner : null }
}

/** @param ownership of the target, if it is a resource */
const targetOf = async (tx: Tx, actor: Actor, input: HoldInput, ownership: Ownership): Promise<Found> => {
  switch (input.targetType) {
    case 'lease': {
      const lease = await resolveLease(tx, actor, input.targetID, tx.now, 'hold')
      return { id: lease.id, project: lease.project }
    }
    case 'instance': {
      const instance = await findInstance(tx, input.targetID)
      if (!instance || !seesProject(actor, instance.project)) throw notFound(input)
      return { id: instance.id, project: instance.project }
    }
    case 'project': {
      const project = await findProject(tx, input.targetID)
      if (!project || !seesProject(actor, project.name)) throw notFound(input)
      return { id: project.name, project: project.name }
    }
    case 'scope':
      await requireScope(tx, actor, input.targetID)
      return { id: input.targetID, project: actor.project }
    case 'resource':
      return resourceOf(actor, input, ownership)
  }
}

const targetsOf = async (tx: Tx, row: HoldRow): Promise<Target[]> => {
  const names = await heldNames(tx, row.project, [row])
  return [
    { type: 'hold', id: row.id, name: row.id },
    { type: row.target_type, id: row.target_id, name: names.get(row.target_id) ?? row.target_id },
  ]
}

const notSeenYet = (target: string): string =>
  `${target} has never been seen: the hold will apply if it appears, but protects nothing if the name is wrong`

/** A name that is no lease's may be that of a pool's box, of a resource, or of a part of a box, which stands for the whole box. */
const withMeaning = async (context: EngineContext, actor: Actor, given: HoldInput): Promise<HoldInput> => {
  const { store } = context
  const { targetType, targetID } = given
  if (targetType !== 'lease' && targetType !== 'resource') return given
  if (targetType === 'lease') {
    const box = await store.read((session) => unleasedByName(session, targetID, actor.project))
    if (box) return { ...given, targetType: 'instance', targetID: box.id }
    const now = await store.now()
    const slug = await store.read((session) => resolveSlug(session, actor, targetID, { use: 'hold', now }))
    if (slug.kind === 'lease' || slug.newestId !== null || slug.message !== null) return given
  }
  const key = await findResource(context, actor, targetID, new AbortController().signal, 'hold').catch((error: unknown) => {
    // A box can be held by its own key while its Engine is down.
    if (hasCode(error, 'backend_unavailable') && /\/leasehold-\w+-\d+$/.test(targetID)) return null
    throw error
  })
  return key === null ? given : { ...given, targetType: 'resource', targetID: key }
}

/**
 * A resource that was never seen can be held by name. The answer warns of that, of a deletion that has begun, and of a backstop that
 * could not be postponed. It has `destroyedAt` if a machine can be deleted before the hold ends.
 * @throws LeaseholdError forbidden, not_found, bad_request
 */
export const addHold = async (context: EngineContext, actor: Actor, given: HoldInput): Promise<HoldView> => {
  requireHolder(actor)
  const input = await withMeaning(context, actor, given)
  const reason = input.reason.trim()
  if (reason === '') throw new LeaseholdError('bad_request', 'reason: must not be empty; it is shown wherever the hold blocks a removal')
  const name = input.targetType === 'resource' ? parseResourceName(input.targetID) : null
  await context.store.read((session) => requireMayHold(session, actor, input.targetID, name))
  // The error lists the locations of all projects, so only global operators get it. Others can hold only their own resources anyway.
  if (name !== null && actor.project === null) await requireLocation(context, name)
  const ownership: Ownership = name === null ? { owners: [], exists: false } : await ownersOf(context, actor, input.targetID, name)
  const { owners, exists, origin, unrecorded } = ownership
  await context.catchUp()
  const { row, seen } = await context.store.write(async (tx) => {
    const target = await targetOf(tx, actor, input, ownership)
    const until = input.durationSeconds == null ? null : tx.now + input.durationSeconds * 1000
    if (until === null && context.isCi) await refuseEndless(tx, 'hold', input.targetType, target.id)
    const hold = await putHold(tx, {
      id: `hd_${uuidv7Hex(tx.now)}`,
      target_type: input.targetType,
      target_id: target.id,
      project: target.project,
      reason,
      created_by: actor.name,
      owner: ownerOf(actor),
      until_at: until,
    })
    await appendEvents(tx, [
      event(
        tx,
        'hold.added',
        { reason, until: isoOrNull(hold.until_at) },
        { project: hold.project, actor: actor.name, targets: await targetsOf(tx, hold) },
      ),
    ])
    const scope = input.targetType === 'scope' ? target.id : null
    await auditOperator(
      tx,
      actor,
      { project: hold.project, scope },
      {
        action: 'hold.add',
        hold: hold.id,
        targetType: hold.target_type,
        targetID: hold.target_id,
        reason,
        until: isoOrNull(hold.until_at),
      },
    )
    return { row: hold, seen: name === null || exists || owners.length > 0 || (await wasSeen(tx, input.targetID, name)) }
  })
  const hold = holdView(row)
  const unseen = { warnings: [notSeenYet(row.target_id)], destroyedAt: Infinity }
  const unmoved = seen ? await postponeForHold(context, hold, origin) : unseen
  const late = await context.store.read((session) => tooLateWarning(session, hold))
  const uncovered = await context.store.read((session) => uncoveredWarnings(session, hold, unrecorded))
  // In a busy project or account, some deletion is always under way.
  const isTooLate = late !== null && hold.targetType !== 'project' && hold.targetType !== 'scope'
  const warnings = [late ?? [], unmoved.warnings, uncovered].flat()
  const destroyedAt = isTooLate ? await context.store.now() : unmoved.destroyedAt
  return { ...hold, ...shortfallFields({ warnings, destroyedAt }, endOfHold(hold)) }
}

/** @param all include removed and expired holds */
export const listHolds = async (context: EngineContext, actor: Actor, all = false): Promise<HoldView[]> => {
  requireFull(actor)
  const now = await context.store.now()
  return context.store.read(async (session) => {
    const rows = await list(session, { project: actor.project, all, now })
    const names = await heldNames(session, actor.project, rows)
    return rows.map((row) => {
      const targetName = names.get(row.target_id)
      return { ...holdView(row), ...(targetName !== undefined && { targetName }) }
    })
  })
}

/** The key is a hold's id, or the name of a lease, box record or resource that has exactly one hold. */
const holdIdOf = async (tx: Tx, actor: Actor, key: string): Promise<string> => {
  if (key.startsWith('hd_')) return key
  const slug = await resolveSlug(tx, actor, key, { use: 'hold', now: tx.now })
  const targetId = slug.kind === 'lease' ? slug.id : ((await unleasedByName(tx, key, actor.project))?.id ?? key)
  const holds = await list(tx, { project: actor.project, all: false, now: tx.now })
  const exact = holds.filter((row) => row.target_id === targetId && row.target_type !== 'project')
  const resource = exact.length > 0 ? null : await findRecorded(tx, actor, key)
  const isOnResource = (row: HoldRow): boolean =>
    row.target_type === 'resource' && (row.target_id === resource || row.target_id.endsWith(`/${key}`))
  const ids = (exact.length > 0 || slug.kind === 'lease' ? exact : holds.filter(isOnResource)).map((row) => row.id)
  if (ids.length > 1) throw new LeaseholdError('bad_request', `"${key}" has several holds; specify one by id: ${ids.join(', ')}`)
  return ids[0] ?? key
}

/**
 * Blocked removals are retried at once, and protected resources are classified again. Idempotent.
 * @throws LeaseholdError forbidden, not_found
 */
export const removeHold = async (context: EngineContext, actor: Actor, given: string, reason?: string): Promise<HoldView> => {
  requireHolder(actor)
  const isKnown = (await context.store.write((tx) => holdIdOf(tx, actor, given))).startsWith('hd_')
  // Only the provider knows the present name of a container that was renamed.
  const found = isKnown ? null : await findResource(context, actor, given, new AbortController().signal).catch(() => null)
  const key = found ?? given
  const row = await context.store.write(async (tx) => {
    const id = await holdIdOf(tx, actor, key)
    const hold = await holdById(tx, id)
    const visible = hold !== undefined && (actor.project === null || hold.project === actor.project)
    if (!visible)
      throw new LeaseholdError('not_found', `hold "${id}" was not found, or this token cannot read it; see "leasehold hold list"`)
    requireMayLift(actor, hold)
    if (hold.removed_at !== null) return hold
    await remove(tx, id, actor.name)
    await appendEvents(tx, [
      event(tx, 'hold.removed', {}, { project: hold.project, actor: actor.name, targets: await targetsOf(tx, hold) }),
    ])
    await auditOperator(
      tx,
      actor,
      { project: hold.project, scope: null },
      { action: 'hold.remove', hold: id, targetType: hold.target_type, targetID: hold.target_id, ...(reason ? { reason } : {}) },
    )
    await wakeCleanupsOfHold(tx, id)
    await wakeBlockedRemovals(tx)
    return (await holdById(tx, id)) as HoldRow
  })
  context.signals.wake('remove')
  context.signals.wake('sweep')
  const warning = await restoreAfterHold(context, holdView(row))
  return { ...holdView(row), ...(warning !== null && { warning }) }
}
