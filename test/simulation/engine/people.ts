/**
 * Operators who label orphans, create plans and approve them. Also loses rows, so that sweeps have something to find. Uses its own random
 * stream.
 */
import { approvePlan, overrideInventoryCheck, makePlans } from '../../../src/engine/admin/index.ts'
import { root } from '../../support/engine.ts'
import type { LyingCloud } from './cloud.ts'
import type { Crew } from './crew.ts'
import type { WorldDatabase } from './database.ts'
import type { Chance } from './random.ts'
import type { Thing } from './things.ts'

export interface Scene {
  chance: Chance
  cloud: LyingCloud
  crew: Crew
  database: WorldDatabase
  now: () => number
  /** No sweep would ever find a machine abandoned in this world. */
  unswept: boolean
  count: (what: string) => void
}

const mostAbandoned = 4
const idle = `select l.id as lease, i.id as instance, i.ref from leases l join instances i on i.id = l.instance_id
  where l.state = 'active' and i.state = 'busy' and l.lock_owner is null and i.lock_owner is null
  and not exists (select 1 from removals r where r.instance_id = i.id) order by l.id limit ${mostAbandoned}`

export interface People {
  /** Acts alongside the other events. */
  meanwhile(): void
  /** One step of reviewing what sweeps found. */
  review(): void
  /** Creates a plan without reviewing it. */
  plan(): void
  /** Changes a resource of the newest plan. However late that plan is approved, it must delete only the unchanged resources. */
  overtake(): (() => void) | null
  abandon(): void
  /** Overrides a failed inventory check for exactly the reported counts. */
  letPass(): void
}

/** Marks changes that no coordinator made, and that therefore have no event. */
export const byHand = 'written by hand'

export const makePeople = ({ chance, cloud, crew, database, now, unswept, count }: Scene): People => {
  const ask = (request: Parameters<Crew['ask']>[0]): void => crew.ask(request, () => count('refused'))
  /** Marks a lease as ended without deleting its machine. */
  const abandon = (): void => {
    for (const { lease, instance, ref } of database.rows<{ lease: string; instance: string; ref: string }>(idle)) {
      const at = now()
      database.run(
        `update instances set state = 'terminated', changed_at = ?, terminated_at = ?, due_at = null, lock_fence = lock_fence + 1 where id = ?`,
        at,
        at,
        instance,
      )
      database.run(
        `update leases set state = 'failed', failure_code = 'resource_missing', failure_error = '${byHand}', ended_at = ?, due_at = null, lock_fence = lock_fence + 1 where id = ?`,
        at,
        lease,
      )
      database.run(`update attempts set outcome = 'absent', ended_at = ? where instance_id = ?`, at, instance)
      database.run('update ledger set owner_closed_at = ? where ref = ?', at, ref)
      count('abandoned')
    }
  }
  const relabel = (change: (thing: Thing) => Record<string, string>): void => {
    const ours = cloud.things.filter((thing) => thing.maker === 'ours' && cloud.exists(thing))
    if (ours.length === 0) return
    const thing = chance.of(ours)
    thing.labels = change(thing)
    if (thing.labels['keep'] !== undefined) count('kept')
  }
  const newest = (): { id: string; entries: string } | undefined =>
    database.rows<{ id: string; entries: string }>(
      "select id, entries from plans where state = 'waiting' order by made_at desc, id limit 1",
    )[0]
  const approve = (plan = newest()): void => {
    if (plan)
      ask(async ({ engine }) => {
        await approvePlan(engine.context, root, plan.id, 'looked through')
        count('approved')
      })
  }

  const plan = (): void => {
    ask(async ({ engine }) => {
      for (const _ of await makePlans(engine.context, root, {}, new AbortController().signal)) count('planned')
    })
  }
  const keep = (): void => relabel((thing) => ({ ...thing.labels, keep: 'true' }))
  const unkeep = (): void => relabel(({ labels: { keep: _, ...rest } }) => rest)
  const rename = (): void => relabel((thing) => ({ ...thing.labels, team: `t${chance.pick(5)}` }))

  return {
    meanwhile() {
      const what = chance.weighted({ nothing: 60, abandon: unswept ? 0 : 6, keep: 4, unkeep: 2, rename: 4 })
      if (what !== 'nothing') ({ abandon, keep, unkeep, rename })[what]()
    },
    plan,
    overtake() {
      const named = newest()
      const refs = new Set((JSON.parse(named?.entries ?? '[]') as { ref: string }[]).map(({ ref }) => ref))
      const planned = cloud.things.filter((thing) => cloud.exists(thing) && thing.tags.ref !== null && refs.has(thing.tags.ref))
      if (named === undefined || planned.length === 0) return null
      const thing = chance.of(planned)
      thing.labels = { ...thing.labels, team: `t${now()}` }
      count('overtaken')
      return () => approve(named)
    },
    review() {
      ;({ plan, approve: () => approve(), keep, rename, abandon })[
        chance.weighted({ plan: 6, approve: 8, keep: 1, rename: 3, abandon: 1 })
      ]()
    },
    abandon,
    letPass() {
      ask(async ({ engine }) => {
        await overrideInventoryCheck(engine.context, root, { backend: 'local', reason: 'looked: they are what is there' })
        count('let pass')
      })
    },
  }
}
