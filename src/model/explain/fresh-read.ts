/** Updates the explanation of a box that is in use, kept or due for deletion with a fresh read from its provider. */
import { iso } from '../../lib/iso-time.ts'
import { redact } from '../../lib/redact.ts'
import { keepsMachine, restartedDeadline } from '../keeping/backstop.ts'
import { withoutSavedLabel } from '../keeping/explicit-label.ts'
import { ineffectiveText, keepLikeLabels } from '../keeping/ineffective.ts'
import type { ReadMember } from '../keeping/member.ts'
import { findSigns, type KeepingFacts } from '../keeping/rule.ts'
import { idOfSign, remedies, signsWith, signText, type Sign } from '../keeping/signs.ts'
import { changedSince, type SweepSnapshot } from '../removal/fresh-protection.ts'
import { enders, withNotes, type Blocker, type Cause, type MachineEnd, type Outlook } from './forecast.ts'
import type { Explanation } from './index.ts'
import { advice, step } from './next-step.ts'

export type Answer = Pick<Explanation, 'tree' | 'heldBack'> & { outlook: Outlook }

export interface RecordedBox {
  isInUse: boolean
  isKept: boolean
  /** Null: it is gone, or its identity is not known yet. */
  machine: { nativeId: string; immutableId: string } | null
  /** The native id that the user asked about; null for a lease or another record. */
  askedId: string | null
  /** The lease, if its box has a removal. */
  removedLeaseId: string | undefined
  /** The command that ends the box's record if its account is gone. */
  exitCommand: string
  /** A delete call of its removal may have been sent, or be about to be. */
  mayBeSent: boolean
  /** What the sweep that ordered its open removal saw. */
  snapshots?: readonly SweepSnapshot[] | undefined
  /** The native ids that a sweep ordered its open removal to delete. */
  plannedIds?: readonly string[] | undefined
  /** From this time on, the provider must show the machine. */
  visibleAt: number
  canRearm: boolean
  backstopEndsStopped: boolean
  /** The backstop deletes the machine with its cascade. A pod's only ends its processes. */
  backstopCascades: boolean
  hasFixedLabels: boolean
  /** `keep=true` works on a direct box, and is Leasehold's own on a lease with `--keep`. */
  expectsKeepLabel: boolean
}

interface ReadGroup extends KeepingFacts {
  members: readonly (ReadMember & {
    backstopAt?: number | undefined
    backstopLost?: string
    unchecked?: string
    name?: string
    providerState?: string
  })[]
  isPartial?: boolean
}

/** After an error, `keeping` has the members that could still be read. */
export interface FreshRead {
  keeping?: ReadGroup
  error?: string
  /** The permission whose lack caused the error. */
  denied?: string | undefined
  /** Why the account cannot be reached, if that caused the error. */
  outOfReach?: string
  machineEnd?: MachineEnd | undefined
  /** Why a removal's ownership check refuses the group as it was read. */
  conflicts?: readonly Blocker[]
}

export type Facts = RecordedBox & FreshRead & { now: number }

const isSign = ({ kind }: Blocker): boolean => kind === 'sign'
const hasSign = ({ blocks = [] }: Outlook): boolean => blocks.some(isSign)
const isCompanion = ({ askedId, machine }: RecordedBox): boolean => askedId !== null && askedId !== machine?.nativeId
const isPromise = ({ condition }: Cause): boolean =>
  ['ordered', 'under-way', 'retry-succeeds', 'disks-wait-ends', 'wait-ends', 'unchanged', 'quarantine-ends', 'its-turn'].includes(condition)
const isBySweep = ({ condition }: Cause): boolean => enders[condition] === 'sweep'
const isRefused = ({ condition }: Cause): boolean => condition === 'refusal-ends' || condition === 'conflict-ends'
const isWhole = (keeping: ReadGroup): boolean => keeping.isPartial !== true && keeping.members.length > 0
const sentence = (text: string): string => `${text[0]?.toUpperCase()}${text.slice(1)}.`

export const needsFreshRead = (outlook: Outlook, box: RecordedBox): boolean =>
  box.isInUse ||
  box.isKept ||
  hasSign(outlook) ||
  outlook.backstop !== undefined ||
  isCompanion(box) ||
  outlook.causes?.some((one) => isPromise(one) || isBySweep(one) || isRefused(one)) === true

