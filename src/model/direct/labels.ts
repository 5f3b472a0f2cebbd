/** The labels of a direct box. Unlike a brokered box's, some of them change with the lease, and the decision table reads those. */
import { capSeconds, type Clocks, expiresAt, rollingCapSeconds } from '../lease/clocks.ts'
import { brokeredLabels, labelTime } from '../labels/index.ts'
import { resultsWaitMs } from '../lease/stay.ts'

export type DirectState = 'provisioning' | 'leased' | 'ready' | 'running' | 'failed' | 'released' | 'expired'

/** The labels that can change after creation. Ownership labels never do. */
export const movingKeys = ['state', 'keep', 'last_touched_at', 'idle_timeout', 'idle_timeout_secs', 'ttl_secs', 'expires_at'] as const
export type MovingLabels = Record<(typeof movingKeys)[number], string> & { [waitKey]?: string }

/** Times are in ms. */
export interface MovingFacts extends Clocks {
  state: DirectState
  keep: boolean
  /** For `waitKey`. Missing: that label stays as it is. */
  waitMs?: number | undefined
}

export interface DirectFacts extends MovingFacts {
  leaseId: string
  slug: string
  provider: string
}

/** The labels that a heartbeat writes. */
export const movingLabels = (facts: MovingFacts): MovingLabels => ({
  state: facts.state,
  keep: String(facts.keep),
  last_touched_at: labelTime(facts.lastTouchedAt),
  idle_timeout: String(facts.idleSeconds),
  idle_timeout_secs: String(facts.idleSeconds),
  ttl_secs: String(facts.ttlSeconds),
  expires_at: labelTime(expiresAt(facts)),
  ...(facts.waitMs !== undefined && { [waitKey]: labelTime(facts.waitMs) }),
})

/** Under the reserved prefix, so that no user can make a brokered box look like a direct one. */
const doorKey = 'leasehold_door'

/** For how many seconds after its expiry other data folders leave a box: a Docker box as of its creation, and a machine while it has results. */
export const waitKey = 'leasehold_wait_secs'

/** The labels that a direct box is created with. */
export const directLabels = (facts: DirectFacts, user: Record<string, string>): Record<string, string> => {
  const { owner: _owner, ...common } = brokeredLabels(
    { ...facts, owner: '', createdAtMs: facts.createdAt, expiresAtMs: expiresAt(facts) },
    user,
  )
  return { ...common, ...movingLabels(facts), [doorKey]: 'direct' }
}

/** The decision table applies only to direct boxes. */
export const isDirect = (labels: Readonly<Record<string, string>>): boolean => labels[doorKey] === 'direct'

/** The longest TTL that Leasehold may have written among these labels. A direct Docker box may have been woken. */
export const mostTtlSeconds = (labels: Readonly<Record<string, string>>): number => {
  if (!isDirect(labels) || labels['provider'] !== 'docker') return capSeconds
  return rollingCapSeconds(Number(labels['created_at']) * 1000, Number(labels['last_touched_at']) * 1000) || capSeconds
}

/** A cloud machine's `waitMs`. Providers cannot delete a label, so it is cleared with 0. */
export const resultsWaitLabel = (labels: Readonly<Record<string, string>>, results: 'some' | 'none'): number | undefined => {
  if (results === 'some') return resultsWaitMs
  return labels[waitKey] === undefined ? undefined : 0
}
