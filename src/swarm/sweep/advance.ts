/** Advances every open removal of a Swarm as far as it can go now. A failed one delays no other, and is retried by the next sweep. */
import { event, reportFinding, resolveAbout } from '../../engine/record.ts'
import { iso } from '../../lib/iso-time.ts'
import { errorText } from '../../lib/redact.ts'
import { decideContinuation, type ContinuationInput } from '../model/sweep/continuation.ts'
import { known, unread, type Read } from '../model/sweep/facts.ts'
import { dataOf, isDormant, retainedUntil, retentionText } from '../model/sweep/retention.ts'
import { isReversible, objectText, swarmScope, type PruneRemoval } from '../../model/swarm/unit.ts'
import { inspectedForMs } from '../model/sweep/verdict.ts'
import { appendEvents } from '../../store/events.ts'
import type { NewEvent } from '../../store/event-rows.ts'
import { readObstacles } from '../../store/obstacles.ts'
import type { Tx } from '../../store/store.ts'
import { Paused, StartOver, blockOn, type Sweep } from './context.ts'
import { declaresAgain } from './declarations.ts'
import { aboutRemoval, noteWanted, save, type Journal } from './journal.ts'
import { inspect } from './member.ts'
import { compareNeighbours, restartServers } from './neighbours.ts'
import { keepOverrides, removalTerms, wantedIn } from './signs.ts'
import { giveUpVolumes, gone, isPastVolumes, remove, type Reached } from './remove.ts'
import { restore, scaleDown } from './scale.ts'
import type { Survey } from './survey.ts'
import { checkWaitingVolumes } from './volume-check.ts'
import { noteMounted } from './volume-stage.ts'
import { leaveVolumes, takeoversOf } from './volumes-left.ts'

const unitNow = (survey: Read<Survey>, { id, body: { uid } }: PruneRemoval): ContinuationInput['now'] => {
  if (!survey.read) return survey
  const { units, terms, spared } = survey.value
  const unit = terms.get(id) ?? units.find((one) => one.uid === uid)
  return unit === undefined ? unread(spared.find((one) => one.uid === uid)?.why ?? 'its release could not be evaluated') : known(unit)
}

/** The controller died after its last deletion, or the records were deleted externally. Nothing is deleted without them. */
const withoutRecords = async (journal: Journal): Promise<Reached> => {
  const left: string[] = []
  for (const one of journal.removal.body.members) if (!one.gone && (await inspect(journal, one)) !== null) left.push(objectText(one))
  if (left.length > 0)
    throw new Error(
      `ownership cannot be verified because the release records are missing or unreadable; delete these manually: ${left.join(', ')}`,
    )
  if (!isPastVolumes(journal)) giveUpVolumes(journal, 'its records no longer exist')
  return gone(journal)
}

const step = async (sweep: Sweep, removal: PruneRemoval, survey: Read<Survey>, others: readonly PruneRemoval[]): Promise<Reached> => {
  const { loop, place, swarms, leader } = sweep
  const { body } = removal
  if (body.retention !== undefined) body.retention.until = retainedUntil(body.retention, sweep.pruning)
  keepOverrides(sweep, removal)
  const writer = await swarms.writer(place, () => leader.isLeader(), sweep.signal)
  if (writer.kind !== 'may') throw new Paused(writer.why)
  const journal = { sweep, removal, context: writer.context }
  const snapshot = await place.snapshots.within(inspectedForMs)
  if (snapshot.records.kind !== 'read') throw new Paused(`the records could not be read: ${snapshot.records.error}`)
  const records = snapshot.records.records.releases.find((one) => one.uid === body.uid)
  // Earlier versions did not record the revision.
  body.revision ??= records?.revisions.findLast((one) => one.body.createdAt <= removal.openedAt)?.number ?? 0
  const now = await loop.store.now()
  const doubt = await compareNeighbours(journal)
  const unit = unitNow(survey, removal)
  const continuation = decideContinuation({
    removal,
    declaredBy:
      sweep.declared.applications.find((one) => one.clusterId === sweep.clusterId && declaresAgain(one.releases, removal))?.application ??
      null,
    ...blockOn(removal, body, await loop.store.read((session) => readObstacles(session, now))),
    now: unit,
    others,
  })
  const withdraw = async (cause: string): Promise<Reached> => {
    const why = [cause, ...(await restore(journal, records, cause))].join('; ')
    const until = body.outage === undefined ? null : await restartServers(journal, body.outage)
    return until === null
      ? { state: 'withdrawn', why }
      : { state: removal.state, until, why: `${why}; the servers that ended restart next` }
  }
  if (continuation.kind === 'withdraw') return withdraw(continuation.why)
  // Also while the removal waits, because the other release may be gone again when it continues.
  const remaining = body.members.filter((one) => !one.gone)
  noteWanted(journal, wantedIn(sweep, removal.release, remaining, body.volumeNames))
  leaveVolumes(removal, takeoversOf(sweep, removal.release, body.volumeNames))
  if (records === undefined) return withoutRecords(journal)
  // Earlier versions did not record these.
  if (unit.read && unit.value.volumes === body.volumes) leaveVolumes(removal, unit.value.volumesLeft ?? [])
  if (continuation.kind === 'go' && continuation.volumes === 'delete' && isDormant(removal, sweep.pruning, sweep.startedAt))
    await checkWaitingVolumes({ ...journal, records })
  if (body.retention !== undefined && dataOf(body).length === 0) body.retention.until = Math.min(body.retention.until, now)
  const keepsVolumes = continuation.kind === 'go' && continuation.volumes === 'keep'
  if (body.retention !== undefined && isDormant(removal, sweep.pruning, sweep.startedAt) && !keepsVolumes) {
    noteMounted(journal, snapshot.observation.objects.services)
    const { until } = body.retention
    const block = continuation.kind === 'go' ? removalTerms(sweep, removal).volumesWaitFor : continuation.why
    return {
      state: 'retaining',
      until,
      why: `${retentionText(removal, until)}${block === null ? '' : `; the deletion also waits until this ends: ${block}`}`,
    }
  }
  if (continuation.kind !== 'go') throw new Paused(continuation.why)
  if (doubt !== null) throw new Paused(doubt)
  if (records.doubts.length > 0) throw new Paused(records.doubts.map((one) => one.why).join('; '))
  const work = { ...journal, records }
  // Scale down while any service remains: it may have been scaled up since an earlier deletion failed.
  const scales = isReversible(removal.state) || body.members.some((one) => one.kind === 'service' && !one.gone)
  const until = scales ? await scaleDown(work) : null
  if (until === null)
    return remove(work, continuation.volumes).catch((error: unknown) => {
      if (error instanceof StartOver) return withdraw(error.message)
      throw error
    })
  const scaled = body.members.some((one) => one.kind === 'service') ? 'is scaled to zero and ' : ''
  return {
    state: removal.state,
    until,
    why: `it ${scaled}will be deleted after ${iso(until)}; to keep it, declare it again or add a hold`,
  }
}

