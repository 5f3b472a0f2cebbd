/** What the leader writes after planning an application with local volumes: bindings, and the events of bindings and moves. */
import { event } from '../../engine/record.ts'
import { nameIn } from '../model/diff/observed.ts'
import { nodeNames } from '../model/objects/placement.ts'
import { appendEvents } from '../../store/events.ts'
import { saveLastRun } from '../../store/swarm/last-runs.ts'
import { bindService } from '../apply/bind.ts'
import type { RecordsContext } from '../records/write.ts'
import type { Leader } from './leader.ts'
import type { PlannedApplication } from './plan.ts'
import { about } from './status-events.ts'
import type { WavesInput, WavesOutcome } from './waves.ts'

export const binderFor = (leader: Leader, application: string, { locations }: PlannedApplication): WavesInput['binder'] => ({
  locations,
  async onBound(service, id) {
    const node = locations === undefined ? id : nodeNames([id], locations)
    await leader.write((tx) => appendEvents(tx, [event(tx, 'application.service-bound', { service, node }, about(application))]))
  },
})

interface Bound {
  summary: string[]
  errors: string[]
}

export const bindServices = async (
  context: RecordsContext,
  binder: WavesInput['binder'],
  { parts }: PlannedApplication,
): Promise<Bound> => {
  const bound: Bound = { summary: [], errors: [] }
  for (const { service, node } of parts.flatMap((part) => part.bindings)) {
    const outcome = await bindService(context, binder, service, node, service.Version?.Index ?? null)
    if (outcome.kind === 'written') bound.summary.push(`service ${nameIn(service.Spec)} bound to its node`)
    if (outcome.kind === 'failed') bound.errors.push(outcome.error)
  }
  return bound
}

/** The outcome of an apply that began with these bindings. */
export const withBindings = (outcome: WavesOutcome, { summary: bound, errors }: Bound): WavesOutcome => {
  if (outcome.kind !== 'applied' && outcome.kind !== 'unchanged') return outcome
  const summary = [...bound, ...outcome.summary]
  if (errors.length > 0) return { kind: 'failed', summary, error: errors.join('; ') }
  return { kind: bound.length > 0 ? 'applied' : outcome.kind, summary }
}

/** Emits one event for each move. The move is marked in the same transaction, so no restart or later plan repeats the event. */
export const reportMoves = async (leader: Leader, application: string, { clusterId, parts }: PlannedApplication): Promise<void> => {
  for (const { run, text, isSettled } of parts.flatMap((part) => part.moves)) {
    const { move, ...settled } = run
    if (move.isReported && !isSettled) continue
    await leader.write(async (tx) => {
      const isSaved = await saveLastRun(tx, clusterId, isSettled ? settled : { ...run, move: { ...move, isReported: true } }, run)
      if (!isSaved || move.isReported || text === null) return
      await appendEvents(tx, [
        event(tx, 'application.service-moved', { service: run.service, volume: run.volume, why: text }, about(application)),
      ])
    })
  }
}
