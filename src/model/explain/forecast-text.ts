/** Puts a forecast into words. No code reads them. */
import { iso, isoOrNull } from '../../lib/iso-time.ts'
import { endlessMs } from '../direct/floor.ts'
import { shortPlanId } from '../sweep/limits.ts'
import type { ForecastView } from '../wire/forecast.ts'
import { backstopNote } from './backstop-text.ts'
import { scheduledDeletion, type Blocker, type Condition, type End, type Forecast, type Standing } from './forecast.ts'

const capital = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1)

const timer = "its backstop (the machine's own shutdown timer)"

/** `sparesMembers`: part of the group, such as a saved disk, outlasts this end. `outlastsBackstop` is unknown without a provider read. */
type WordedEnd = End & Pick<Forecast, 'isPreview' | 'outlastsBackstop'> & { sparesMembers: boolean }

const ended = ({ action, sparesMembers, outlastsBackstop }: WordedEnd): string => {
  if (action === 'stop') return 'stopped, keeping its files,'
  if (outlastsBackstop === undefined) return 'destroyed'
  if (outlastsBackstop.length > 0) return `destroyed, leaving ${outlastsBackstop.join(' and ')},`
  return sparesMembers ? 'destroyed with any disk that is not saved' : 'destroyed with its disk'
}

/** A latest time is always marked as one. */
const when = ({ dueAt, latest }: End, now: number): string => {
  if (latest === null) return dueAt > now ? `at ${iso(dueAt)} at the earliest` : 'at any time'
  if (latest <= dueAt) return `at ${iso(latest)}`
  return `${dueAt > now ? `at ${iso(dueAt)} at the earliest, and ` : ''}at ${iso(latest)} at the latest`
}

