/**
 * The first step of a removal that has begun: its services run nothing, are marked, and for one more grace everything can be had back; only then is anything
 * deleted (prune 7.1). A finding that still waits, for its quarantine, a limit, a hold or a person, changes nothing.
 *
 * When it was scaled stands in the removal's own row, not in the mark: a label is anybody's to write. The mark says for people, and to whoever takes it back,
 * what there was before.
 */
import type { FindingStage, Read } from './facts.ts'

/** On a service: the removal that scaled it, and what it ran before. */
export const removingLabel = 'leasehold.removing'
/** Nothing ever is such a node: a service with one task on each node runs none. */
export const nowhere = 'node.id==leasehold-removing'

/** How a service is made to run nothing. Jobs that ended run nothing, and an update would run them once more. */
export type ServiceMode = { kind: 'replicated'; replicas: number } | { kind: 'global'; nowhere: boolean } | { kind: 'job' }

export interface Mark {
  removal: string
  /** Of a replicated service; null: another mode. */
  replicas: number | null
}

export const markText = ({ removal, replicas }: Mark): string => `${removal} ${replicas ?? '-'}`

/** Null: it is none of ours. */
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
  /** The text of its mark; null: it carries none. */
  mark: string | null
}

export interface ScaleInput {
  finding: FindingStage
  /** ms: when all services were made to run nothing, by the removal's row; null: that was not finished. */
  scaledAt: number | null
  /** Those that got a verdict that they may go, and are there. */
  services: Read<readonly ScaledService[]>
  graceMs: number
  now: number
}

export type ScaleChange = {
  id: string
  name: string
  /** Null: it is only marked. */
  to: { kind: 'replicas'; replicas: number } | { kind: 'constraint'; add: string } | { kind: 'without-constraint'; remove: string } | null
  /** Null: the mark is taken off. */
  mark: string | null
}

export type ScaleStep =
  /** It has not come to that. */
  | { kind: 'leave'; why: string }
  /** Bound to the version that was read, as every update. Afterwards, and where there is none, `scaledAt` is written down. */
  | { kind: 'scale'; changes: readonly ScaleChange[] }
  | { kind: 'written-down' }
  | { kind: 'wait'; until: number }
  /** Everything runs as before: it is withdrawn, and nothing was deleted. */
  | { kind: 'restore'; changes: readonly ScaleChange[] }
  | { kind: 'delete' }
  /** Somebody runs it again, or marked it otherwise: a person must look. */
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
  // Whoever scaled it up meanwhile has said what is to run.
  const untouched = mode.kind === 'replicated' && mode.replicas === 0 && replicas !== null && replicas > 0
  if (untouched) return { id, name, to: { kind: 'replicas', replicas }, mark: null }
  const kept = mode.kind === 'global' && mode.nowhere
  return { id, name, to: kept ? { kind: 'without-constraint', remove: nowhere } : null, mark: null }
}

/** @returns `delete` only after all of it ran nothing for a whole grace */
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
  // Of a clock that ran backwards nothing is known but that the grace is not over.
  const until = scaledAt + graceMs
  return now >= until ? { kind: 'delete' } : { kind: 'wait', until }
}
