/**
 * Asks `explain` about machines at random moments, and checks its answers as a user reads them. "Will not be deleted" must stay true until
 * something that the answer named changes. A time must be met within a minute, unless a fault or a request intervenes.
 */
import { explainKey } from '../../../src/engine/explain/index.ts'
import type { ExplanationView } from '../../../src/model/wire/index.ts'
import { ann } from '../../support/engine.ts'
import { providerName, type LyingCloud } from './cloud.ts'
import type { Crew, Mutant } from './crew.ts'
import type { WorldDatabase } from './database.ts'
import type { Chance } from './random.ts'
import { rescuer } from './strangers.ts'
import { ownerKind, type Thing } from './things.ts'
import type { Watch } from './watch.ts'

interface Stage {
  chance: Chance
  cloud: LyingCloud
  crew: Crew
  database: WorldDatabase
  watch: Watch
  mutant: Mutant
  settings: { mode: string }
  now: () => number
  count: (what: string) => void
}

interface Promised {
  thing: Thing
  said: string
  /** The promise lapses when this changes. */
  premise: () => string
  premised: string
  /** `stays`: nothing deletes it before `at`. `goes`: its deletion has started a minute after `at`. */
  kind: 'stays' | 'goes'
  at: number
  /** An engine was missing, stalled or asleep since, so the backstop may fire. */
  unattended?: boolean
}

const time = String.raw`(\d{4}-[\d-]+T[\d:.]+Z)`
const notBefore = new RegExp(`^Will not be deleted before ${time}`)
const deletedAt = new RegExp(`^Will be deleted (?:at|when the lease expires at|if the retry at) ${time}`)
/** A minute, and the second that a pipeline may take to poll. */
const toleranceMs = 61_000
/** How long before its record a read may have happened. */
const readMs = 60_000