/** Each continues "It ...". */
const predicates: Record<Condition, (end: WordedEnd, now: number) => string> = {
  'not-renewed': ({ dueAt }) => `will be deleted when the lease expires at ${iso(dueAt)}`,
  'still-attached': ({ action, dueAt }) =>
    `will be ${action === 'stop' ? 'stopped, keeping its files,' : 'deleted'} at ${iso(dueAt)}, when its TTL ends the attached command, unless that command finishes first`,
  'create-fails': () => 'is still being created, and will be deleted if that fails',
  'machine-missing': () => 'will be cleaned up after one more check, because its machine is probably gone already',
  'machine-ended': () => "will be cleaned up after the coordinator's next check, which ends the lease",
  ordered: (end, now) => `will be deleted ${end.isPreview && (end.latest ?? Infinity) <= now ? 'at once' : when(end, now)}`,
  'under-way': ({ isPreview }) => (isPreview ? 'will be deleted at once' : 'is being deleted now'),
  'call-sent': () => 'may be deleted despite any block, if the provider carries out the delete call that was already sent',
  'retry-succeeds': ({ dueAt, latest }) => `will be deleted if the retry at ${iso(latest ?? dueAt)} succeeds`,
  'refusal-ends': ({ dueAt }) => `may be deleted by the retry at ${iso(dueAt)} or a later one, once the cause below no longer blocks that`,
  'change-unseen': (end, now) =>
    `may be deleted ${when(end, now)}, but only if the cause below is removed or its delete call was already sent`,
  'disks-wait-ends': ({ dueAt }) => `will be deleted at ${iso(dueAt)}, when the waiting time of the disks ends`,
  'wait-ends': () => 'will be deleted as soon as the wait below ends',
  'conflict-ends': (end, now) => `may be deleted ${when(end, now)}, if the ownership conflict has ended by then`,
  'if-found': () => 'will be deleted as soon as it is found, if it exists',
  unchanged: (end, now) => `will be deleted by a sweep ${when(end, now)}, if it is unchanged`,
  'quarantine-ends': (end, now) =>
    `will be deleted by a sweep after a waiting period (quarantine), ${when(end, now)}, unless the deletion limits then require approval`,
  'found-orphaned': (end, now) => `may be deleted ${when(end, now)}, if sweeps find that it is an orphan`,
  'within-limits': (end, now) =>
    `may be deleted by a sweep ${when(end, now)}, but will be deleted only with approval if that sweep exceeds the deletion limits, as it would now`,
  'its-turn': (end, now) => `will be deleted by a sweep ${when(end, now)}, once the cause below has cleared by itself`,
  'fleet-surplus': (end, now) =>
    end.dependsOn === null
      ? `will be deleted ${when(end, now)} as a surplus of its fleet, unless it is leased first`
      : `may be deleted ${when(end, now)} as a surplus of its fleet, if ${end.dependsOn}`,
  'fleet-old': (end, now) => `will be deleted and replaced ${when(end, now)}, because it is then too old for a full lease`,
  'fleet-outdated': () => 'will be deleted once its fleet has a replacement ready, because its image or type is outdated',
  'fleet-replaced': () => 'will be deleted once its fleet has a replacement ready, as an operator asked',
  'fleet-deleted': ({ blockedBy }) => `${blockedBy.length > 0 ? 'will be deleted' : 'is being deleted now,'} with its fleet`,
  'wipe-fails': () => 'will return to its fleet if the wipe is verified, and be deleted otherwise',
  'host-idle': () => 'will be released on request, or once it is idle if automatic release is on',
  'still-undeclared': (end, now) => `will be pruned ${when(end, now)}, unless it is declared again`,
  'prune-waits': (end, now) => `may be pruned ${when(end, now)}, once the cause below has cleared`,
  'prune-continues': (end, now) => `is being pruned, and will be deleted ${when(end, now)}, unless a hold or freeze blocks that`,
  'still-running': (end, now) =>
    end.dueAt > now
      ? `will be ${ended(end)} at ${iso(end.dueAt)} by ${timer}`
      : `may already be ${ended(end)} by ${timer}, if that fired as set for ${iso(end.dueAt)}`,
  'block-ended': (end, now) => `may be ${ended(end)} ${when(end, now)} by ${timer}, which is no longer postponed once the hold expires`,
  'coordinator-down': (end, now) => {
    const isExact = end.latest !== null && end.dueAt > now
    return `would be ${ended(end)} ${when({ ...end, latest: isExact ? end.dueAt : null }, now)} by its backstop`
  },
  'box-expired': (end, now) =>
    `${end.dueAt > now ? 'will be' : 'has expired, and is'} ${ended(end)} by its guard ${end.dueAt > now ? 'at' : 'as of'} ${iso(end.dueAt)}`,
  'next-box': ({ dueAt }, now) =>
    `will be deleted by automatic cleanup${dueAt > now ? ` at ${iso(dueAt)} at the earliest` : ''}, when a command next asks its backend for a box`,
  'watcher-lives': ({ dueAt }, now) =>
    `will be deleted by its backend's watcher ${dueAt > now ? `at ${iso(dueAt)}` : 'soon'}, if this computer is on`,
  'cleanup-run': ({ dueAt }, now) => `will be deleted if you run "leasehold cleanup"${dueAt > now ? ` at ${iso(dueAt)} or later` : ''}`,
}

/** For a direct machine whose deadline a hold without an end has removed. */
const untilLifted = 'will stay for at least another hour, unless you stop it'

const standingTexts: Record<Standing, string> = {
  deleted: 'already deleted',
  'never-created': 'nothing to delete',
  returned: 'the lease has ended, and its box was wiped for reuse instead of deleted',
  unmanaged: 'will never be deleted by this installation',
  'needs-review': 'will not be deleted automatically, and needs manual review',
  'reported-only': 'will not be deleted automatically: sweeps only report this group, for the cause below',
  retained: 'will not be deleted automatically: the box is retained until you stop it',
  kept: 'will not be deleted automatically: the box is kept, and never expires',
  saved: 'will not be deleted: it was saved from its machine',
  'in-use': 'will not be deleted while it is in use',
  'in-pool': 'will stay in its pool until it is leased, fails a check, or its fleet changes',
  'no-effect': 'this finding causes no deletion by itself',
}

const blockText = ({ kind, id }: Blocker, end: End | undefined): string => {
  switch (kind ?? 'hold') {
    case 'sign':
      return `will not be deleted${end?.by === 'expiry' ? ', even when its lease ends,' : ''} until the cause below is removed`
    case 'mode':
      return `will not be deleted automatically while the ${end?.by === 'prune' ? 'prune' : 'sweep'} mode is "${id}"`
    case 'approval':
      return id === undefined
        ? 'will be deleted only with approval, of a plan that a coming sweep saves'
        : `will be deleted only after plan ${shortPlanId(id)} is approved, by the sweep that follows the approval`
    case 'review':
      return `will not be deleted${end?.by === 'expiry' ? ', even when its lease ends,' : ''} until it has had a manual review`
    case 'pause':
      return 'will not be deleted while its fleet is paused'
    case 'account':
      return 'will not be deleted until the problem below is fixed'
    case 'hold':
    case 'freeze':
    case 'stop':
      return 'will not be deleted until the block is lifted (no end time is set)'
  }
}