/** What only a read shows about the backstop: a restart moves one that the cloud enforces, and a machine may obey its keep label itself. */
const withReadBackstop = (
  outlook: Outlook,
  { machine, canRearm, keeping, isInUse, conflicts = [] }: Facts,
  signs: readonly Sign[],
): Outlook => {
  const { backstop } = outlook
  if (!backstop || !keeping || machine === null) return outlook
  // The machine knows of no discard.
  const labels = findSigns({ ...keeping, discard: null }).filter(({ code }) => code === 'keep-label')
  if (keeping.requested.obeysLabel && labels.some((sign) => idOfSign(sign) === machine.nativeId))
    return withNotes(
      { ...outlook, backstop: undefined },
      'The machine obeys its keep label itself, so it stays even without a coordinator.',
    )
  const read = keeping.members.find(({ resource }) => resource.immutableId === machine.immutableId)?.backstopAt
  // A read decides about signs, and the records about the other causes, such as a retention.
  // A removal that meets a conflict postpones the backstop too.
  const isPostponed =
    keepsMachine(signs) || (isInUse && conflicts.length > 0) || (backstop.isPostponed && !(isWhole(keeping) && hasSign(outlook)))
  const postponedTo = read === undefined ? backstop.postponedTo : restartedDeadline(backstop.at, read)
  return canRearm
    ? { ...outlook, backstop: { ...backstop, isPostponed, postponedTo } }
    : { ...outlook, backstop: { ...backstop, at: restartedDeadline(backstop.at, read) } }
}

const notesOf = ({ keeping, expectsKeepLabel }: Facts): string[] => {
  if (!keeping) return []
  const labels = new Set(keeping.members.flatMap((member) => keepLikeLabels(withoutSavedLabel(member.labels ?? {}))))
  if (expectsKeepLabel) labels.delete('keep=true')
  const ineffective = labels.size === 0 || keepsMachine(findSigns(keeping)) ? [] : [redact(`The label ${ineffectiveText([...labels])}.`)]
  return [...ineffective, ...keeping.members.flatMap(({ unchecked }) => (unchecked ? sentence(unchecked) : []))]
}

const withMissingMachine = (outlook: Outlook, { keeping, error, machine, visibleAt, now }: Facts): Outlook => {
  const isUnseen = keeping?.members.every(({ resource }) => resource.immutableId !== machine?.immutableId)
  if (error !== undefined || now <= visibleAt || !isUnseen) return outlook
  const others = outlook.causes?.filter(({ condition }) => condition !== 'machine-missing') ?? []
  return { ...outlook, causes: [{ condition: 'machine-missing', dueAt: now }, ...others] }
}

/** The answer without the sign that an earlier read found. */
const withoutSign = ({ tree, heldBack, outlook: { blocks = [], readAt, ...outlook } }: Answer, now: number): Answer => ({
  tree,
  heldBack: heldBack.filter((one) => !isSign(one)),
  outlook: {
    ...withNotes(outlook, `The cause that kept it at ${iso(readAt ?? now)} has been removed since.`),
    blocks: blocks.filter((one) => !isSign(one)),
    next: outlook.next.filter(({ command, discards, holds }) => command && !discards && !holds),
  },
})

const blockOf = (sign: Sign): Blocker => ({
  kind: 'sign',
  what: redact(signText(sign)),
  until: null,
  lift: advice(`To allow deletion, ${remedies[sign.code]}.`),
})

/** @param signs without holds and retention, which are explained from the records */
const withSignsInUse = ({ tree, heldBack, outlook }: Answer, facts: Facts, signs: readonly Sign[]): Answer => {
  const { keeping, error, hasFixedLabels, conflicts = [], now } = facts
  const isUnchecked = signs.length === 0 && error !== undefined && !hasFixedLabels
  const unchecked = isUnchecked ? ['The provider could not be read, so a keep label may be unnoticed.'] : []
  // A saved disk stays without blocking the rest.
  const blockers = signsWith(signs, 'group', 'approval', 'doubt').map(blockOf)
  const checked = keeping?.isPartial
    ? 'No label or flag keeps the box; its protection could not be read'
    : 'No label, flag or protection keeps the box'
  const none = isUnchecked ? `Could not check for keep labels: ${error}` : checked
  const fact = signs.length > 0 ? `Kept by ${signs.map((sign) => blockOf(sign).what).join('; ')}` : none
  const evidence = signs.length === 0 && hasFixedLabels ? [] : [{ fact, source: 'provider', at: now, children: [] }]
  const power = keeping?.members.find(({ resource }) => resource.immutableId === facts.machine?.immutableId)?.power
  const stopped = power === 'stopped' ? { why: `${tree.why ?? tree.fact} The box is not running.` } : {}
  return {
    tree: { ...tree, ...stopped, children: [...tree.children, ...evidence] },
    heldBack: [...conflicts, ...blockers, ...heldBack],
    outlook: {
      ...withNotes(withMissingMachine(outlook, facts), ...notesOf(facts), ...unchecked),
      blocks: [...(outlook.blocks ?? []), ...conflicts, ...signsWith(signs, 'group').map(blockOf)],
    },
  }
}

