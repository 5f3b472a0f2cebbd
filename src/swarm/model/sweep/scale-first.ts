/**
 * The first step of a removal: its services are marked and scaled to zero, and for one more grace period that can be undone. Nothing is
 * deleted before then. A finding that is in quarantine, or waits for a limit, a hold or an approval, changes nothing.
 *
 * The time of the scale-down is stored in the removal's row, because anyone can write a label. The mark only records the previous replica
 * count, for operators and for a cancellation.
 */
import type { FindingStage, Read } from './facts.ts'

/** On a service: the removal that scaled it, and its previous replica count. */
export const removingLabel = 'leasehold.removing'
/** A constraint that matches no node, which stops all tasks of a global service. */
export const nowhere = 'node.id==leasehold-removing'

/** Determines how a service is stopped. A job is not scaled: a finished one runs nothing, and an update would run it again. */
export type ServiceMode = { kind: 'replicated'; replicas: number } | { kind: 'global'; nowhere: boolean } | { kind: 'job' }

export interface Mark {
  removal: string
  /** Null unless the service is replicated. */
  replicas: number | null
}

export const markText = ({ removal, replicas }: Mark): string => `${removal} ${replicas ?? '-'}`

/** Null if the text is not a valid mark. */
export const readMark = (text: string): Mark | null => {
  const found = /^(\S+) (-|0|[1-9][0-9]{0,9})$/.exec(text)
  const [, removal, replicas] = found ?? []
  if (removal === undefined || replicas === undefined) return null
  return { removal, replicas: replicas === '-' ? null : Number(replicas) }
}

export interface ScaledService {
  id: string
  name: string
  mode: ServiceMode
  /** The value of its mark label; null if it has none. */
  mark: string | null
}

export interface ScaleInput {
  finding: FindingStage
  /** When all services were scaled to zero, from the removal's row, in ms; null if that has not finished. */
  scaledAt: number | null
  /** The live services with a `delete` verdict. */
  services: Read<readonly ScaledService[]>
  graceMs: number
  now: number
}

export type ScaleChange = {
  id: string
  name: string
  /** Null if the service is only marked. */
  to: { kind: 'replicas'; replicas: number } | { kind: 'constraint'; add: string } | { kind: 'without-constraint'; remove: string } | null
  /** Null removes the mark. */
  mark: string | null
}

export type ScaleStep =
  /** No removal is running, so nothing changes. */
  | { kind: 'leave'; why: string }
  /** Conditional on the version that was read, like every update. `scaledAt` is recorded afterwards, or at once if there are no changes. */
  | { kind: 'scale'; changes: readonly ScaleChange[] }
  | { kind: 'written-down' }
  | { kind: 'wait'; until: number }
  /** The removal was cancelled before any deletion, so the services are restored. */
  | { kind: 'restore'; changes: readonly ScaleChange[] }
  | { kind: 'delete' }
  /** A service was scaled up or marked by something else, which needs manual review. */
  | { kind: 'held'; why: string }

export const runsNothing = (mode: ServiceMode): boolean =>
  mode.kind === 'job' || (mode.kind === 'global' ? mode.nowhere : mode.replicas === 0)

const toNothing = (mode: ServiceMode): ScaleChange['to'] => {
  if (mode.kind === 'job') return null
  return mode.kind === 'global' ? { kind: 'constraint', add: nowhere } : { kind: 'replicas', replicas: 0 }
}

const scaling = ({ id, name, mode }: ScaledService, removal: string): ScaleChange => ({
  id,
  name,
  to: toNothing(mode),
  mark: markText({ removal, replicas: mode.kind === 'replicated' ? mode.replicas : null }),
})

const restoring = ({ id, name, mode }: ScaledService, { replicas }: Mark): ScaleChange => {
  // If the service was scaled up meanwhile, that replica count is kept.
  const untouched = mode.kind === 'replicated' && mode.replicas === 0 && replicas !== null && replicas > 0
  if (untouched) return { id, name, to: { kind: 'replicas', replicas }, mark: null }
  const kept = mode.kind === 'global' && mode.nowhere
  return { id, name, to: kept ? { kind: 'without-constraint', remove: nowhere } : null, mark: null }
}

/** @returns `delete` only after all services have been at zero for a full grace period */
export const scaleFirst = ({ finding, scaledAt, services, graceMs, now }: ScaleInput): ScaleStep => {
  switch (finding.stage) {
    case 'watching':
      return { kind: 'leave', why: 'it is in quarantine and is not modified yet' }
    case 'waiting':
      return { kind: 'leave', why: finding.why }
    case 'begun':
    case 'withdrawn':
      break
  }
  if (!services.read) return { kind: 'held', why: `its services could not be read: ${services.why}` }
  const { removal } = finding
  const marks = services.value.map((service) => ({ service, mark: service.mark === null ? null : readMark(service.mark) }))
  if (finding.stage === 'withdrawn') {
    const changes = marks.flatMap(({ service, mark }) => (mark?.removal === removal ? [restoring(service, mark)] : []))
    return changes.length > 0 ? { kind: 'restore', changes } : { kind: 'leave', why: finding.why }
  }
  const foreign = marks.filter(({ service, mark }) => service.mark !== null && mark?.removal !== removal)
  if (foreign.length > 0) return { kind: 'held', why: `another removal marked ${foreign.map(({ service }) => service.name).join(', ')}` }
  const revived = marks.filter(({ service, mark }) => (mark !== null || scaledAt !== null) && !(mark !== null && runsNothing(service.mode)))
  if (revived.length > 0)
    return { kind: 'held', why: `${revived.map(({ service }) => service.name).join(', ')} changed after being scaled to zero` }
  const fresh = marks.filter(({ mark }) => mark === null)
  if (fresh.length > 0) return { kind: 'scale', changes: fresh.map(({ service }) => scaling(service, removal)) }
  if (scaledAt === null) return { kind: 'written-down' }
  // A clock that ran backwards only prolongs the grace period.
  const until = scaledAt + graceMs
  return now >= until ? { kind: 'delete' } : { kind: 'wait', until }
}
