/** A warm pool in a generated world: it is scaled, and its boxes are leased, returned and replaced. */
import { createFleet, listFleetBoxes, replaceFleetBox, scaleFleet } from '../../../src/engine/admin/index.ts'
import { createLease, releaseLease } from '../../../src/engine/leases/index.ts'
import { ann, root } from '../../support/engine.ts'
import type { Crew } from './crew.ts'
import type { Chance } from './random.ts'

const name = 'warm'
export { name as poolName }

/** @returns a function that does one thing to the pool */
export const makePool = (chance: Chance, crew: Crew): (() => void) => {
  const leases: string[] = []
  const ttlSeconds = chance.of([600, 1_800])
  const requests = {
    nothing: async () => {},
    create: (context) => createFleet(context, root, { name, size: 1 + chance.pick(2), ttlSeconds }),
    scale: (context) => scaleFleet(context, root, name, { size: chance.pick(3), paused: chance.chance(15) }),
    async lease(context) {
      const leaseID = `lh_${String(chance.pick(1e9)).padStart(12, '0')}`
      leases.push(leaseID)
      await createLease(context, ann, { leaseID, fleet: name, ttlSeconds: 600 })
    },
    giveBack: (context) => releaseLease(context, ann, leases.shift() ?? '', {}),
    async replace(context) {
      const box = (await listFleetBoxes(context, root, name)).find(({ state }) => state === 'ready')
      if (box) await replaceFleetBox(context, root, name, box.instanceID)
    },
  }
  return () => {
    const request = requests[chance.weighted({ nothing: 8, create: 4, scale: 1, lease: 3, giveBack: 3, replace: 2 })]
    crew.ask(
      ({ engine }) => request(engine.context),
      () => {},
    )
  }
}

/** A replaced box is deleted "once its fleet has a replacement ready". That has no time, so it is checked by counting the ready boxes. */
export const checkReplacement = async ({ cloud, crew, database, watch, count }, attend) => {
  const [fleet] = database.rows('select size from fleets where name = ?', name)
  const [box] = database.rows(`select id from instances where state = 'idle' and replace_cause is null`)
  if (!fleet || !box) return
  // The replacement boots for longer than the fleet takes to decide again.
  const { create, read } = cloud.provider
  cloud.provider.create = async (...given) => ({ ...(await create(...given)), ready: false })
  cloud.provider.read = async (resource, config, call) =>
    call.bootAgeMs < 45_000 ? { kind: 'unknown', error: 'booting' } : read(resource, config, call)
  crew.ask(
    ({ engine }) => replaceFleetBox(engine.context, root, name, box.id),
    () => {},
  )
  await attend()
  const [removal] = database.rows(`select opened_at from removals where instance_id = ? and cause = 'fleet-replaced'`, box.id)
  if (!removal) return
  count('replaced a pool box')
  const ready = database.rows(`select 1 from instances where state = 'idle' and changed_at <= ?`, removal.opened_at).length
  if (ready < fleet.size)
    watch.violations.push({ invariant: 'explain', what: `${box.id} was deleted with ${ready} of ${fleet.size} boxes ready` })
}
