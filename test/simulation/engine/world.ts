/**
 * One generated world: users, a faulty cloud, engines that die and stall, and time. The seed determines it completely. At the end all
 * faults stop, and every remaining resource must be accounted for.
 */
import { removeFreeze, removeHold } from '../../../src/engine/admin/index.ts'
import { silentLog, type Log } from '../../../src/engine/context.ts'
import type { SweepMode } from '../../../src/model/settings/sweep.ts'
import { defaultLimits } from '../../../src/model/sweep/limits.ts'
import { root } from '../../support/engine.ts'
import { sweepsAs } from '../../support/sweep-settings.ts'
import { lyingCloud, providerName, type Nature } from './cloud.ts'
import { makeCrew, type Mutant } from './crew.ts'
import { nextDueAt, type Violation, type WorldDatabase } from './database.ts'
import { judgeEnd } from './end.ts'
import { judgeFindings } from './findings.ts'
import { checkForecasts } from './forecasts.ts'
import { makePool } from './pools.ts'
import { checkPromises } from './promises.ts'
import { chanceOf, type Chance } from './random.ts'
import { ownerKind } from './things.ts'
import { openUniverse } from './universe.ts'
import { makePeople } from './people.ts'
import { makeUsers } from './users.ts'
import { openWatch } from './watch.ts'

const t0 = Date.UTC(2026, 5, 1, 12)
/** Limits that no small world reaches. */
const ample = { perSweep: 100, sharePercent: 100, perDay: 10_000 }
/** The time between two events: shorter than any wait, longer than a batching window. */
const momentMs = 20
/** Short enough that locks are renewed before they expire, unless a process stalls. */
const longestStepInCallMs = 9_000

/** A policy puts one of these on every resource of an account. */
const companyTags = [{ autoShutdown: 'false' }, { expiresAfter: '0000-00-00' }, { endDate: '2099-01-01' }]

export interface Told {
  seed: number
  violations: Violation[]
  /** Counts of what happened, to check that the properties are not vacuously true. */
  counts: Record<string, number>
  /** The world's events in order. */
  story: string[]
}

const natureOf = (chance: Chance): Nature => ({
  lies: chance.of([15, 30, 50, 5]),
  visibilitySeconds: chance.of([0, 0, 5, 10]),
  disks: chance.of(['none', 'none', 'cascade', 'left behind'] as const),
  lateMs: chance.of([60_000, 60_000, 60_000, 300_000]),
})

/**
 * Restricts the faults for a world without sweeps, where nothing finds a resource that is left against the contract or appears after a dead
 * caller's lookups have ended. A resource may stay invisible for the last sixth of that time.
 */
const unsweptNature = (nature: Nature): Nature => ({
  ...nature,
  lateMs: 5_000 * nature.visibilitySeconds,
  disks: nature.disks === 'left behind' ? 'cascade' : nature.disks,
})

interface Options {
  mutant?: Mutant
  log?: Log
  /** `forecast`: the world may have a pool, and it ends by checking what `explain` says. `promises`: see `promises.ts`. */
  ending?: 'accounted' | 'forecast' | 'promises'
}

