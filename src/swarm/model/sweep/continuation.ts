/**
 * Decides whether a started removal continues, waits or is cancelled. Every sweep decides again, so that no deletion relies on an earlier
 * sweep.
 */
import type { Read } from './facts.ts'
import { outageText } from './neighbours.ts'
import { isReversible, type PruneRemoval, type Unit } from '../../../model/swarm/unit.ts'

export interface ContinuationInput {
  removal: PruneRemoval
  /** An application that declares the release again; null if there is none. */
  declaredBy: string | null
  blockedBy: string | null
  isHeld: boolean
  /** This sweep's classification of the release. */
  now: Read<
    Pick<Unit, 'application' | 'rule' | 'mode' | 'volumes' | 'volumesLeft' | 'revision' | 'waitsFor' | 'settling' | 'stoppedBy' | 'objects'>
  >
  /** All open removals on its Swarm. */
  others: readonly PruneRemoval[]
}

export type Continuation = { kind: 'withdraw' | 'wait'; why: string } | { kind: 'go'; volumes: 'keep' | 'delete' }

/** A release is scaled down after those of later waves, and deleted after they are gone. */
const goesBefore = (other: PruneRemoval, removal: PruneRemoval): boolean =>
  other.application === removal.application &&
  other.body.rule !== 'undeclared' &&
  other.body.retention === undefined &&
  other.body.wave > removal.body.wave &&
  (removal.state === 'begun' ? other.state === 'begun' : other.endedAt === null && other.state !== 'residual')

export const decideContinuation = ({ removal, declaredBy, blockedBy, isHeld, now, others }: ContinuationInput): Continuation => {
  const { body, state } = removal
  const stop = (why: string): Continuation => ({ kind: isReversible(state) ? 'withdraw' : 'wait', why })
  if (declaredBy !== null) return { kind: 'withdraw', why: `${declaredBy} declares it again` }
  // A restore that was interrupted must finish, even if the application has recovered meanwhile.
  if (body.outage) return { kind: 'withdraw', why: outageText(removal, body.outage) }
  if (isHeld) return stop(`blocked by ${blockedBy}`)
  if (!now.read) return { kind: 'wait', why: now.why }
  const unit = now.value
  const whole = body.rule !== 'undeclared'
  if (unit.mode === 'report' && whole === (unit.rule !== 'undeclared')) return stop('prune was disabled')
  if (unit.stoppedBy) return stop(unit.stoppedBy)
  const unbound = whole && unit.objects.some(({ id }) => !body.members.some((one) => one.id === id))
  // While the volumes wait, their application may be renamed, or leave or rejoin the app set. That is no new drop.
  const isSameDrop = unit.rule === body.rule || (body.retention !== undefined && (unit.rule === 'departed' || unit.rule === 'orphaned'))
  if (unbound || unit.application !== removal.application || !isSameDrop)
    return { kind: 'withdraw', why: 'the resources changed since they were planned' }
  // A database that was restored from a backup has missed the release's return and its next drop.
  if (whole && (unit.revision ?? 0) > (body.revision ?? Infinity))
    return { kind: 'withdraw', why: 'the release was deployed again after this removal began, so its waits start over' }
  if (unit.volumes === 'keep' && body.adopted?.some(({ kind }) => kind === 'secret'))
    return { kind: 'withdraw', why: 'volume pruning was disabled, so the adopted secrets are kept' }
  if (blockedBy !== null) return { kind: 'wait', why: `blocked by ${blockedBy}` }
  if (unit.waitsFor !== null) return { kind: 'wait', why: unit.waitsFor }
  if (unit.settling) return { kind: 'wait', why: unit.settling.why }
  const before = whole ? others.find((other) => goesBefore(other, removal)) : undefined
  if (before !== undefined) return { kind: 'wait', why: `waiting for ${before.release}, which is in a later wave and is deleted first` }
  // Volumes are deleted only if that was planned and is still enabled.
  return { kind: 'go', volumes: body.volumes === 'delete' ? unit.volumes : 'keep' }
}
