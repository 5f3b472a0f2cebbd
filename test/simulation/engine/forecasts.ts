/**
 * Holds `explain` to its word. All people and faults stop, every resource is forecast, and the world runs on, with or without a
 * coordinator. Nothing may end before its earliest time, and what was promised to go must be gone.
 */
import { explainKey } from '../../../src/engine/explain/index.ts'
import { listMachines } from '../../../src/engine/explain/machines.ts'
import type { ForecastEndView, ForecastView } from '../../../src/model/wire/index.ts'
import { root } from '../../support/engine.ts'
import { providerName, type LyingCloud } from './cloud.ts'
import type { Crew, Mutant } from './crew.ts'
import type { WorldDatabase } from './database.ts'
import { attachCommands, changeBeforeForecast } from './last-changes.ts'
import { checkReplacement } from './pools.ts'
import type { Chance } from './random.ts'
import { ownerKind, type Thing } from './things.ts'
import type { Watch } from './watch.ts'

interface Stage {
  chance: Chance
  /** A stream of its own, for the last changes before the forecasts. */
  lastChance: Chance
  cloud: LyingCloud
  crew: Crew
  database: WorldDatabase
  watch: Watch
  mutant: Mutant
  now: () => number
  wait: (ms: number, asleep: boolean) => Promise<void>
  drain: () => Promise<void>
  count: (what: string) => void
}

const minute = 60_000
/** For the pipelines to poll, and for a group's members to be deleted in turn. */
const toleranceMs = 2 * minute
/** Past the longest TTL of these worlds and its backstop. */
const attendedMs = 80 * minute
/** Past a postponed backstop. */
const unattendedMs = 26 * 60 * minute
/** An end that "will" come, without a latest time, must come within this time of its earliest. */
const eventuallyMs = 45 * minute
const certain = new Set(['ordered', 'under-way', 'retry-succeeds', 'unchanged', 'quarantine-ends', 'its-turn', 'fleet-replaced'])
const refusalsOf = `select 1 from removals where ref = ? and (held_by like '%termination protection' or (refusal = 'blocked' and error like '%termination protection'))`

const timeOf = (time: string | null): number => (time === null ? Infinity : Date.parse(time))
const firstOf = (ends: ForecastEndView[], time: (end: ForecastEndView) => number): number => Math.min(...ends.map(time))

const deadlineOf = ({ condition, earliest, latest }: ForecastEndView): number =>
  latest === null && certain.has(condition) ? timeOf(earliest) + eventuallyMs : timeOf(latest) + toleranceMs

/** The heartbeats of an attached command postpone an expiry to the TTL. */
const whileRenewed = (end: ForecastEndView): ForecastEndView => {
  const later = (time: string | null): string | null => (timeOf(time) < timeOf(end.renewableUntil) ? end.renewableUntil : time)
  return end.renewableUntil === null ? end : { ...end, earliest: later(end.earliest), latest: later(end.latest) }
}

