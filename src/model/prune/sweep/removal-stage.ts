/**
 * What the removal of a release does next (prune R31-R36, R40, R41): asked after every step, from what is there now, so that a controller killed after any
 * call goes on from where it was. Services first; the rest of the stack once their tasks are gone; volumes once nothing of the stack is left; records last.
 *
 * Called with fresh verdicts; what is handed back to delete is asked for its verdict once more, by its id, right before.
 */
import { drainText, type Drain } from './drain.ts'
import type { Read } from './facts.ts'
import type { Member, RemovalKind } from './removal-order.ts'

/** What of ours can't go, and why; open until it can (prune R40). */
export interface ResidualRow {
  kind: 'service' | 'config' | 'secret' | 'network' | 'volume'
  /** Of a volume: with its node. */
  name: string
  why: string
}

export interface StageInput {
  /** What is still there and may go, in the order of `removalOf`; unread: a kind could not be listed. Of volumes, which no manager lists, `volumes` speaks. */
  left: Read<readonly Member[]>
  /** Of the services that go, also of those that are gone already. */
  drain: Drain
  /** Ours, and kept: somebody else uses it. Strangers are none of it. */
  kept: readonly ResidualRow[]
  /** Held for now: a proof is missing. */
  held: readonly { kind: RemovalKind; name: string; why: string }[]
  /** Of volumes: done, or with which open rows; unread: it could not be found out. `off`: they stay. */
  volumes: 'off' | 'not-begun' | { complete: true } | { complete: false; open: readonly ResidualRow[] } | { unread: string }
}

export type Stage =
  | { kind: 'delete'; what: RemovalKind; members: readonly Member[] }
  /** `until`: ms; null: nobody knows. */
  | { kind: 'wait'; for: 'tasks'; until: number | null; why: string }
  /** Each node is asked for its volumes. */
  | { kind: 'volumes' }
  /** Nothing can be concluded, or something must be read again: nothing more is deleted in this pass. */
  | { kind: 'held'; why: string }
  /** All that can go is gone: the records stay, with these rows. */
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
  // What nodes that are down had does not hold up the rest: the Swarm may not say for a day that it ended. Their volumes are open rows.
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

/**
 * After a failed step (prune R34): everything of the four kinds was attempted, and now they are listed again. Nothing left is success, whatever the errors said;
 * without that list all of them stand.
 */
export const afterFailures = (
  errors: readonly string[],
  left: Read<readonly Member[]>,
): { kind: 'gone' } | { kind: 'failed'; errors: readonly string[] } => {
  if (!left.read) return { kind: 'failed', errors: [...errors, `the remaining objects could not be read: ${left.why}`] }
  return left.value.some((one) => one.kind !== 'record' && one.kind !== 'volume') ? { kind: 'failed', errors } : { kind: 'gone' }
}
