/** The end of a world: it settles, and then everything that is left must be accounted for. */
import { readCosts } from '../../../src/engine/cost/index.ts'
import { readReceipt } from '../../../src/engine/receipt/index.ts'
import { root } from '../../support/engine.ts'
import { providerName, type LyingCloud } from './cloud.ts'
import { nextDueAt, type WorldDatabase } from './database.ts'
import { hasLeaseWithoutMachine, judgeLiveness } from './liveness.ts'
import { byHand, type People } from './people.ts'
import { rescuer } from './strangers.ts'
import { ownerKind, worldScope, type Thing } from './things.ts'
import type { SweepMode } from '../../../src/model/settings/sweep.ts'
import type { Universe } from './universe.ts'
import type { Watch } from './watch.ts'
import type { Mutant } from './crew.ts'
import { findingsForReview } from '../../../src/engine/admin/health/review-queue.ts'
import { sweepsAs } from '../../support/sweep-settings.ts'

/** Enough for three more sweeps after their backoff has grown to hours. */
const mostLeaps = 6000
const longestLeapMs = 600_000
/** A change this close before a listing may not show in it yet. */
const longestMarginMs = 20_000
/** After this many overrides of the inventory check, further sweeps would show nothing new. */
const mostLetPass = 3

interface Open {
  instances: number
  removals: number
  orphans: number
}
/** A reported resource stays until an operator acts. A calm cloud refuses no deletion, so such a finding is about to resolve. */
const told = (target: string): string =>
  `exists (select 1 from removals h where h.ref = ${target}.ref and h.held_by is not null and h.state <> 'gone')
  or exists (select 1 from findings f where f.state = 'open' and f.code in ('contradiction', 'removal-needs-person') and f.evidence like '%' || ${target}.ref || '%'
    and json_extract(f.evidence, '$.refusal') is null)`
/** An orphan whose tags now name another installation must not be deleted. Its finding says so, and its quarantine has ended. */
const retagged = `(o.standing_since is null and o.message like '%installation ${rescuer}')`
const openRows = `select
  (select count(*) from instances i where (state in ('pending', 'provisioning') or (state = 'terminating' and gave_up_at is null)) and not (${told('i')})) as instances,
  (select count(*) from removals r where state not in ('gone', 'gave-up', 'closed') and not (${told('r')})) as removals,
  (select count(*) from findings o where state = 'open' and code = 'orphan' and not (${told('o')} or ${retagged})) as orphans`
/**
 * Sweeps count by the start of their listing: a stalled process writes its row late and saw nothing newer. Clean here means that everything
 * was listed, which excludes a sweep that is clean despite a reported denied kind.
 */
const showsAll = "not exists (select 1 from json_each(certificate, '$.cells') where json_extract(value, '$.state') <> 'complete')"
const sweepsEnded = `select count(*) as all_, coalesce(sum(outcome = 'clean' and ${showsAll}), 0) as clean from sweeps where json_extract(certificate, '$.startedAt') > max(?, coalesce((select max(changed_at) from instances), 0),
  coalesce((select max(removed_at) from holds), 0), coalesce((select max(gone_at) from removals), 0), coalesce((select max(at) from events where code = 'removal.dropped'), 0)) + ?`
const implausible = "select 1 from findings where state = 'open' and code = 'counts-implausible'"

