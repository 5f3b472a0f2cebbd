/** One object of a removal: it is read by id, gets a verdict and is deleted, and its absence is verified. */
import { leaseTtlMs } from '../model/controller-lease.ts'
import type { LiveObject } from '../model/diff/observed.ts'
import { known, unread } from '../model/sweep/facts.ts'
import { runsNothing } from '../model/sweep/scale-first.ts'
import { scaledService } from '../model/sweep/specs.ts'
import { approvedAdopted, type BoundObject } from '../../model/swarm/unit.ts'
import { objectVerdict, type ObjectVerdict } from '../model/sweep/verdict.ts'
import { liveObject, observeServices } from '../apply/observe.ts'
import { confirmSwarm } from '../records/write.ts'
import { Paused } from './context.ts'
import { answer, intend, noteWanted, recordAbsence, requireNeverWanted, written, type Journal, type Work } from './journal.ts'
import { compareNeighbours } from './neighbours.ts'
import { factsOf, runningOf, type Users } from './object-facts.ts'
import { requireWorked } from './signs.ts'

/** After this many consecutive "in use" refusals, the delete is retried only once an hour. */
const mostInUse = 3
const inUseRetryMs = 3_600_000

const apiOf = ({ context }: Journal, { kind }: BoundObject) => context.swarm[kind === 'record' ? 'configs' : (`${kind}s` as const)]

/**
 * @returns null if it is gone, which is then recorded
 * @throws if the Swarm cannot be read
 */
export const inspect = async (work: Journal, member: BoundObject): Promise<LiveObject | null> => {
  const found = await apiOf(work, member).inspect(member.id, work.context)
  if (found.kind === 'unknown') throw new Error(`${member.name} could not be read: ${found.error}`)
  if (found.kind === 'present') return liveObject(found.object)
  written(await confirmSwarm(work.context))
  await recordAbsence(work, member)
  return null
}

export const serviceIds = ({ removal }: Pick<Journal, 'removal'>): string[] =>
  removal.body.members.flatMap((one) => (one.kind === 'service' ? [one.id] : []))

/**
 * Checks all five proofs.
 * @param readMs when the object was requested, by the monotonic clock
 */
export const verdictOn = (work: Work, member: BoundObject, live: LiveObject, users: Users, readMs: number): ObjectVerdict => {
  const { sweep, removal, records, context } = work
  const { rule, plan, members } = removal.body
  const kind = member.kind === 'record' ? 'config' : member.kind
  // Tasks of deleted services stay listed while their node is down, and block nothing.
  const gone = new Set(members.flatMap((one) => (one.gone ? [one.id] : [])))
  const renewedMs = sweep.swarms.renewedMs(sweep.place)
  return objectVerdict({
    ...factsOf(sweep, { records, rule, application: removal.application }, { ...member, kind }, users, gone),
    evenIfAdopted: kind === 'secret' && approvedAdopted(removal.body, kind).includes(member.name),
    inspected: known(runningOf(kind, live)),
    inspectedMs: readMs,
    nowMs: sweep.loop.time.monotonic(),
    lease: known(renewedMs === null ? null : { renewedMs, ttlMs: leaseTtlMs, epoch: context.epoch }),
    // The plan is bound into the removal. `permitted` checks that its inputs are unchanged.
    plan: { shown: plan, now: records.uid === removal.body.uid ? known(plan) : unread('the records belong to another release') },
  })
}

export const refusalText = (verdict: Extract<ObjectVerdict, { kind: 'spared' | 'held' }>): string =>
  verdict.kind === 'spared' ? verdict.why : verdict.missing.map((one) => one.why).join('; ')

/** `kept`: the verdict or the Swarm refused the deletion. `lingers`: the deletion was accepted, but the object is still listed. */
export type DeleteResult = { kind: 'gone' } | { kind: 'kept' | 'lingers'; why: string }

const noUsers: Users = { services: { ok: true, list: [] }, tasks: { ok: true, list: [] } }

/**
 * Reads the object and its users again, and deletes it if nothing wants it.
 * @throws Paused, StartOver, or any other error if it failed
 */
export const deleteMember = async (work: Work, member: BoundObject): Promise<DeleteResult> => {
  const { sweep, context, records } = work
  if (member.kind !== 'record') await requireWorked(work, member.kind)
  const doubt = member.kind === 'service' ? await compareNeighbours(work) : null
  if (doubt !== null) throw new Paused(doubt)
  // Nothing can use a service or a record.
  const isUsable = member.kind !== 'service' && member.kind !== 'record'
  const users = isUsable ? await observeServices(context.swarm, context.signal) : noUsers
  const readMs = sweep.loop.time.monotonic()
  const live = await inspect(work, member)
  if (live === null) return { kind: 'gone' }
  // A record has no claim: its signature proves ownership, and a config's data is immutable.
  const verdict = member.kind === 'record' ? null : verdictOn(work, member, live, users, readMs)
  if (verdict?.kind === 'gone') return verdict
  if (verdict?.kind === 'spared' && (verdict.code === 'declared' || verdict.code === 'shared')) noteWanted(work, [member])
  if (verdict?.kind === 'spared') return { kind: 'kept', why: verdict.why }
  if (verdict?.kind === 'held') throw new Error(refusalText(verdict))
  if (member.kind === 'service' && !runsNothing(scaledService(live).mode)) throw new Error('it was scaled up again outside Leasehold')
  requireNeverWanted(work, member)
  const now = await context.now()
  const refused = sweep.inUse.get(member.id)
  if (refused !== undefined && refused.times >= mostInUse && now < refused.at + inUseRetryMs) return { kind: 'kept', why: refused.by }

  const intent = await intend(work, member, verdict?.proof ?? { by: 'signature', uid: records.uid })
  const outcome = await apiOf(work, member).remove(member.id, context)
  await answer(work, intent, outcome)
  // Whatever the response was, only a read verifies the deletion.
  if ((await inspect(work, member)) === null) return { kind: 'gone' }
  if (outcome.kind === 'denied') throw new Error(outcome.permission)
  if (outcome.kind === 'unknown') throw new Error(outcome.error)
  const by = outcome.kind === 'blocked' ? outcome.by : 'the Swarm accepted the deletion but still lists the object'
  sweep.inUse.set(member.id, { times: (refused?.times ?? 0) + 1, at: now, by })
  return { kind: outcome.kind === 'blocked' ? 'kept' : 'lingers', why: by }
}