/** The first is a predicate, and the others are sentences. */
const endTexts = (end: WordedEnd, now: number): string[] => {
  const { blockedBy, dueAt, earliest, latest, renewableUntil } = end
  const own = dueAt >= endlessMs ? untilLifted : predicates[end.condition](end, now)
  if (earliest === dueAt) {
    const renewal =
      renewableUntil === dueAt
        ? 'This is its TTL, which heartbeats cannot extend.'
        : `Heartbeats can postpone this until ${isoOrNull(renewableUntil)}.`
    return [own, ...(renewableUntil === null ? [] : [renewal]), ...(blockedBy.length > 0 ? ['The hold expires earlier.'] : [])]
  }
  if (earliest !== null) {
    // The first sentence has the time.
    const after =
      latest === null ? `it ${predicates[end.condition]({ ...end, dueAt: earliest }, earliest)}` : 'deletion resumes within a minute'
    const assumption = end.by === 'expiry' ? [`This assumes that the lease expires at ${iso(dueAt)}.`] : []
    return [`will not be deleted before ${iso(earliest)}, when the hold expires`, `After that, ${after}.`, ...assumption]
  }
  const [first, second] = new Set(blockedBy.filter(({ until }) => until === null).map((one) => blockText(one, end)))
  const isFinal = second === undefined && blockedBy.some(({ kind }) => kind === 'mode' || kind === 'approval')
  const resumes = dueAt <= now && !['sweep', 'cleanup', 'auto-cleanup', 'fleet'].includes(end.by) && end.condition !== 'prune-waits'
  const after = second ? `it ${second}` : resumes ? 'deletion resumes' : `it ${own}`
  return isFinal ? [first ?? own] : [first ?? own, `After that, ${after}.`]
}

/** How a sentence about a later end begins. */
const leadIn = (end: End | null, first: End | null): string => {
  if (first?.condition === 'machine-missing') return 'If the machine still exists, it'
  if (end?.by === 'cleanup' && first?.condition === 'next-box') return 'Before that, it'
  if (end?.by === 'backstop') return 'If it still runs, it'
  if (first?.by === 'guard' || first?.condition === 'still-attached')
    return first.action === 'stop' ? 'The stopped box' : 'What remains of it'
  if (first?.by !== 'backstop') return 'Otherwise it'
  // A block that does not expire applies before the backstop too, whether or not the machine runs.
  return first.action === 'stop' || end?.earliest == null ? 'Apart from its backstop, it' : 'If it still exists, it'
}

/** The ends that are worth a line, in the order of the lines. The JSON has them all. */
const toldEnds = (ends: readonly End[]): End[] => {
  const isMissing = ends.some(({ condition }) => condition === 'machine-missing')
  const isTold = (end: End): boolean => {
    if (end.by !== 'backstop') return true
    const isRepeated = ends.some(({ condition, dueAt }) => condition === 'block-ended' && dueAt <= end.dueAt)
    return !isMissing && !(end.condition === 'coordinator-down' && isRepeated)
  }
  // A typed cleanup may come sooner, but only if someone acts.
  return ends.filter(isTold).toSorted((a, b) => Number(a.by === 'cleanup') - Number(b.by === 'cleanup'))
}

/** How the first sentence begins once the machine itself is gone or has ended. */
const subjectOf = ({ machine, remaining }: Forecast): string => {
  if (machine === undefined && remaining.length === 0) return ''
  const state = machine?.state === 'ended' ? 'has ended' : 'is gone'
  const rest = remaining.length > 0 ? `what remains (${remaining.join(', ')})` : 'anything that remains of it'
  return `The box's own machine ${state}${machine?.reason ? ` (${machine.reason})` : ''}, and ${rest} `
}