/** Runs until nothing changes and sweeps after the last change found nothing to do. @returns whether the world settled */
const settle = async (world: World): Promise<boolean> => {
  const { database, universe, cloud, people, settings, routine, now } = world
  let letPass = 0
  // Failures from while the cloud had faults say nothing about what a sweep can do now.
  let since = now()
  // A world with a violation has already failed, and may never settle.
  for (let leaps = 0; leaps < mostLeaps && world.watch.violations.length === 0; leaps++) {
    const open = database.rows<Open>(openRows)[0]!
    const surfaced = Math.max(
      0,
      ...cloud.things.filter((thing) => thing.maker === 'ours').map((thing) => Math.max(thing.existsAt, thing.visibleAt)),
    )
    const calm = open.instances === 0 && open.removals === 0 && surfaced <= now() && (settings.mode !== 'delete' || open.orphans === 0)
    if (calm && !(routine && hasLeaseWithoutMachine(world))) {
      // Without a ref no backend is enrolled.
      if (settings.mode === 'off' || database.rows('select 1 from ledger').length === 0) return true
      const sweeps = (after: number) => database.rows<{ all_: number; clean: number }>(sweepsEnded, after, longestMarginMs)[0]!
      if (sweeps(surfaced).clean >= 1) return true
      if (sweeps(Math.max(surfaced, since)).all_ >= 3) {
        if (routine || letPass === mostLetPass || database.rows(implausible).length === 0) return true
        people.letPass()
        letPass++
        since = now()
      }
    }
    const at = nextDueAt(database) ?? now() + longestLeapMs
    await universe.leap(Math.min(longestLeapMs, Math.max(1_000, at - now())))
  }
  return false
}

/** The engine's own review queue, as `status` reads it. */
const readQueue = ({ database, settings, mutant }: World) => {
  const context = { sweepSettings: sweepsAs(settings) }
  return (mutant.reviewStore?.(database.store) ?? database.store).read((session) => findingsForReview(session, context, null))
}

/** Whether the resource is in use, is kept explicitly, or is in the review queue. */
const isAccountedFor = ({ database, cloud, now }: World, queue: Awaited<ReturnType<typeof readQueue>>, thing: Thing): boolean => {
  const { immutableId, nativeId, location } = thing.resource
  const inUse = database.rows(
    `select 1 from attempts a join instances i on i.id = a.instance_id and i.attempt_id = a.id join leases l on l.id = i.lease_id
     where (a.immutable_id = ? or a.token = ?) and ((i.state = 'busy' and l.state = 'active') or (l.state = 'released' and l.release_deletes = 0))`,
    immutableId,
    thing.token ?? '',
  )
  const group = cloud.things.filter((one) => one.token === thing.token && cloud.exists(one))
  const isKeptByPerson = group.some((one) => one.locked || one.attachedTo.includes(rescuer))
  const holds = database.rows(
    `select 1 from removals where ref = ? and state <> 'gone'
     and (held_by like 'hold %' or (held_by = 'freeze' and exists (select 1 from freezes)))`,
    thing.ref,
  )
  const orphanHolds = database.rows(
    `select 1 from findings f, holds h where f.state = 'open' and json_extract(f.evidence, '$.verdict.reason') = 'protected.hold'
     and f.evidence like ? and instr(f.evidence, h.id) > 0 and h.removed_at is null and coalesce(h.until_at > ?, true)`,
    `%"immutableId":"${immutableId}"%`,
    now(),
  )
  const isQueued = queue.some(
    ({ row }) =>
      row.target_id === `${providerName}/${location}/${nativeId}` ||
      row.evidence.includes(`"immutableId":"${immutableId}"`) ||
      (['contradiction', 'removal-needs-person', 'kept', 'kept-overdue'].includes(row.code) && row.evidence.includes(thing.ref)),
  )
  return inUse.length + holds.length + orphanHolds.length > 0 || isKeptByPerson || isQueued
}

/** A freeze, a retention, or a hold without an end moves the backstop of a machine that it covers up to a year ahead. */
const hadEndlessHold = `exists (select 1 from holds h where h.until_at is null and coalesce(h.removed_at, ?2) >= attempts.opened_at
    and (h.target_type = 'project' or h.target_id in (select lease_id from instances where id = attempts.instance_id)
      or h.target_id in (select json_extract(parents, '$.lease') from ledger where ref = attempts.ref)
      or h.target_id like '%/' || attempts.native_id
      or h.target_id in (select target_id from findings where attempt_id = attempts.id)
      or h.target_id like '%/' || json_extract(attempts.orphan, '$.nativeId')))
  or exists (select 1 from leases where retained_at is not null and instance_id = attempts.instance_id)
  or exists (select 1 from freezes) or exists (select 1 from events where code = 'freeze.removed' and at >= attempts.opened_at)`

