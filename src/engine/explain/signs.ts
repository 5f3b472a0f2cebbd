/** Adds the keep rule's answer to the explanation of a box that is in use or kept, from a fresh read. */
import { redact } from '../../lib/redact.ts'
import { withBackstop, stamp, type Outlook } from '../../model/explain/outlook.ts'
import { keepsMachine, restartedDeadline, stopsText } from '../../model/keeping/backstop.ts'
import { withoutSavedLabel } from '../../model/keeping/explicit-label.ts'
import { ineffectiveText, keepLikeLabels } from '../../model/keeping/ineffective.ts'
import { findSigns } from '../../model/keeping/rule.ts'
import { remedies, signsWith, signText, idOfSign, type Sign } from '../../model/keeping/signs.ts'
import type { EngineContext } from '../context.ts'
import type { Watched } from '../groups/watched.ts'
import { backstopAt, fixedStopAt } from '../keeping/deadline.ts'
import { readKeeping, readPartly, type Keeping } from '../keeping/read.ts'
import { findGroup } from '../groups/subject.ts'
import { node, type Explained } from './types.ts'

const readMs = 10_000

const outlookWith = (before: Outlook, signs: readonly Sign[]): Outlook => {
  const ofGroup = signsWith(signs, 'group')
  const next = [...new Set(ofGroup.map(({ code }) => `To allow deletion, ${remedies[code]}.`))]
  if (ofGroup.length > 0) return { result: 'Will not be deleted, even when its lease ends, until the cause below is removed.', next }
  const saved = signs.flatMap(({ member }) => (member ? [`${member.kind} ${member.nativeId}`] : []))
  return { ...before, result: `${before.result} The saved ${saved.join(' and ')} will stay.` }
}

const sentence = (text: string): string => `${text[0]?.toUpperCase()}${text.slice(1)}.`

/** What the backstop does to a kept machine. `withBackstop` reports one that destroys it and cannot be postponed. */
const backstopNote = (group: Watched, keeping: Keeping | undefined): string[] => {
  const { provider, attempt, machine } = group
  const signs = keeping ? findSigns(keeping) : []
  if (machine === null || !(keeping ? keepsMachine(signs) : attempt.kept_since !== null)) return []
  const stopsAt = fixedStopAt(provider, group)
  const readAt = keeping?.members.find(({ resource }) => resource.immutableId === machine.immutableId)?.backstopAt
  if (stopsAt !== null) return [sentence(stopsText(machine.nativeId, stamp(restartedDeadline(stopsAt, readAt))))]
  const at = backstopAt(provider, group)
  if (at === null || provider.rearm === undefined || attempt.backstop === 'fixed') return []
  if (keeping?.requested.obeysLabel && signs.some((sign) => sign.code === 'keep-label' && idOfSign(sign) === machine.nativeId))
    return ['The machine obeys its keep label itself, so it stays even without a coordinator.']
  return [`Its backstop is set for ${stamp(at)}, and destroys the machine unless a running coordinator postpones it first.`]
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

const withNotes = (outlook: Outlook, notes: readonly string[]): Outlook => ({ ...outlook, result: [outlook.result, ...notes].join(' ') })

export const withSigns = async (context: EngineContext, explained: Explained, ref: string, signal: AbortSignal): Promise<Explained> => {
  const isInUse = explained.reason === 'tracked.bound' || explained.reason === 'held.retained'
  const group = explained.outlook && (await findGroup(context, ref, null))
  if (!group || !explained.outlook || (!isInUse && group.attempt.kept_since === null)) return explained
  const { keeping, error } = await readGroup(context, group, signal)
  const notes = context.direct ? [] : backstopNote(group, keeping)
  if (!isInUse) return { ...explained, outlook: withNotes(explained.outlook, notes) }
  const now = await context.store.now()
  const withFact = (fact: string): Explained['tree'] => ({
    ...explained.tree,
    children: [...explained.tree.children, node('provider', now, fact)],
  })
  // Holds and retention are explained from the records.
  const read = keeping ? findSigns({ ...keeping, block: null, isRetained: false }) : []
  const signs = error === undefined ? read : signsWith(read, 'group')
  if (keeping && !keepsMachine(findSigns(keeping))) notes.push(...ineffectiveNote(context, group, keeping))
  notes.push(...(keeping?.members.flatMap(({ unchecked }) => (unchecked ? sentence(unchecked) : [])) ?? []))
  if (signs.length === 0 && group.provider.hasFixedLabels) return { ...explained, outlook: withNotes(explained.outlook, notes) }
  if (signs.length === 0) {
    if (error !== undefined) notes.push('The provider could not be read, so a keep label may be unnoticed.')
    const fact = error === undefined ? 'No label, flag or protection keeps the box' : `Could not check for keep labels: ${error}`
    return { ...explained, outlook: withNotes(explained.outlook, notes), tree: withFact(fact) }
  }
  const texts = signs.map((sign) => redact(signText(sign)))
  const kept = outlookWith(explained.outlook, signs)
  const fixedAt = group.provider.rearm === undefined && kept.at === undefined ? backstopAt(group.provider, group) : null
  return {
    ...explained,
    outlook: withNotes(fixedAt === null ? kept : withBackstop(kept, fixedAt, now), notes),
    heldBack: [...texts.map((what) => ({ what, until: null })), ...explained.heldBack],
    tree: withFact(`Kept by ${texts.join('; ')}`),
  }
}
