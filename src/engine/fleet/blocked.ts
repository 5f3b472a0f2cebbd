/** Finds the fleet boxes that are excluded from leasing, and why. Shared by assignment, counting and reporting. */
import type { HoldFacts } from '../../model/removal/blocks.ts'
import { resourceKey } from '../../model/removal/identity.ts'
import { setAsideBy } from '../../model/fleet/set-aside.ts'
import type { Stop } from '../../model/installation/stop.ts'
import { attemptsOf, companionsOf, identityOf } from '../../store/attempts.ts'
import type { InstanceRow } from '../../store/instances.ts'
import type { Session } from '../../store/store.ts'
import { readObstacles, stopsAmong } from '../../store/obstacles.ts'

const waits = (row: InstanceRow): boolean => row.state === 'idle' || row.wiping_since !== null

export interface BoxObstacles {
  stops: Stop[]
  holds: HoldFacts[]
}

export const readObstaclesOfBoxes = async (session: Session, now: number): Promise<BoxObstacles> => {
  const all = await readObstacles(session, now)
  const holds = all.holds.filter(({ targetType }) => targetType !== 'project' && targetType !== 'scope')
  return { stops: stopsAmong(all), holds }
}

/** Without stops and holds, only an ownership conflict can exclude a box. */
export const isClear = ({ stops, holds }: BoxObstacles): boolean => stops.length + holds.length === 0

/** The reasons by instance id. Only boxes that are idle or being wiped can be excluded. */
export const blockedBoxes = async (
  session: Session,
  rows: readonly InstanceRow[],
  { stops, holds }: BoxObstacles,
): Promise<Map<string, string>> => {
  const waiting = rows.filter(waits)
  if (waiting.length === 0) return new Map()
  const named = holds.some((one) => one.targetType === 'resource')
    ? await attemptsOf(
        session,
        waiting.map((row) => row.id),
      )
    : []
  const attempts = new Map(named.map((row) => [row.id, row]))
  return new Map(
    waiting.flatMap((row) => {
      const attempt = row.attempt_id === null ? undefined : attempts.get(row.attempt_id)
      const members = attempt ? [identityOf(attempt) ?? [], companionsOf(attempt)].flat() : []
      const resourceKeys = members.map(({ location, nativeId }) => resourceKey(row.provider, location, nativeId))
      const box = {
        instanceId: row.id,
        leaseId: row.lease_id,
        resourceKeys,
        scope: row.scope,
        madeAt: row.created_at,
        checkedAt: row.checked_at,
      }
      const by = setAsideBy(box, stops, holds)
      return by === null ? [] : [[row.id as string, by] as const]
    }),
  )
}
