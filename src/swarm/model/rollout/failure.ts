import type { Health } from '../../../model/swarm/stored.ts'
import type { Rollout } from './types.ts'

interface RolloutFacts {
  health: Health
  rollout: Pick<Rollout, 'state' | 'why'> & { workedAt: number | string | null }
}

/**
 * Why an application's rollout needs attention, or null. A new version that keeps crashing is healthy between its crashes, so health
 * counts as a recovery only if the commit has worked before.
 */
export const rolloutFailure = ({ health, rollout }: RolloutFacts): string | null => {
  if (rollout.state !== 'failed') return null
  const hasRecovered = health === 'healthy' && rollout.workedAt !== null
  return hasRecovered ? null : rollout.why
}