const changesSinceSweep = ({ keeping, snapshots = [] }: Facts): Blocker[] =>
  snapshots.flatMap((then) => {
    const found = keeping?.members.find(({ resource }) => resource.kind === then.kind && resource.nativeId === then.nativeId)
    const change = found?.existence === 'exists' ? changedSince(then, found) : null
    return change === null ? [] : [{ what: `a change to ${then.kind} ${then.nativeId} after the sweep: ${change}`, until: null }]
  })

/** The sign ends by itself or with the next approval, or is on a resource that the orphan's removal does not cover. */
const mayPass = ({ code, until, member }: Sign, { plannedIds }: Facts): boolean => {
  const isOutside = plannedIds !== undefined && !plannedIds.includes(member?.nativeId ?? '')
  return isOutside || code === 'restarted' || code === 'labels-unreadable' || typeof until === 'number'
}

/** Applies what a removal or a sweep will meet: a sign, an ownership conflict, or a change to an orphan. */
const withNewObstacles = (answer: Answer, facts: Facts, signs: readonly Sign[]): Answer => {
  const { conflicts = [], mayBeSent, now } = facts
  const { causes = [], blocks = [] } = answer.outlook
  const stopping = signsWith(signs, 'group', 'approval', 'doubt')
  const obstacles = [...conflicts, ...stopping.filter((sign) => !mayPass(sign, facts)).map(blockOf)]
  const passing = stopping
    .filter((sign) => mayPass(sign, facts))
    .map((sign): Blocker => ({ what: redact(signText(sign)), until: sign.until ?? null }))
  // Any other change drops an orphan's removal, and sweeps evaluate the orphan again.
  const changes = obstacles.length === 0 ? [...passing, ...changesSinceSweep(facts)] : []
  const isAffected = (cause: Cause): boolean => isPromise(cause) || (obstacles.length > 0 && (isBySweep(cause) || isRefused(cause)))
  if (obstacles.length + changes.length === 0 || !causes.some(isAffected)) return answer
  const heldBack = [...obstacles, ...changes, ...answer.heldBack]
  const withdrawn = (cause: Cause, condition: Cause['condition']): Cause =>
    isPromise(cause) ? { ...cause, condition, latest: null } : cause
  const outlookWith = (changed: Cause[]): Outlook => ({ ...answer.outlook, causes: changed })
  if (obstacles.length === 0)
    return { ...answer, heldBack, outlook: outlookWith(causes.map((cause) => withdrawn(cause, 'found-orphaned'))) }
  const lifts = obstacles.flatMap(({ lift }) => lift ?? [])
  // No obstacle stops a call that is on its way, so its earliest time stays.
  if (mayBeSent && causes.some(isPromise)) {
    const outlook = outlookWith(causes.map((cause) => withdrawn(cause, isBySweep(cause) ? 'found-orphaned' : 'change-unseen')))
    return { ...answer, heldBack, outlook: { ...outlook, next: [...lifts, ...outlook.next] } }
  }
  // A sweep that meets an obstacle ends the quarantine.
  const blocked = causes.map((cause): Cause => {
    if (isRefused(cause)) return { condition: 'ordered', dueAt: now }
    return isBySweep(cause) ? withdrawn(cause, 'quarantine-ends') : cause
  })
  return { ...answer, heldBack, outlook: { ...outlookWith(blocked), blocks: [...blocks, ...obstacles] } }
}

export const withFreshRead = (recorded: Answer, facts: Facts): Answer => {
  const { keeping, error, askedId, isInUse } = facts
  const found = keeping ? findSigns({ ...keeping, block: null, isRetained: false }) : []
  const signs = error === undefined ? found : signsWith(found, 'group')
  const saving = signsWith(signs, 'member')
  const own = saving.filter(({ member }) => member?.nativeId === askedId)
  if (own.length > 0)
    return {
      ...recorded,
      heldBack: own.map((sign) => ({ what: redact(signText(sign)), until: null })),
      outlook: { standing: 'saved', next: isInUse ? [] : [step(`discard ${facts.removedLeaseId ?? askedId} --reason TEXT`, 'delete it')] },
    }
  const hadSign = hasSign(recorded.outlook)
  const saved = isCompanion(facts) || (hadSign && !recorded.outlook.backstop) ? [] : saving.flatMap(({ member }) => member ?? [])
  const stays = [...(recorded.outlook.stays ?? []), ...saved.map(({ kind, nativeId }) => `the saved ${kind} ${nativeId}`)]
  const outlook = withReadBackstop({ ...recorded.outlook, stays }, facts, signs)
  const answer = { ...recorded, outlook }
  if (isInUse) return withSignsInUse(answer, facts, signs)
  if (!hadSign) return withNewObstacles(answer, facts, signs)
  if (error !== undefined || !keeping || !isWhole(keeping)) return answer
  return signs.length === 0
    ? withNewObstacles(withoutSign(answer, facts.now), facts, signs)
    : { ...answer, outlook: { ...outlook, readAt: undefined } }
}
