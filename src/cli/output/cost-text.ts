/** The lines of `status` about running machines and monthly caps. */
import { counted } from '../../lib/counted.ts'
import { amountText, capThreshold, machineKinds } from '../../model/cost.ts'
import type { CapView, CostTotal, Price, RunningTotal } from '../../model/wire/index.ts'
import { printable } from './text.ts'

const mostOwners = 5

const hourly = ({ perHour }: CostTotal): string => perHour.map((one) => `${amountText(one, 'hourly')}/h`).join(' + ')
const part = (name: string, total: CostTotal): string => `${name} ${total.count}${total.perHour.length > 0 ? ` (${hourly(total)})` : ''}`

export const runningText = (total: CostTotal): string =>
  [counted(total.count, 'machine'), hourly(total), total.unknown > 0 && `${total.unknown} without a price`].filter(Boolean).join(', ')

export const hourlyCell = (price: Price | null): string | null => price && amountText({ ...price, amount: price.perHour }, 'hourly')

export const runningFields = (running: RunningTotal): [string, string][] => {
  const { byKind, byOwner } = running
  const owners = byOwner
    .slice(0, mostOwners)
    .map((one) => part(`${one.ownerName ?? one.owner ?? 'no owner'}${one.project === 'default' ? '' : ` in ${one.project}`}`, one))
  return [
    ['running', running.count === 0 ? '0 machines that Leasehold created' : runningText(running)],
    ['by kind', byKind.map((one) => part(machineKinds[one.kind], one)).join(', ')],
    ['by owner', printable([...owners, ...(byOwner.length > mostOwners ? ['more with --json'] : [])].join(', '))],
  ]
}

export const capText = (cap: CapView): string => {
  const { project, spent, currency } = cap
  const state = { 0: '', 80: '; over 80% used', 100: '; reached, so new leases are refused' }[capThreshold(cap)]
  return `${project}: ${amountText({ amount: spent, currency }, 'total')} of ${amountText(cap, 'total')}${state}`
}
