/** Adds the keep rule's answer to the explanation of a box that is in use or kept, from a fresh read. */
import { redact } from '../../lib/redact.ts'
import { iso } from '../../lib/iso-time.ts'
import { withNotes, type Blocker, type Outlook } from '../../model/explain/forecast.ts'
import { advice, step } from '../../model/explain/next-step.ts'
import { keepsMachine, restartedDeadline } from '../../model/keeping/backstop.ts'
import { withoutSavedLabel } from '../../model/keeping/explicit-label.ts'
import { ineffectiveText, keepLikeLabels } from '../../model/keeping/ineffective.ts'
import { findSigns } from '../../model/keeping/rule.ts'
import { remedies, signsWith, signText, idOfSign, type Sign } from '../../model/keeping/signs.ts'
import type { EngineContext } from '../context.ts'
import type { Watched } from '../groups/watched.ts'
import { readKeeping, readPartly, type Keeping } from '../keeping/read.ts'
import { findGroup } from '../groups/subject.ts'
import { node, type Explained } from './types.ts'

const readMs = 10_000

const isSign = ({ kind }: Blocker): boolean => kind === 'sign'

const sentence = (text: string): string => `${text[0]?.toUpperCase()}${text.slice(1)}.`

/** What only a read shows about the backstop: a restart moves one that the cloud enforces, and a machine may obey its keep label itself. */
const withReadBackstop = (outlook: Outlook, { machine, provider }: Watched, keeping: Keeping, signs: readonly Sign[]): Outlook => {
  const { backstop } = outlook
  if (!backstop || machine === null) return outlook
  if (keeping.requested.obeysLabel && signs.some((sign) => sign.code === 'keep-label' && idOfSign(sign) === machine.nativeId))
    return withNotes(
      { ...outlook, backstop: undefined },
      'The machine obeys its keep label itself, so it stays even without a coordinator.',
    )
  const read = keeping.members.find(({ resource }) => resource.immutableId === machine.immutableId)?.backstopAt
  const isWhole = keeping.isPartial !== true && keeping.members.length > 0
  // A read decides about signs, and the records about the other causes, such as a retention.
  const isPostponed = keepsMachine(signs) || (backstop.isPostponed && !(isWhole && outlook.blocks?.some(isSign)))
  return provider.rearm
    ? { ...outlook, backstop: { ...backstop, isPostponed } }
    : { ...outlook, backstop: { ...backstop, at: restartedDeadline(backstop.at, read) } }
}

/** `keep=true` works on a direct box, and is Leasehold's own on a lease with `--keep`. */
const ineffectiveNote = ({ direct }: EngineContext, { lease }: Watched, { members }: Keeping): string[] => {
  const labels = new Set(members.flatMap((member) => keepLikeLabels(withoutSavedLabel(member.labels ?? {}))))
  if (direct || lease?.keep === 1) labels.delete('keep=true')
  return labels.size === 0 ? [] : [redact(`The label ${ineffectiveText([...labels])}.`)]
}

const readGroup = async (context: EngineContext, group: Watched, signal: AbortSignal): Promise<{ keeping?: Keeping; error?: string }> => {
  const subject = { ...group, readsProtection: true } as const
  const inTime = AbortSignal.any([signal, AbortSignal.timeout(readMs)])
  try {
    const read = await readKeeping(context, subject, inTime)
    return 'error' in read ? { ...read, keeping: await readPartly(context, subject, inTime) } : { keeping: read }
  } catch {
    return { error: 'its rate limit is used up' }
  }
}

/** The explanation without the sign that an earlier read found. */
const withoutSign = (explained: Explained, { blocks = [], readAt, ...outlook }: Outlook, now: number): Explained => {
  const lifted = new Set(blocks.filter(isSign).map(({ what }) => what))
  const note = `The cause that kept it at ${iso(readAt ?? now)} has been removed since.`
  return {
    ...explained,
    heldBack: explained.heldBack.filter(({ what }) => !lifted.has(what)),
    outlook: {
      ...withNotes(outlook, note),
      blocks: blocks.filter((one) => !isSign(one)),
      next: outlook.next.filter(({ command }) => command),
    },
  }
}

