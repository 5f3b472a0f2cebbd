/** One object of a removal: read by its id, judged, deleted, and proved absent (prune R66; 7.1). */
import { leaseTtlMs } from '../../model/prune/controller-lease.ts'
import type { SeenObject } from '../../model/prune/diff/observed.ts'
import { known, unread } from '../../model/prune/sweep/facts.ts'
import { runsNothing } from '../../model/prune/sweep/scale-first.ts'
import { scaledService } from '../../model/prune/sweep/specs.ts'
import { approvedAdopted, type BoundObject } from '../../model/prune/sweep/unit.ts'
import { objectVerdict, type ObjectVerdict } from '../../model/prune/sweep/verdict.ts'
import { seenObject } from '../apply/observe.ts'
import { confirmSwarm } from '../records/write.ts'
import { answer, intend, proveGone, written, type Journal, type Work } from './journal.ts'
import { factsOf, runningOf, type Users } from './judge.ts'

/** After so many refusals in a row as "in use" it is tried once an hour (prune R68). */
const mostRefusals = 3
const restMs = 3_600_000

const apiOf = ({ context }: Journal, { kind }: BoundObject) => context.swarm[kind === 'record' ? 'configs' : (`${kind}s` as const)]

/** @returns null: it is gone, and that is on record now @throws where the Swarm does not say */
export const inspect = async (work: Journal, member: BoundObject): Promise<SeenObject | null> => {
  const found = await apiOf(work, member).inspect(member.id, work.context)
  if (found.kind === 'unknown') throw new Error(`${member.name} could not be read: ${found.error}`)
  if (found.kind === 'present') return seenObject(found.object)
  written(await confirmSwarm(work.context))
  await proveGone(work, member)
  return null
}

export const serviceIds = ({ removal }: Pick<Journal, 'removal'>): string[] =>
  removal.body.members.flatMap((one) => (one.kind === 'service' ? [one.id] : []))

/** All five proofs. @param readMs of the monotonic clock: when `seen` was asked for */
export const verdictOn = (work: Work, member: BoundObject, seen: SeenObject, users: Users, readMs: number): ObjectVerdict => {
  const { sweep, removal, records, context } = work
  const { rule, plan, members } = removal.body
  const kind = member.kind === 'record' ? 'config' : member.kind
  // Tasks of deleted services stay listed while their node is down, and hold nothing up.
  const gone = new Set(members.flatMap((one) => (one.gone ? [one.id] : [])))
  const renewedMs = sweep.swarms.renewedMs(sweep.place)
  return objectVerdict({
    ...factsOf(sweep, { records, rule, application: removal.application }, { ...member, kind }, users, gone),
    evenIfAdopted: kind === 'secret' && approvedAdopted(removal.body, kind).includes(member.name),
    inspected: known(runningOf(kind, seen)),
    inspectedMs: readMs,
    nowMs: sweep.loop.time.monotonic(),
    lease: known(renewedMs === null ? null : { renewedMs, ttlMs: leaseTtlMs, epoch: context.epoch }),
    // The plan is bound into the removal; `permitted` checks that what it was made from still stands.
    plan: { shown: plan, now: records.uid === removal.body.uid ? known(plan) : unread('the records belong to another release') },
  })
}

export const refusalText = (verdict: Extract<ObjectVerdict, { kind: 'spared' | 'held' }>): string =>
  verdict.kind === 'spared' ? verdict.why : verdict.missing.map((one) => one.why).join('; ')

/** `kept`: something speaks against it. `lingers`: its deletion was accepted, and it is still shown. */
export type Taken = { kind: 'gone' } | { kind: 'kept' | 'lingers'; why: string }

/** @throws Paused; any other error where it failed */
export const take = async (work: Work, member: BoundObject, users: Users): Promise<Taken> => {
  const { sweep, context, records } = work
  const readMs = sweep.loop.time.monotonic()
  const seen = await inspect(work, member)
  if (seen === null) return { kind: 'gone' }
  // Nothing claims a record: its signature proves it, and the data of a config never change.
  const verdict = member.kind === 'record' ? null : verdictOn(work, member, seen, users, readMs)
  if (verdict?.kind === 'gone') return verdict
  if (verdict?.kind === 'spared') return { kind: 'kept', why: verdict.why }
  if (verdict?.kind === 'held') throw new Error(refusalText(verdict))
  if (member.kind === 'service' && !runsNothing(scaledService(seen).mode)) throw new Error('it was scaled up again outside Leasehold')
  const now = await context.now()
  const refused = sweep.inUse.get(member.id)
  if (refused !== undefined && refused.times >= mostRefusals && now < refused.at + restMs) return { kind: 'kept', why: refused.by }

  const intent = await intend(work, member, verdict?.proof ?? { by: 'signature', uid: records.uid })
  const outcome = await apiOf(work, member).remove(member.id, context)
  await answer(work, intent, outcome)
  // Whatever the answer was, only a read says whether it is gone (prune R34).
  if ((await inspect(work, member)) === null) return { kind: 'gone' }
  if (outcome.kind === 'denied') throw new Error(outcome.permission)
  if (outcome.kind === 'unknown') throw new Error(outcome.error)
  const by = outcome.kind === 'blocked' ? outcome.by : 'the Swarm accepted the deletion but still lists the object'
  sweep.inUse.set(member.id, { times: (refused?.times ?? 0) + 1, at: now, by })
  return { kind: outcome.kind === 'blocked' ? 'kept' : 'lingers', why: by }
}
