/** The lines of `status` about running machines and monthly caps. */
import { counted } from '../../lib/counted.ts'
import { capThreshold, machineKinds, moneyText } from '../../model/cost.ts'
import type { CapView, CostTotal, RunningTotal } from '../../model/wire/index.ts'
import { printable } from './text.ts'

const mostOwners = 5

const hourly = ({ perHour }: CostTotal): string => perHour.map((one) => `${moneyText(one)}/h`).join(' + ')
const part = (name: string, total: CostTotal): string => `${name} ${total.count}${total.perHour.length > 0 ? ` (${hourly(total)})` : ''}`

export const runningFields = (running: RunningTotal): [string, string][] => {
  const { count, unknown, byKind, byOwner } = running
  const total = [counted(count, 'machine'), hourly(running), unknown > 0 && `${unknown} without a price`]
  const owners = byOwner
    .slice(0, mostOwners)
    .map((one) => part(`${one.owner ?? 'no owner'}${one.project === 'default' ? '' : ` in ${one.project}`}`, one))
  return [
    ['running', total.filter(Boolean).join(', ')],
    ['by kind', byKind.map((one) => part(machineKinds[one.kind], one)).join(', ')],
    ['by owner', printable([...owners, ...(byOwner.length > mostOwners ? ['more with --json'] : [])].join(', '))],
  ]
}

export const capText = (cap: CapView): string => {
  const { project, spent, currency } = cap
  const state = { 0: '', 80: '; over 80% used', 100: '; reached, so new leases are refused' }[capThreshold(cap)]
  return `${project}: ${moneyText({ amount: spent, currency })} of ${moneyText(cap)}${state}`
}
