/** Whether a pool's box may be wiped and handed to another holder. */
import { findSigns, foreignAttachments, type KeepingFacts } from './rule.ts'
import { signText } from './signs.ts'

const attachmentRemedy =
  "Attach it only after the box is leased, or set it to be deleted with the machine and give it the backend's scratchLabel"

/**
 * A box that someone has changed at the provider leaves the pool. Its removal then keeps what must stay. Holds are not considered here:
 * they only set the box aside.
 * @returns the change; null if there is none
 */
export const whyNotReusable = (facts: KeepingFacts): string | null => {
  const [sign] = [...findSigns({ ...facts, block: null }), ...facts.members.flatMap((member) => foreignAttachments(facts, member))]
  if (sign?.code === 'foreign-cascade' || sign?.code === 'foreign-attachment') return `${signText(sign)}. ${attachmentRemedy}`
  if (sign !== undefined) return signText(sign)
  return facts.members.some(({ power }) => power === 'stopped') ? 'it was stopped' : null
}