const eventsOf = (tx: Tx, removal: PruneRemoval): NewEvent[] => {
  const { release, state, body } = removal
  const about = aboutRemoval(removal)
  if (state === 'withdrawn') return [event(tx, 'removal.dropped', { why: body.why }, about)]
  if (state !== 'gone' && state !== 'residual') return []
  const deleted = body.members
    .filter((one) => one.gone && one.calls > 0 && one.kind !== 'record')
    .map(objectText)
    .join(', ')
  const left = [...(state === 'residual' ? [body.why] : []), ...body.notes].join('; ')
  return [
    event(tx, 'application.pruned', { release, rule: body.rule, deleted, left, residual: state === 'residual' }, about),
    ...(state === 'gone'
      ? [
          event(
            tx,
            'removal.gone',
            { cloudId: body.rule === 'undeclared' ? deleted : release, proof: 'a lookup of each id returned "not found"' },
            about,
          ),
        ]
      : []),
  ]
}

const advanceOne = async (sweep: Sweep, removal: PruneRemoval, survey: Read<Survey>, others: readonly PruneRemoval[]): Promise<void> => {
  const { id, release, application, body } = removal
  const before = { state: removal.state, why: body.why, retention: body.retention }
  const reached = await step(sweep, removal, survey, others).then(
    (value) => ({ ...value, how: 'went' as const }),
    (error: unknown) =>
      ({ state: removal.state, why: errorText(error), until: null, how: error instanceof Paused ? 'paused' : 'failed' }) as const,
  )
  sweep.signal.throwIfAborted()
  const { state, why, how } = reached
  removal.state = state
  Object.assign(body, { why, until: reached.until ?? null, failures: body.failures + (how === 'failed' ? 1 : 0) })
  const unfinished = how === 'failed' || (how === 'went' && state === 'residual')
  if (unfinished) sweep.loop.log.warn({ application, release, removal: id }, `prune could not finish: ${why}`)
  await save({ sweep, removal }, async (tx) => {
    const about = aboutRemoval(removal)
    if (state === 'gone' || state === 'withdrawn') removal.endedAt = tx.now
    if (state !== before.state) await appendEvents(tx, eventsOf(tx, removal))
    if (before.retention === undefined && body.retention !== undefined && dataOf(body).length > 0) {
      const { until } = body.retention
      await appendEvents(tx, [
        event(tx, 'application.volumes-retained', { release, until: iso(until), why: retentionText(removal, until) }, about),
      ])
    }
    if (how === 'failed' && why !== before.why)
      await appendEvents(tx, [event(tx, 'application.prune-failed', { release, error: why }, about)])
    if (unfinished)
      await reportFinding(tx, {
        code: 'prune-unfinished',
        project: null,
        scope: swarmScope(sweep.clusterId),
        target: { type: 'prune', id, name: release },
        message: `${release} of ${application}: ${why}`,
        evidence: { why },
      })
    else if (how === 'went') await resolveAbout(tx, 'prune', [id], 'prune-unfinished')
  })
}

/** @param survey if it is unread, nothing is deleted in this sweep, but a release that is declared again is still restored */
export const advanceAll = async (sweep: Sweep, open: readonly PruneRemoval[], survey: Read<Survey>): Promise<void> => {
  for (const removal of open.toSorted((a, b) => b.body.wave - a.body.wave)) {
    await advanceOne(sweep, removal, survey, open)
    // Another removal of the release must see the records as this one left them.
    if (open.some((one) => one !== removal && one.endedAt === null && one.body.uid === removal.body.uid))
      await sweep.place.snapshots.within(0)
  }
  const ended = open.filter((one) => one.endedAt !== null)
  if (ended.length === 0) return
  // Refresh the shared snapshot, so that it shows these changes.
  await sweep.place.snapshots.within(0)
  for (const { application, releases } of sweep.declared.applications)
    if (ended.some((one) => one.application === application || declaresAgain(releases, one))) sweep.wake(application)
}