/** Adds the signs on a box that is in use. @param signs without holds and retention, which are explained from the records */
const withSignsInUse = (explained: Explained, outlook: Outlook, signs: readonly Sign[], fact: string | null, now: number): Explained => {
  const blockOf = (sign: Sign): Blocker => ({
    kind: 'sign',
    what: redact(signText(sign)),
    until: null,
    lift: advice(`To allow deletion, ${remedies[sign.code]}.`),
  })
  const { tree, heldBack } = explained
  return {
    ...explained,
    outlook: { ...outlook, blocks: [...(outlook.blocks ?? []), ...signsWith(signs, 'group').map(blockOf)] },
    heldBack: [...signs.map(blockOf), ...heldBack],
    tree: fact === null ? tree : { ...tree, children: [...tree.children, node('provider', now, fact)] },
  }
}

export interface GroupKey {
  ref: string
  /** Null: the ref's newest attempt that may still have resources. */
  attemptId: string | null
  /** The resource that the user asked about; null for a lease or another record. */
  nativeId: string | null
}

export const withSigns = async (context: EngineContext, explained: Explained, key: GroupKey, signal: AbortSignal): Promise<Explained> => {
  const isInUse = explained.reason === 'tracked.bound' || explained.reason === 'held.retained'
  const group = explained.outlook && (await findGroup(context, key.ref, key.attemptId))
  if (!group || !explained.outlook) return explained
  const hadSign = explained.outlook.blocks?.some(isSign) === true
  const isCompanion = key.nativeId !== null && key.nativeId !== group.machine?.nativeId
  if (!isInUse && !hadSign && !isCompanion && group.attempt.kept_since === null) return explained
  const { keeping, error } = await readGroup(context, group, signal)
  const now = await context.store.now()
  const read = keeping ? findSigns({ ...keeping, block: null, isRetained: false }) : []
  const signs = error === undefined ? read : signsWith(read, 'group')
  const saved = signsWith(signs, 'member').flatMap(({ member }) => member ?? [])
  if (saved.some(({ nativeId }) => nativeId === key.nativeId))
    return {
      ...explained,
      heldBack: signsWith(signs, 'member').map((sign) => ({ what: redact(signText(sign)), until: null })),
      outlook: {
        standing: 'saved',
        next: isInUse ? [] : [step(`discard ${(group.removal && group.lease?.id) ?? key.nativeId} --reason TEXT`, 'delete it')],
      },
    }
  const stays = isCompanion || hadSign ? [] : saved.map(({ kind, nativeId }) => `the saved ${kind} ${nativeId}`)
  const withStays = { ...explained.outlook, stays: [...(explained.outlook.stays ?? []), ...stays] }
  const outlook = keeping ? withReadBackstop(withStays, group, keeping, signs) : withStays
  if (!isInUse) {
    const isWhole = error === undefined && keeping?.isPartial !== true && keeping?.members.length !== 0
    if (!hadSign || !isWhole) return { ...explained, outlook }
    return signs.length === 0 ? withoutSign(explained, outlook, now) : { ...explained, outlook: { ...outlook, readAt: undefined } }
  }
  const notes = keeping && !keepsMachine(findSigns(keeping)) ? ineffectiveNote(context, group, keeping) : []
  notes.push(...(keeping?.members.flatMap(({ unchecked }) => (unchecked ? sentence(unchecked) : [])) ?? []))
  const isUnchecked = signs.length === 0 && error !== undefined && !group.provider.hasFixedLabels
  if (isUnchecked) notes.push('The provider could not be read, so a keep label may be unnoticed.')
  const none = isUnchecked ? `Could not check for keep labels: ${error}` : 'No label, flag or protection keeps the box'
  const kept = `Kept by ${signs.map((sign) => redact(signText(sign))).join('; ')}`
  const fact = signs.length > 0 ? kept : group.provider.hasFixedLabels ? null : none
  const isMissing =
    error === undefined &&
    now > group.attempt.opened_at + group.provider.visibilitySeconds * 1000 &&
    keeping?.members.every(({ resource }) => resource.immutableId !== group.machine?.immutableId)
  const others = outlook.causes?.filter(({ condition }) => condition !== 'machine-missing') ?? []
  const current: Outlook = isMissing ? { ...outlook, causes: [{ condition: 'machine-missing', dueAt: now }, ...others] } : outlook
  return withSignsInUse(explained, withNotes(current, ...notes), signs, fact, now)
}
