/** What people do just before they ask for a forecast, so that only a fresh read or the pool's own choice gives the right one. */
import { scaleFleet } from '../../../src/engine/admin/index.ts'
import { createLease, releaseLease } from '../../../src/engine/leases/index.ts'
import { ann, root } from '../../support/engine.ts'
import { poolName } from './pools.ts'
import { ownerKind } from './things.ts'

const inUse = `select l.id, i.ref from leases l join instances i on i.id = l.instance_id
  where l.state = 'active' and i.state = 'busy' and l.expires_at > ? order by l.id`
const quarantined = `select ref from findings where code = 'orphan' and state = 'open' order by target_id`

/** A box is leased, replaced and returned, so the pool has one too many. */
const overfillPool = async ({ crew, database }, attend: (ms: number) => Promise<void>): Promise<void> => {
  if (database.rows('select 1 from fleets').length === 0) return
  const leaseID = 'lh_00000000f111'
  const requests = [
    (context) => scaleFleet(context, root, poolName, { size: 1, paused: false }),
    (context) => createLease(context, ann, { leaseID, fleet: poolName, ttlSeconds: 600 }),
    (context) => releaseLease(context, ann, leaseID, {}),
  ]
  for (const request of requests) {
    crew.ask(
      ({ engine }) => request(engine.context),
      () => {},
    )
    await attend(20_000)
  }
}

export const changeBeforeForecast = async (stage, attend: (ms: number) => Promise<void>): Promise<void> => {
  const { lastChance: chance, cloud, database, now } = stage
  if (chance.chance(50)) await overfillPool(stage, attend)
  const someOf = (rows: { ref: string }[], percent: number) =>
    rows.flatMap(({ ref }) => {
      const group = cloud.things.filter((one) => one.maker === 'ours' && one.ref === ref && cloud.exists(one))
      return group.length > 0 && chance.chance(percent) ? [chance.of(group)] : []
    })
  for (const thing of someOf(database.rows(quarantined), 40)) thing.labels = { ...thing.labels, keep: 'true' }
  for (const thing of someOf(database.rows(inUse, now()), 25)) {
    // A disk of another installation is explained as that one's, whatever it is attached to.
    const foreign = thing.resource.kind === ownerKind ? [{ installation: 'theirs' }] : []
    thing.tags = { ...thing.tags, ...chance.of([{ ref: null }, { attempt: null }, ...foreign]) }
  }
}

/** Some leases have a command that never finishes, and whose client sends heartbeats. */
export const attachCommands = ({ lastChance: chance, crew, database, now }): { refs: Set<string>; beat: () => void } => {
  const leases = database.rows<{ id: string; ref: string }>(inUse, now() + 1000).filter(() => chance.chance(50))
  return {
    refs: new Set(leases.map(({ ref }) => ref)),
    beat() {
      for (const { id } of leases)
        crew.ask(
          ({ beat }) => beat(ann, id, {}),
          () => {},
        )
    },
  }
}
