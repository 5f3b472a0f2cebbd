/** Adds the keep rule's answer to the explanation of a box that is in use. No removal has read it yet, so this reads it. */
import { redact } from '../../lib/redact.ts'
import { withBackstop, type Outlook } from '../../model/explain/outlook.ts'
import { findSigns } from '../../model/keeping/rule.ts'
import { remedies, signsWith, signText, type Sign } from '../../model/keeping/signs.ts'
import type { EngineContext } from '../context.ts'
import { backstopAt } from '../keeping/deadline.ts'
import { readKeeping } from '../keeping/read.ts'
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

export const withSigns = async (context: EngineContext, explained: Explained, ref: string, signal: AbortSignal): Promise<Explained> => {
  const isInUse = explained.reason === 'tracked.bound' || explained.reason === 'held.retained'
  const group = isInUse ? await findGroup(context, ref, null) : undefined
  if (!group || group.provider.hasFixedLabels || !explained.outlook) return explained
  const inTime = AbortSignal.any([signal, AbortSignal.timeout(readMs)])
  const keeping = await readKeeping(context, { ...group, readsProtection: true }, inTime).catch(() => ({
    error: 'its rate limit is used up',
  }))
  const now = await context.store.now()
  const withFact = (fact: string): Explained['tree'] => ({
    ...explained.tree,
    children: [...explained.tree.children, node('provider', now, fact)],
  })
  if ('error' in keeping) {
    const outlook = {
      ...explained.outlook,
      result: `${explained.outlook.result} The provider could not be read, so a keep label may be unnoticed.`,
    }
    return { ...explained, outlook, tree: withFact(`Could not check for keep labels: ${keeping.error}`) }
  }
  // Holds and retention are explained from the records.
  const signs = findSigns({ ...keeping, block: null, isRetained: false })
  if (signs.length === 0) return { ...explained, tree: withFact('No label, flag or protection keeps the box') }
  const texts = signs.map((sign) => redact(signText(sign)))
  const kept = outlookWith(explained.outlook, signs)
  const fixedAt = group.provider.rearm === undefined && kept.at === undefined ? backstopAt(group.provider, group) : null
  return {
    ...explained,
    outlook: fixedAt === null ? kept : withBackstop(kept, fixedAt, now),
    heldBack: [...texts.map((what) => ({ what, until: null })), ...explained.heldBack],
    tree: withFact(`Kept by ${texts.join('; ')}`),
  }
}
