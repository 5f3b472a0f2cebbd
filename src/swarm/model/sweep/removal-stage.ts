/**
 * Decides the next stage of a release's removal. It runs after every step on the live state, so a controller that is killed after any call
 * can resume. Services come first, the rest of the stack once their tasks are gone, then volumes, and records last.
 *
 * It takes fresh verdicts. Each object that it returns is checked again by id just before its deletion.
 */
import { drainText, type Drain } from './drain.ts'
import type { Read } from './facts.ts'
import type { Member, RemovalKind } from './removal-order.ts'

/** An owned object that cannot be deleted yet, and why. */
export interface ResidualRow {
  kind: 'service' | 'config' | 'secret' | 'network' | 'volume'
  /** A volume's name includes its node. */
  name: string
  why: string
}

export interface StageInput {
  /**
   * The remaining deletable objects, in the order of `removalOf`; unread if a kind could not be listed. Volumes are in `volumes`, because a
   * manager cannot list them.
   */
  left: Read<readonly Member[]>
  /** The drain of the removal's services, including those already deleted. */
  drain: Drain
  /** Owned objects that are kept because something else uses them. Unmanaged objects are not included. */
  kept: readonly ResidualRow[]
  /** Objects that are blocked for now by a missing proof. */
  held: readonly { kind: RemovalKind; name: string; why: string }[]
  /** The state of the volume stage: complete, its open rows, or unread. `off`: volumes are kept. */
  volumes: 'off' | 'not-begun' | { complete: true } | { complete: false; open: readonly ResidualRow[] } | { unread: string }
}

export type Stage =
  | { kind: 'delete'; what: RemovalKind; members: readonly Member[] }
  /** `until` is in ms; null if unknown. */
  | { kind: 'wait'; for: 'tasks'; until: number | null; why: string }
  /** Check each node for its volumes. */
  | { kind: 'volumes' }
  /** A read or a proof is missing, so nothing more is deleted in this sweep. */
  | { kind: 'held'; why: string }
  /** Everything deletable is gone. The records stay, with these rows. */
  | { kind: 'residual'; open: readonly ResidualRow[] }
  | { kind: 'gone' }

const stack = ['config', 'secret', 'network'] as const

export const nextStage = ({ left, drain, kept, held, volumes }: StageInput): Stage => {
  if (!left.read) return { kind: 'held', why: `the remaining objects could not be read: ${left.why}` }
  const of = (what: RemovalKind): Member[] => left.value.filter((one) => one.kind === what)
  const services = of('service')
  if (services.length > 0) return { kind: 'delete', what: 'service', members: services }
  const heldText = held.map((one) => `${one.kind} ${one.name}: ${one.why}`).join('; ')
  // Such a service still uses the rest.
  if (held.some((one) => one.kind === 'service')) return { kind: 'held', why: heldText }
  if (drain.kind === 'unknown') return { kind: 'held', why: drain.why }
  if (drain.kind === 'draining') return { kind: 'wait', for: 'tasks', until: drain.until, why: drainText(drain) }
  // Tasks on nodes that are down do not block the rest, because the Swarm may list them for a day. Those nodes' volumes become open rows.
  for (const what of stack) {
    const members = of(what)
    if (members.length > 0) return { kind: 'delete', what, members }
  }
  if (held.length > 0) return { kind: 'held', why: heldText }
  if (volumes === 'not-begun') return { kind: 'volumes' }
  if (volumes !== 'off' && 'unread' in volumes) return { kind: 'held', why: volumes.unread }
  const open = [...kept, ...(volumes !== 'off' && 'open' in volumes ? volumes.open : [])]
  if (open.length > 0) return { kind: 'residual', open }
  const records = of('record')
  return records.length > 0 ? { kind: 'delete', what: 'record', members: records } : { kind: 'gone' }
}
