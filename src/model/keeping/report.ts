/** When a kept resource is reported, and what the report says. */
import { retainSeconds } from '../lease/clocks.ts'
import { moneyText, storedPrice, type PriceColumns } from '../cost.ts'
import { isDiscardable, remedies, type Sign, type SignCode } from './signs.ts'

export const reminderMs = retainSeconds * 1000

/**
 * Whoever adds a hold or freeze gives a name and a reason, so it is reported only once it may be forgotten. A retention has a finding of
 * its own.
 * @param signs those that a read showed; none if a hold or freeze blocks the removal
 */
export const keptFinding = (
  signs: readonly Sign[],
  facts: { keptForMs: number; allowsRetain: boolean },
): 'kept' | 'kept-overdue' | null => {
  if (signs.some(({ code }) => code === 'retained')) return null
  if (facts.keptForMs >= reminderMs) return 'kept-overdue'
  if (signs.length === 0) return null
  return facts.allowsRetain ? 'kept' : 'kept-overdue'
}

/** Only machines have prices. */
export const costText = (attempt: PriceColumns, hasMachine: boolean): string => {
  if (!hasMachine) return 'The provider may bill for the disks and addresses that remain.'
  const price = storedPrice(attempt)
  if (price === null) return 'Its machine has no known price.'
  return `Its machine costs ${moneyText({ amount: Math.round(price.perHour * 2400) / 100, currency: price.currency })} a day while it runs.`
}

export const hostCostText = 'The host is billed until it is released.'

/** @param id names the group in commands, which does not cover the foreign resources */
export const remedyText = (signs: readonly SignCode[], id: string, foreignIds: readonly string[] = []): string => {
  const steps = signs.length === 0 ? [remedies.blocked] : [...new Set(signs.map((code) => remedies[code]))]
  const canDiscard = signs.length > 0 && signs.every(isDiscardable) && (foreignIds.length > 0 || !signs.includes('foreign-cascade'))
  const ids = signs.every((code) => code === 'foreign-cascade') ? foreignIds : [...foreignIds, id]
  const commands = ids.map((one) => `"leasehold discard ${one} --reason TEXT"`).join(' and ')
  return `To delete it, ${steps.join(' and ')}${canDiscard ? `, or run ${commands}` : ''}.`
}
