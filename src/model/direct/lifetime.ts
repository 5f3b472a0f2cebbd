/** The lifetime that a cloud may enforce on a direct box, in case its guard fails. */
import { decideDirect, directTable, ruleOf } from './table.ts'
import { endlessMs } from './floor.ts'

/** Leaves the guard several runs to act first. */
const marginSeconds = 600

const longestGraceSeconds = Math.max(...directTable.rows.map(({ rule }) => (rule.kind === 'expiry' ? rule.graceSeconds : 0)))

/** How much longer than its TTL the lifetime is. */
export const lifetimeMarginSeconds = longestGraceSeconds + marginSeconds

/** Longer than any row of the table allows, because no heartbeat extends the TTL. Null for a kept box, which must have no limit. */
export const directLifetimeSeconds = (labels: Readonly<Record<string, string>>): number | null => {
  const ttlSeconds = Number(labels['ttl_secs'])
  return ttlSeconds > 0 && decideDirect(labels, 0).reason !== 'keep' ? ttlSeconds + lifetimeMarginSeconds : null
}

/** What the cloud does to a direct machine at a time that nothing can move. */
export interface FixedLimit {
  action: 'destroys' | 'stops'
  /** An ISO time. */
  at: string
  losesLocalSsd: boolean
}

/** @param facts of the machine's identity. @returns null if it has no limit */
export const fixedLimitOf = (facts: Readonly<Record<string, string>> = {}): FixedLimit | null => {
  const { destroyedAt, stoppedAt, losesLocalSsd } = facts
  if (destroyedAt !== undefined) return { action: 'destroys', at: destroyedAt, losesLocalSsd: false }
  return stoppedAt === undefined ? null : { action: 'stops', at: stoppedAt, losesLocalSsd: losesLocalSsd === 'true' }
}

export const fixedStopText = (machine: string, { at, losesLocalSsd }: FixedLimit): string => {
  const loss = losesLocalSsd ? ', and the data on its local SSDs is lost' : ''
  return `the cloud stops ${machine} at ${at}${loss}. Its disk stays and is billed, and you can start it again at the provider`
}

/** When the table starts to say `delete` for these labels; null if it never does. */
export const directDeadlineMs = (labels: Readonly<Record<string, string>>): number | null => {
  if (decideDirect(labels, endlessMs).action === 'skip') return null
  const rule = ruleOf(labels['state'] ?? '')
  return rule.kind === 'always' ? 0 : (Number(labels['expires_at']) + rule.graceSeconds) * 1000
}