/** A line for each end, the first end first, or one that says why there is none. Any notes share one more line. */
export const forecastText = (forecast: Forecast, now: number): string[] => {
  const { standing, goneAt, blockedBy, headline = '', stays, readAt, notes, isPreview, outlastsBackstop } = forecast
  const ends = toldEnds(forecast.ends).map((end) => ({ ...end, isPreview, outlastsBackstop, sparesMembers: stays.length > 0 }))
  const lasting = blockedBy.find(({ until }) => until === null)
  const own = standing === null ? [] : [standingTexts[standing]]
  const standingPart = lasting && standing === 'retained' ? [blockText(lasting, undefined), `After that, it ${own.join()}.`] : own
  const parts = [
    ...ends.filter(({ condition }) => condition !== 'coordinator-down').map((end) => ({ end, texts: endTexts(end, now) })),
    ...(standingPart.length > 0 ? [{ end: null, texts: standingPart }] : []),
  ]
  const subject = subjectOf(forecast)
  const lines = parts.map(({ end, texts: [predicate = '', ...more] }, at) => {
    // Two ends behind the same block differ only in what follows it.
    const earlier = parts.slice(0, at).flatMap(({ texts }) => texts)
    if (earlier.includes(predicate)) return end?.by === 'cleanup' ? [] : more.filter((text) => !earlier.includes(text))
    return [at === 0 ? capital(`${subject}${predicate}.`) : `${leadIn(end, parts[0]?.end ?? null)} ${predicate}.`, ...more]
  })
  const unattended = ends.filter(({ condition }) => condition === 'coordinator-down')
  const fallbacks = unattended.map((end) => {
    const condition = end.latest === null ? 'Without a running coordinator' : 'If that fails or no coordinator runs'
    return [`${condition}, it ${predicates[end.condition](end, now)}.`]
  })
  const remarks = [
    ...(goneAt === null ? [] : [`Deletion was verified at ${iso(goneAt)}.`]),
    ...(forecast.unblockedBackstopAt === undefined ? [] : [capital(`${backstopNote(forecast, now)}.`)]),
    ...notes,
    ...(readAt === null ? [] : [`This is based on a read of the provider at ${iso(readAt)}.`]),
  ]
  const spared = [
    ...(stays.length > 0 ? [`Leasehold will not delete ${stays.join(' or ')}.`] : []),
    ...(forecast.duplicates ?? []).map((target) => `Another machine of this lease still runs, and is not deleted with its box: ${target}.`),
  ]
  // A fleet has only notes, one for each box.
  if (lines.length === 0) return [...remarks, ...fallbacks.flat(), ...spared]
  return [[headline], ...lines, remarks, ...fallbacks, spared].map((sentences) => sentences.join(' ')).filter((line) => line !== '')
}

/** What a box contains. `shared`: its commands work in the user's own folder. */
export type Contents = 'files' | 'services' | 'shared'

/** What becomes of a box's files. Null if the forecast is not about a box that exists. */
export const filesText = (forecast: Forecast, contents: Contents): string | null => {
  const { ends, standing, remaining, machine, stays, isPreview, outlastsBackstop = [] } = forecast
  const [first] = ends
  const lasts = standing === 'kept' || standing === 'retained'
  if ((!first && !lasts) || machine || remaining.length > 0 || first?.condition === 'machine-missing') return null
  if (first?.by === 'host-release' || first?.by === 'prune') return null
  if (contents === 'shared') return 'Its commands work in your own folder, and those files stay.'
  const subject = contents === 'services' ? "Its files and its services' data" : 'Its files'
  if (first?.condition === 'wipe-fails')
    return first.blockedBy.some(({ kind }) => kind === 'hold')
      ? `${subject} are untouched until the hold ends.`
      : `${subject} ${isPreview ? 'will be' : 'are being'} deleted.`
  const sparesDisk = stays.length > 0 || (first?.by === 'backstop' && outlastsBackstop.length > 0)
  const end = `are deleted with the box${sparesDisk ? ', except on a disk that stays' : ''}`
  return first?.action === 'stop' && !lasts ? `${subject} outlast the stop, and ${end}.` : `${subject} ${end}.`
}

const standingBriefs: Partial<Record<Standing, string>> = {
  retained: '"leasehold stop"',
  kept: '"leasehold stop"',
  'in-pool': 'a change to its fleet',
}

