/** Which creates say whether a fleet can get new boxes now. */
import type { FleetFacts, MemberFacts } from './index.ts'

const wasReady = ({ state, served, checkedAt }: MemberFacts): boolean =>
  state === 'idle' || state === 'busy' || (served > 0 && checkedAt !== null)

/** The boxes that are not ready yet or ended unused, unless a later one is ready or the fleet needs none. */
export const unsuccessfulCreates = (fleet: FleetFacts, members: readonly MemberFacts[]): MemberFacts[] => {
  const usable = members.filter((one) => one.state === 'idle' && !one.aside && one.replace === undefined)
  if (fleet.deleted || usable.length >= fleet.size) return []
  const lastSuccess = Math.max(...members.filter(wasReady).map(({ createdAt }) => createdAt))
  return members.filter((one) => !wasReady(one) && one.createdAt >= lastSuccess)
}