export const openPromises = ({ chance, cloud, crew, database, watch, mutant, settings, now, count }: Stage) => {
  let promises: Promised[] = []
  let interventions = 0
  const rows = (query: string, ...values: string[]): string => JSON.stringify(database.rows(query, ...values))
  const group = ({ ref }: Thing): string =>
    JSON.stringify(
      cloud.things
        .filter((one) => one.ref === ref)
        .map((one) => [
          one.labels,
          one.tags,
          one.readable,
          one.attachedTo.includes(rescuer),
          one.locked,
          one.endedBy === 'stranger',
          one.visibleAt > now(),
        ]),
    )
  /** When the group of each machine was first seen as it is now. */
  const since = new Map<Thing, { group: string; at: number }>()
  /** An answer rests on the engine's last read, so the cause that it names may be over already. */
  const isOutdated = ({ tree }: ExplanationView, thing: Thing): boolean => {
    const reads = database.rows<{ at: number }>(
      `select case when held_by is null then failed_at else due_at - 60000 end as at from removals where ref = ? and state <> 'gone'`,
      thing.ref,
    )
    return (since.get(thing)?.at ?? now()) > Math.min(Date.parse(tree.at), ...reads.flatMap(({ at }) => at ?? [])) - readMs
  }
  const isAttended = (): boolean => crew.context() !== undefined && crew.living().every((life) => !life.stalled)
  const undisturbed = (): string =>
    JSON.stringify([interventions, settings.mode, cloud.lied(), crew.living().length, crew.stalls(), isAttended()])

  /** The state of one thing that an answer names as a block. The expiry of a hold is no change: the answer must give its time. */
  const stateOf = (what: string, thing: Thing): string => {
    const hold = /^hold (hd_\w+)/.exec(what)?.[1]
    if (hold) return rows('select removed_at from holds where id = ?', hold)
    if (what.startsWith('freeze')) return rows('select scope from freezes')
    if (what.startsWith('sweep mode')) return settings.mode
    if (what.startsWith('retention')) return rows('select release_deletes from leases where id = ?', /lh_\w+/.exec(what)?.[0] ?? '')
    if (/^(active lease|quarantine)/.test(what)) return ''
    // This lock is a fault of one call, which no later call meets.
    return what.includes('a lock') ? `${now()}` : group(thing)
  }

  const promiseOf = (view: ExplanationView, thing: Thing): Omit<Promised, 'premised'> | null => {
    const said = view.tree.children.flatMap(({ source, fact }) => (source === 'result' || source === 'then' ? [fact] : [])).join(' ')
    if (/^Will (not|never) be deleted/.test(said)) {
      const until = notBefore.exec(said)?.[1]
      const blocks = view.heldBack.filter(({ what }) => /^(hold|freeze)/.test(what))
      // An answer that leads with holds and freezes promises nothing about the time after them.
      const named = /After that/.test(said) && blocks.length > 0 ? blocks : view.heldBack
      const ends = named.length === 0 ? [Infinity] : named.map((one) => (one.until === null ? Infinity : Date.parse(one.until)))
      const premise = (): string => (named.length === 0 ? group(thing) : named.map(({ what }) => stateOf(what, thing)).join())
      if (premise().includes(group(thing)) && isOutdated(view, thing)) return null
      return { thing, said, premise, kind: 'stays', at: until ? Date.parse(until) : Math.max(...ends) }
    }
    const at = deletedAt.exec(said)?.[1]
    const isQuiet = isAttended() && crew.living().every((life) => life.calls === 0) && cloud.things.every((one) => one.readable)
    return at && isQuiet
      ? { thing, said, premise: () => undisturbed() + group(thing), kind: 'goes', at: Math.max(now(), Date.parse(at)) }
      : null
  }

  const ask = async (thing: Thing): Promise<void> => {
    const own = crew.context()
    if (!own) return
    const context = { ...own, store: database.store, providers: new Map([[providerName, cloud.truthful]]) }
    const key = `${providerName}/${thing.resource.location}/${thing.resource.nativeId}`
    // Its reads meet no faults, so asking does not change the world.
    const view = await explainKey(mutant.explain?.(context) ?? context, ann, key, new AbortController().signal).catch((error: unknown) => {
      if ((error as { code?: string }).code !== 'not_found') throw error
    })
    const made = view ? promiseOf(view, thing) : null
    if (!made) return
    promises.push({ ...made, said: `at ${new Date(now()).toISOString()}: ${made.said}`, premised: made.premise() })
    count(`promised: ${made.kind}`)
  }

  /** A removal that began and failed has kept its time. */
  const hasBegun = ({ thing, at }: Promised): boolean =>
    thing.endsAt !== null ||
    database.rows(`select 1 from removals where ref = ? and max(coalesce(started_at, 0), coalesce(failed_at, 0)) >= ?`, thing.ref, at)
      .length > 0

  /** Someone changed the orphan before the answer, and only the engine's next read could show that. */
  const wasChanged = ({ thing, at }: Promised): boolean =>
    database.rows(
      `select 1 from events e join event_targets t on t.event_id = e.id where code in ('removal.dropped', 'removal.held', 'finding.changed', 'finding.resolved') and t.id like ? and at >= ?`,
      `%${thing.ref}%`,
      at,
    ).length > 0

  const isOpen = (one: Promised): boolean => {
    const { thing, said, kind, at } = one
    const broken = (how: string): false => (
      watch.violations.push({ invariant: 'explain', what: `${thing.resource.nativeId} ${how}, and explain said ${said}` }),
      false
    )
    if (one.premise() !== one.premised) return false
    one.unattended ||= !isAttended()
    if (kind === 'goes') {
      if (hasBegun(one)) return (count('kept its time'), false)
      return now() <= at + toleranceMs || (!wasChanged(one) && broken(`is untouched at ${new Date(now()).toISOString()}`))
    }
    if (thing.endsAt === null) return now() < at
    const isExcused = thing.endedBy === 'stranger' || thing.endsAt >= at || (thing.endedBy === 'backstop' && one.unattended)
    return !isExcused && broken(`was deleted by the ${thing.endedBy}`)
  }

  return {
    /** Checks the open promises, and asks about each machine with this chance in percent. */
    async check(percent: number): Promise<void> {
      promises = promises.filter(isOpen)
      const machines = cloud.things.filter(
        (one) => one.maker === 'ours' && one.resource.kind === ownerKind && one.endsAt === null && cloud.exists(one),
      )
      for (const thing of machines) {
        const current = group(thing)
        if (since.get(thing)?.group !== current) since.set(thing, { group: current, at: now() })
        if (chance.chance(percent)) await ask(thing)
      }
    },
    /** A request may move any time. @param asleep no engine runs for a while */
    intervene(asleep = false): void {
      interventions++
      for (const one of promises) one.unattended ||= asleep
    },
    /** Switches termination protection of a random machine on or off. */
    protect(): void {
      const machines = cloud.things.filter((one) => one.resource.kind === ownerKind && cloud.exists(one))
      if (machines.length > 0 && chance.chance(15)) chance.of(machines).locked = chance.chance(80)
    },
  }
}