const enderNames: Record<End['by'], string> = {
  expiry: 'expiry',
  removal: 'its pending deletion',
  sweep: 'a sweep',
  fleet: 'its fleet',
  'host-release': '"leasehold admin hosts release"',
  prune: 'prune',
  backstop: 'its backstop',
  guard: 'its guard',
  'auto-cleanup': 'automatic cleanup',
  cleanup: '"leasehold cleanup"',
}

const enderOf = ({ by, action, condition }: End): string => {
  if (condition === 'watcher-lives') return "its backend's watcher"
  return by === 'backstop' && action === 'stop' ? 'a stop by its backstop' : enderNames[by]
}

const blockNames: Partial<Record<string, string>> = { sign: 'keep label or protection' }
const blockName = ({ kind = 'review', id = 'report' }: Blocker): string => (kind === 'mode' ? `${id} mode` : (blockNames[kind] ?? kind))

/** The blocks that only a person lifts; null if there are none. */
const blockedText = ({ ends }: Forecast): string | null => {
  const lasting = ends.flatMap(({ blockedBy }) => blockedBy).filter(({ until }) => until === null)
  return lasting.length === 0 ? null : `blocked by: ${[...new Set(lasting.map(blockName))].join(', ')}`
}

/** The first end in a few words, for a table. */
const briefText = (forecast: Forecast, now: number): string => {
  const { ends, standing, blockedBy, next } = forecast
  const end = toldEnds(ends).find(({ condition }) => condition !== 'coordinator-down')
  const blocks = (end?.blockedBy ?? blockedBy).filter(({ until }) => until === null).map(blockName)
  const blocked = blocks.length === 0 ? '' : ` (blocked by: ${[...new Set(blocks)].join(', ')})`
  const byOperator = next.some(({ discards }) => discards) ? '"leasehold discard"' : 'manual deletion'
  if (end === undefined) return `${(standing && standingBriefs[standing]) ?? byOperator}${blocked}`
  if (end.by === 'sweep' && blocks.length > 0 && next.some(({ discards }) => discards)) return `${byOperator}${blocked}`
  if (end.condition === 'refusal-ends') return `a retry of its refused deletion${blocked}`
  if (end.dependsOn !== null) return `${enderOf(end)}, if ${end.dependsOn}${blocked}`
  if (end.by === 'sweep' && end.earliest === null && ends.some(({ by }) => by === 'backstop'))
    return `${enderOf(end)}${blocked}; ${backstopNote(forecast, now)}`
  const name = end.condition === 'create-fails' ? 'a failed create, or expiry' : enderOf(end)
  if (end.earliest === null || end.earliest <= now) return `${name}${blocked}`
  const isExact = end.latest === end.earliest || end.condition === 'still-running' || end.by === 'guard'
  return `${name} ${isExact ? 'at' : 'from'} ${iso(end.earliest)}`
}

const deletionReason = (end: End): string => {
  const { condition, dueAt, earliest, renewableUntil } = end
  if (condition === 'retry-succeeds') return 'a retry of its failed deletion'
  if (earliest !== dueAt) return `${enderOf(end)}, after its hold ends`
  if (renewableUntil !== null && renewableUntil > dueAt) return `${enderOf(end)}, unless renewed`
  return enderOf(end)
}

const deletionView = (forecast: Forecast): NonNullable<ForecastView['deletion']> | null => {
  const end = scheduledDeletion(forecast)
  if (end?.earliest == null) return null
  return { at: iso(end.earliest), by: end.by, reason: deletionReason(end) }
}

export const forecastView = (forecast: Forecast, now: number): ForecastView => ({
  summary: forecastText(forecast, now),
  brief: briefText(forecast, now),
  deletion: deletionView(forecast),
  blocked: blockedText(forecast),
  backstop: backstopNote(forecast, now),
  ends: forecast.ends.map(({ by, action, condition, earliest, latest, renewableUntil, blockedBy }) => ({
    by,
    action,
    condition,
    earliest: isoOrNull(earliest),
    latest: isoOrNull(latest),
    renewableUntil: isoOrNull(renewableUntil),
    blockedBy: blockedBy.map(({ kind = 'review', id = null, what, until }) => ({ kind, id, what, until: isoOrNull(until) })),
  })),
  standing: forecast.standing,
  remaining: [...forecast.remaining],
  stays: [...forecast.stays],
  readAt: isoOrNull(forecast.readAt),
  next: forecast.next.map(({ command, text }) => ({ command, text })),
})