/** Finds times before ?1 or after ?2 in all time columns. A deadline may be in the future, up to ?3. */
const wrongTimesIn = (database: World['database']): string =>
  database
    .rows<{ name: string; field: string }>(
      `select t.name, c.name as field from sqlite_schema t, pragma_table_info(t.name) c
       where t.type = 'table' and t.name not like 'sqlite_%' and t.name not in ('world', 'violations', 'clock', 'schema_version')`,
    )
    // `held_since` is 0 where no fork was ever made.
    .filter(({ field }) => field !== 'held_since' && /(?:^|_)(?:at|since|until)$/.test(field))
    .map(({ name, field }) => {
      const usual = /due|until|expires|retry|deadline|backstop|watch/.test(field) ? '?3' : '?2'
      const latest = field === 'backstop_at' ? `?3 + ${365 * 86_400_000} * (${hadEndlessHold})` : usual
      // A price that is due at once has the time 0, and so has a slug that was not ceded.
      const value = field === 'price_due_at' || field === 'slug_ceded_at' ? `nullif(${field}, 0)` : field
      return `select '${name}.${field}' as field, ${field} as at from ${name} where ${value} not between ?1 and ${latest}`
    })
    .join(' union all ')
let wrongTimes: string | undefined

const timesOf = ({ database, watch, startedAt, now }: World): void => {
  wrongTimes ??= wrongTimesIn(database)
  const wrong = database.rows<{ field: string; at: number }>(wrongTimes, startedAt - 600_000, now(), now() + 3 * 86_400_000)
  for (const [field, at] of new Map(wrong.map((row) => [row.field, row.at])))
    watch.violations.push({ invariant: 'I4', what: `${field} is ${at}, and the time is ${now()}` })
}

/** Every audit record is chained within seconds, without a gap. */
const sealed = async ({ database, universe, watch, now }: World): Promise<void> => {
  const since = now()
  // A dead sealer may still hold the chain's lock for a while.
  for (let leaps = 0; leaps < 3; leaps++) await universe.leap(3_000)
  const [chain] = database.rows<{ open: number; sealed: number; last: number }>(
    'select coalesce(sum(seq is null and at <= ?), 0) as open, count(seq) as sealed, coalesce(max(seq), 0) as last from audit',
    since,
  )
  if (chain && (chain.open > 0 || chain.last !== chain.sealed))
    watch.violations.push({
      invariant: 'I7',
      what: `${chain.open} audit records are not sealed, ${chain.sealed} are, up to number ${chain.last}`,
    })
}

/** Each lease's end has exactly one event, of the right kind. */
const endsTold = ({ database, watch }: World): void => {
  const ends = database.rows<{ id: string; state: string; told: string | null }>(
    `select l.id, l.state, (select group_concat(e.code) from events e join event_targets t on t.event_id = e.id
       where t.id = l.id and e.code in ('lease.released', 'lease.expired', 'lease.failed')) as told
     from leases l where l.state in ('released', 'expired', 'failed') and coalesce(l.failure_error, '') <> '${byHand}'`,
  )
  for (const { id, state, told: codes } of ends)
    if (codes !== `lease.${state}`)
      watch.violations.push({ invariant: 'I9', what: `lease ${id} is ${state}, and its events say ${codes ?? 'nothing'}` })
}

/** The audit records are untouched, so every removal has an intact receipt. */
const receiptsWhole = async ({ database, watch }: World): Promise<void> => {
  for (const { id } of database.rows<{ id: string }>('select id from removals')) {
    const { whole, summary, removals } = await readReceipt(database, root, id)
    if (!whole)
      watch.violations.push({
        invariant: 'I7',
        what: `the receipt of ${id} is not whole: ${summary}; ${removals.flatMap((one) => one.missing).join('; ')}`,
      })
  }
}