export const playWorld = async (
  database: WorldDatabase,
  seed: number,
  { mutant = {}, log = silentLog, ending = 'accounted' }: Options = {},
): Promise<Told> => {
  const chance = chanceOf(seed)
  database.reset(t0)
  const universe = openUniverse(seed, t0, (passed) => database.setClock(t0 + passed), mutant.monotonic)
  const now = (): number => t0 + universe.now()
  const counts: Record<string, number> = {}
  const count = (what: string, many = 1): void => void (counts[what] = (counts[what] ?? 0) + many)
  const mode = chance.of(['delete', 'delete', 'report', 'off'] as const)
  const settings = { mode: mode as SweepMode, graceMs: chance.of([60_000, 120_000]), intervalMs: 60_000 }
  const kind = chanceOf(seed ^ 0x6209)
  // A routine world has faults only, and must clean up without an operator.
  const routine = kind.chance(35)
  const grouped = kind.chance(routine ? 70 : 30)
  const nature: Nature = {
    ...natureOf(chance),
    ...(grouped ? { disks: 'group' } : {}),
    rescues: grouped && !routine,
    repeatable: kind.chance(30),
    ...(!routine && ending === 'accounted' && seed % 4 === 1 ? { companyTags: companyTags[seed % 3] } : {}),
    wipes: ending === 'forecast',
    ...(seed % (ending === 'forecast' ? 2 : 5) === 0 ? { backstop: seed % 3 === 0 ? 'fixed' : 'movable' } : {}),
  }
  const findsOrphans = routine ? mode === 'delete' : mode !== 'off'
  const cloud = lyingCloud(chanceOf(seed ^ 0xc10d), findsOrphans ? nature : unsweptNature(nature), now)
  const watch = openWatch(database, cloud, now)
  const more = chanceOf(seed ^ 0x9e0b)
  const limits = routine ? { ...defaultLimits } : { ...ample, perSweep: more.of([ample.perSweep, ample.perSweep, 1, 2]) }
  const bounded = !routine && limits.perSweep < ample.perSweep
  const reviewed = !routine && mode === 'delete' && more.chance(50)
  const crew = makeCrew({ database, universe, cloud, watch, chance, sweeps: sweepsAs(settings), limits, mutant, log })
  const third = chanceOf(seed ^ (ending === 'forecast' ? 0xe791 : 0xe792))
  const tendPool = ending === 'forecast' && third.chance(50) ? makePool(third, crew) : null

  const wait = async (ms: number, asleep: boolean): Promise<void> => {
    for (let left = ms; left > 0;) {
      const dueIn = (nextDueAt(database) ?? Number.POSITIVE_INFINITY) - now()
      const calling = crew.living().some((life) => life.calls > 0)
      const step = asleep ? left : Math.min(left, calling ? longestStepInCallMs : dueIn <= 0 ? left : Math.max(1_000, dueIn))
      await universe.leap(step)
      left -= step
    }
  }
  const people = makePeople({ chance: more, cloud, crew, database, now, unswept: mode === 'off', count })
  const users = makeUsers({ chance, cloud, crew, settings, unswept: mode === 'off', routine, wait, count })

  /** Switches termination protection of a random machine on or off. */
  const protect = (): void => {
    const machines = cloud.things.filter((one) => one.resource.kind === ownerKind && cloud.exists(one))
    if (machines.length > 0) third.of(machines).locked = third.chance(80)
  }

  /** Lets orphans be found, quarantined and reviewed while the faults continue. */
  const lookThrough = async (): Promise<void> => {
    settings.mode = mode
    if (crew.living().length === 0) await crew.start()
    await universe.leap(momentMs)
    for (const life of crew.living()) life.resume()
    crew.ask(
      ({ engine }) => removeFreeze(engine.context, root, '*'),
      () => {},
    )
    for (const { id } of database.rows<{ id: string }>('select id from holds where removed_at is null'))
      crew.ask(
        ({ engine }) => removeHold(engine.context, root, id),
        () => {},
      )
    users.create(3 + more.pick(2))
    await wait(10_000, false)
    people.abandon()
    if (more.chance(50)) await dawdle()
    else await wait(more.of([130, 200, 260]) * 1_000, false)
    for (let left = 4 + more.pick(3); left > 0; left--) {
      people.review()
      await universe.drain()
      await wait(more.of([1, 10, 70]) * 1_000, false)
    }
  }

  /** Approves a plan so late that changed resources have completed a new quarantine. */
  const dawdle = async (): Promise<void> => {
    let approve = people.overtake()
    for (let tries = 20; approve === null && tries > 0; tries--) {
      await wait(15_000, false)
      people.plan()
      await universe.drain()
      approve = people.overtake()
    }
    if (approve === null) return
    await wait(settings.graceMs + more.pick(70) * 1_000, false)
    approve()
    await universe.drain()
    await wait(70_000, false)
  }

  const calmDown = async (): Promise<void> => {
    cloud.calm()
    settings.mode = mode
    watch.bounded(limits.perSweep)
    // Otherwise orphans would wait forever for an approval.
    if (!routine) limits.perSweep = ample.perSweep
    for (const life of crew.living()) life.resume()
    if (crew.living().length === 0) await crew.start()
    await universe.leap(momentMs)
    await wait(30_000, false)
    // Includes leases whose response never reached the client.
    for (const { id } of database.rows<{ id: string }>('select id from holds where removed_at is null'))
      crew.ask(
        ({ engine }) => removeHold(engine.context, root, id),
        () => {},
      )
    crew.ask(
      ({ engine }) => removeFreeze(engine.context, root, '*'),
      () => {},
    )
    await universe.leap(momentMs)
    if (chance.chance(50)) users.releaseAll()
    await universe.leap(momentMs)
  }

  try {
    database.run("insert into projects (name, created_at) values ('default', ?)", t0)
    database.run(
      "insert into backends (project, name, provider, config, is_default, created_at) values ('default', 'local', ?, '{}', 1, ?)",
      providerName,
      t0,
    )
    await crew.start()
    for (let left = (reviewed ? 8 : 12) + chance.pick(reviewed ? 16 : 24); left > 0 && watch.violations.length === 0; left--) {
      await users.act()
      if (!routine) people.meanwhile()
      if (!routine && nature.backstop && third.chance(15)) protect()
      tendPool?.()
      await universe.drain()
      await universe.leap(momentMs)
      count('kills', crew.bury())
      if (crew.living().length === 0 && chance.chance(70)) await crew.start()
    }
    if (ending === 'forecast') {
      if (reviewed) await lookThrough()
      await checkForecasts({
        chance: third,
        lastChance: chanceOf(seed ^ 0x1a57),
        drain: () => universe.drain(),
        cloud,
        crew,
        database,
        watch,
        mutant,
        now,
        wait,
        count,
      })
    } else if (ending === 'promises') {
      const drain = () => universe.drain()
      await checkPromises({ chance: third, cloud, crew, database, watch, mutant, settings, users, people, now, wait, drain, count })
    } else if (watch.violations.length === 0) {
      // Long enough for holds to end and backstops to fire.
      if (nature.backstop) await wait(2_400_000, false)
      if (reviewed) await lookThrough()
      await calmDown()
      const world = { database, universe, cloud, watch, people, settings, mutant, routine, startedAt: t0, now }
      await judgeEnd(world)
      if (mode !== 'off' && watch.violations.length === 0) await judgeFindings(world)
    }
    const [rows] = database.rows<{ swept: number; removed: number; found: number; vanished: number; unanswered: number }>(
      "select (select count(*) from sweeps) as swept, (select count(*) from audit where kind = 'intent') as removed, (select count(*) from removals where cause like 'orphan.%') as found, (select count(*) from removals where cause = 'vanished') as vanished, (select count(*) from audit where kind = 'proof' and body like '%had no answer%') as unanswered",
    )
    const story = database.rows<{ at: number; code: string }>('select at, code from events order by at, rowid')
    return {
      seed,
      violations: [...watch.violations, ...database.violations()],
      counts: {
        ...counts,
        ...rows,
        stalls: crew.stalls(),
        'survivor changed': cloud.rescued(),
        [`mode ${mode}`]: 1,
        bounded: bounded ? 1 : 0,
        routine: routine ? 1 : 0,
      },
      story: story.map(({ at, code }) => `+${at - t0} ${code}`),
    }
  } finally {
    // Dead engines reject the requests in progress.
    crew.end()
    await universe.drain()
    universe.close()
  }
}