export const checkForecasts = async (stage: Stage): Promise<void> => {
  const { chance, cloud, crew, database, watch, mutant, now, wait, count } = stage
  let commands = { refs: new Set<string>(), beat: () => {} }
  const attend = async (ms: number): Promise<void> => {
    for (let left = ms; left > 0; left -= minute) {
      commands.beat()
      await stage.drain()
      await wait(Math.min(left, minute), false)
    }
  }
  const groupOf = ({ ref }: Thing): Thing[] => cloud.things.filter((one) => one.ref === ref)
  const wasRefused = ({ ref }: Thing): boolean => database.rows(refusalsOf, ref).length > 0
  /** In this cloud, only a delete call shows a protection. */
  const hasHiddenLock = (thing: Thing): boolean => groupOf(thing).some((one) => one.locked && cloud.exists(one)) && !wasRefused(thing)

  const locked = cloud.things.filter((thing) => thing.locked)
  cloud.calm()
  for (const thing of locked) thing.locked = true
  for (const life of crew.living()) life.resume()
  if (crew.living().length === 0) await crew.start()
  await attend(chance.of([1, 5, 40, 100, 200, 400]) * 1000)
  await changeBeforeForecast(stage, attend)
  commands = attachCommands(stage)

  const context = { ...crew.context()!, store: database.store, providers: new Map([[providerName, cloud.provider]]) }
  const promises = new Map<Thing, ForecastView & { reason: string; mayFail: boolean }>()
  for (const thing of cloud.things) {
    const { location, nativeId } = thing.resource
    const isAmbiguous = cloud.things.some((other) => other !== thing && other.resource.nativeId === nativeId)
    // It broke the contract by appearing after its deletion was verified.
    const isLate = database.rows('select 1 from removals where ref = ? and gone_at < ?', thing.ref, thing.existsAt).length > 0
    if (isLate || !cloud.exists(thing) || thing.endsAt !== null || thing.visibleAt > now() || isAmbiguous) continue
    const key = `${providerName}/${location}/${nativeId}`
    const view = await explainKey(mutant.explain?.(context) ?? context, root, key, new AbortController().signal).catch((error) => {
      if (error.code !== 'not_found') throw error
    })
    if (view?.forecast) promises.set(thing, { ...view.forecast, reason: view.reason ?? view.verdict, mayFail: hasHiddenLock(thing) })
  }

  for (const { name, forecast } of await listMachines(context, root, { sort: 'name', order: 'asc', limit: 500, offset: 0 })) {
    const answer = await explainKey(context, root, name, new AbortController().signal, { recordsOnly: true })
    const [listed, explained] = [forecast, answer.forecast].map((one) => JSON.stringify([one?.brief, one?.standing, one?.ends]))
    if (listed !== explained)
      watch.violations.push({ invariant: 'explain', what: `machines has ${listed} for ${name}, and explain ${explained}` })
    count('listed')
  }

  const askedAt = now()
  const isAttended = chance.chance(70)
  if (!isAttended) crew.end()
  if (isAttended) await attend(attendedMs)
  else for (let left = unattendedMs; left > 0; left -= 10 * minute) await wait(10 * minute, true)

  const needsApproval = database.rows(`select 1 from plans where state = 'waiting'`).length > 0
  for (const [thing, { ends: foreseen, standing, summary, reason, mayFail }] of promises) {
    const isAttached = isAttended && commands.refs.has(thing.ref)
    const ends = isAttached ? foreseen.map(whileRenewed) : foreseen
    const { kind, nativeId } = thing.resource
    const broken = (how: string): void => {
      const said = `at ${new Date(askedAt).toISOString()} (${isAttended ? 'coordinator up' : 'coordinator down'}, ${reason}): ${summary.join(' ')}`
      watch.violations.push({ invariant: 'explain', what: `${kind} ${nativeId} ${how}, and explain said ${said}` })
    }
    for (const line of summary) if (/^may\b|\bit may\b/i.test(line) && !/\b(?:if|once) \w/.test(line)) broken('depends on no named event')
    const timers = ends.filter(({ by, condition }) => by === 'backstop' && !(isAttended && condition === 'coordinator-down'))
    const deletions = ends.filter(({ by }) => by !== 'backstop')
    // A deletion that fails leaves the machine to a backstop that is not postponed.
    const possible = [...timers, ...ends.filter(({ by, latest }) => by === 'backstop' && latest !== null && mayFail)]
    // Once its machine is destroyed, a disk is deleted as a leftover.
    const byEngine = kind === ownerKind ? deletions : [...deletions, ...possible]
    const endedAt = thing.endsAt ?? Infinity
    const ending = thing.endsAt === null ? 'is still there' : `was ended by the ${thing.endedBy} at ${new Date(endedAt).toISOString()}`
    if (endedAt < firstOf(thing.endedBy === 'backstop' ? possible : byEngine, ({ earliest }) => timeOf(earliest))) broken(ending)
    // A disk ends with its machine only if it is set to.
    const withMachine = kind === ownerKind || thing.cascades
    // While its ref is being deleted, a copy gets that forecast, which says that it assumes no copy.
    const isDeleted = isAttended && thing.maker === 'ours' && !mayFail && (withMachine || cloud.provider.topology !== undefined)
    const due = [
      ...(isDeleted ? deletions.filter(({ condition }) => !(condition === 'quarantine-ends' && needsApproval)) : []),
      ...(withMachine && thing.maker === 'ours' && !(isAttended && mayFail) ? timers : []),
    ]
    const deadline = firstOf(due, deadlineOf)
    if (deadline < now() && endedAt > deadline) broken(ending)
    count(deadline < now() ? 'promised to go' : thing.endsAt === null ? 'stayed' : 'ended in time')
    count(`forecast: ${ends[0]?.by ?? standing}`)
    if (isAttached && ends[0]?.by === 'expiry') count('forecast: attached')
    if (ends.some(({ condition, latest }) => condition === 'fleet-surplus' && latest !== null)) count('forecast: surplus')
    for (const { by, blockedBy } of ends) for (const block of blockedBy) count(`forecast: ${by} blocked by ${block.kind}`)
    if (kind !== ownerKind) count('forecast: member')
    if (!isAttended) count('forecast: coordinator down')
  }
  if (isAttended) await checkReplacement({ cloud, crew, database, watch, count }, () => attend(2 * minute))
}