/** After a sweep, the total counts exactly the machines that exist and that this installation created. */
const runningCounted = async ({ database, cloud, watch }: World): Promise<void> => {
  const ours = cloud.things.filter((thing) => thing.maker === 'ours' && thing.resource.kind === ownerKind)
  const [{ at }] = database.rows(`select max(json_extract(certificate, '$.startedAt')) as at from sweeps where outcome = 'clean'`)
  // No sweep has seen a backstop that fired later.
  if (ours.some(({ endedBy, endsAt }) => endedBy === 'backstop' && endsAt > at - longestMarginMs)) return
  // A machine counts until its deletion is verified.
  const verifying = database.rows("select 1 from removals where state = 'verifying'").length
  const machines = ours.filter((thing) => cloud.exists(thing))
  const { count, byKind } = (await readCosts(database, root)).running
  if (count >= machines.length && count <= machines.length + verifying) return
  const [kinds, ids] = [byKind.map((one) => `${one.count} ${one.kind}`), machines.map(({ resource }) => resource.nativeId)]
  watch.violations.push({ invariant: 'cost', what: `the total counts [${kinds.join(', ')}], but [${ids.join(', ')}] exist` })
}

export const judgeEnd = async (world: World): Promise<void> => {
  const { database, cloud, watch } = world
  // With wrong times a world never settles, which takes thousands of leaps to find out.
  timesOf(world)
  const settled = await settle(world)
  const says = (invariant: string, what: string): void => void watch.violations.push({ invariant, what })
  const ledger = new Set(database.rows<{ ref: string }>('select ref from ledger').map((row) => row.ref))
  for (const ref of watch.refs) if (!ledger.has(ref)) says('I2', `ref ${ref} is not in the ledger any more`)
  const queue = await readQueue(world)
  for (const thing of cloud.things) {
    if (thing.endedBy === 'engine' && thing.maker !== 'ours')
      says('I6', `${thing.resource.nativeId} of ${worldScope} was ended, and was never ours`)
    if (thing.maker === 'ours' && thing.tags.installation !== rescuer && cloud.exists(thing) && !isAccountedFor(world, queue, thing))
      says('leak', `${thing.resource.kind} ${thing.resource.nativeId} (${thing.resource.immutableId}) is there, and nobody knows`)
  }
  if (!settled) {
    const stuck = database.rows<{ id: string; state: string; error: string | null }>(
      `select id, state, error from removals r where state not in ('gone', 'gave-up', 'closed') and not (${told('r')}) limit 1`,
    )[0]
    const waiting = database.rows<{ id: string; state: string }>(
      `select id, state from instances i where (state in ('pending', 'provisioning') or (state = 'terminating' and gave_up_at is null)) and not (${told('i')}) limit 1`,
    )[0]
    const orphan = database.rows<{ id: string; message: string }>(
      `select target_id as id, message from findings o where state = 'open' and code = 'orphan' and not (${told('o')} or ${retagged}) limit 1`,
    )[0]
    if (world.routine && hasLeaseWithoutMachine(world)) says('liveness', 'a lease is active, and its machine is gone')
    else if (stuck) says('rest', `removal ${stuck.id} is ${stuck.state}: ${stuck.error}`)
    else if (waiting) says('rest', `instance ${waiting.id} is ${waiting.state}`)
    else if (orphan) says('rest', `${orphan.id} is not taken back: ${orphan.message}`)
    else says('rest', 'no sweep was clean after the last change')
  }
  if (world.routine) judgeLiveness(world)
  if (settled && world.settings.mode !== 'off' && watch.violations.length === 0) await runningCounted(world)
  timesOf(world)
  endsTold(world)
  await sealed(world)
  // A receipt cannot be read without its ledger row.
  if (!world.watch.violations.some(({ invariant }) => invariant === 'I2')) await receiptsWhole(world)
}

export interface World {
  database: WorldDatabase
  universe: Universe
  cloud: LyingCloud
  watch: Watch
  people: People
  settings: { mode: SweepMode }
  mutant: Mutant
  routine: boolean
  startedAt: number
  now: () => number
}
