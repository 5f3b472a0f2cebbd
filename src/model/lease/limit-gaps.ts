/** Finds the project limits that cannot take effect, or that a token can avoid. */
import { counted } from '../../lib/counted.ts'
import type { PriceTable } from '../cost.ts'

/** A setting that has no effect, or less than it seems to. */
export interface Gap {
  message: string
  remedy: string
}

export const warningOf = ({ message, remedy }: Gap): string => `${message}; ${remedy}`

export interface BackendPricing extends PriceTable {
  name: string
  provider: string
  hasListPrices: boolean
}

export interface ProjectLimits {
  name: string
  capCurrency: string | null
  maxTtlSeconds: number | null
  allowRetain: boolean
  hasDefault: boolean
  backends: readonly BackendPricing[]
}

/** What a project's machines cost this month. */
export interface MonthUsage {
  currencies: readonly string[]
  unpricedHours: number
}

/** Any other price list is in the account's currency. */
const listCurrencies: Readonly<Record<string, string>> = { aws: 'USD', azure: 'USD', gcp: 'USD' }

/** Null if the project's cap counts every machine of the backend. @param seen the currencies of this month's usage */
export const pricingGap = (project: ProjectLimits, backend: BackendPricing, seen: readonly string[] = []): Gap | null => {
  const cap = project.capCurrency
  if (cap === null) return null
  const { name, hasListPrices, prices, currency } = backend
  const subject = `the monthly cap of project "${project.name}"`
  const update = `leasehold backend update ${name} --project ${project.name} --set currency=`
  const priced = (hasListPrices ? listCurrencies[backend.provider] : undefined) ?? currency
  if (!hasListPrices && prices?.['default'] === undefined)
    return {
      message: `${subject} does not count backend "${name}", ${prices ? 'except for the types in its price table' : 'which has no prices'}`,
      remedy: `set a default price: ${update}${cap} --set 'prices=${JSON.stringify({ ...prices, default: 0.1 })}'`,
    }
  if (priced === undefined && seen.length === 0)
    return {
      message: `${subject} counts backend "${name}" only if its account is billed in ${cap}`,
      remedy: `check that, and confirm it: ${update}${cap}`,
    }
  if (priced === undefined || priced === cap) return null
  return {
    message: `${subject} is in ${cap}, so it does not count backend "${name}", which is priced in ${priced}`,
    remedy: `set the cap in ${priced}, or move the backend to a project of its own`,
  }
}

/** A machine is unpriced for its first seconds, and so is a failed create. */
const leastUnpricedHours = 0.1

/** What the backends' settings do not show, such as failed price lookups. */
const usageGap = ({ name, capCurrency }: ProjectLimits, { currencies, unpricedHours }: MonthUsage): Gap | null => {
  if (capCurrency === null) return null
  const others = currencies.filter((one) => one !== capCurrency).join(' and ')
  const subject = `the monthly cap of project "${name}"`
  if (others !== '')
    return {
      message: `${subject} is in ${capCurrency}, so it does not count this month's cost in ${others}`,
      remedy: `see "leasehold usage --project ${name}", and set the cap in the currency of its backends`,
    }
  if (currencies.length > 0 || unpricedHours < leastUnpricedHours) return null
  return {
    message: `${subject} has counted nothing, because none of this month's machines has a price`,
    remedy: 'look for failed price lookups in the log of the coordinator, or give the backend a price table',
  }
}

export const projectGaps = (project: ProjectLimits, usage: MonthUsage): Gap[] => {
  // An installation may use named projects only.
  if (project.backends.length === 0 && (project.name !== 'default' || project.capCurrency !== null))
    return [
      {
        message: `project "${project.name}" has no backend, so its leases fail`,
        remedy: `add one: leasehold backend add NAME --project ${project.name} --provider PROVIDER`,
      },
    ]
  const ofBackends = project.backends.flatMap((backend) => pricingGap(project, backend, usage.currencies) ?? [])
  return ofBackends.length > 0 ? ofBackends : [usageGap(project, usage) ?? []].flat()
}

export const defaultGaps = ({ name, backends, hasDefault }: ProjectLimits): Gap[] => {
  if (hasDefault || backends.length === 0) return []
  const message = `project "${name}" has no default backend, so a lease without --backend fails`
  return [{ message, remedy: `choose one: leasehold backend update ${backends[0]?.name} --project ${name} --default` }]
}

const limits: Record<string, (project: ProjectLimits) => boolean> = {
  'monthly cap': ({ capCurrency }) => capCurrency !== null,
  'maximum TTL': ({ maxTtlSeconds }) => maxTtlSeconds !== null,
  'ban on retaining boxes': ({ allowRetain }) => !allowRetain,
}

/** An admin can change the limits anyway, and a reader creates no leases. */
export const isBoundByLimits = (role: string): boolean => role !== 'admin' && role !== 'reader'

const quoted = (names: readonly string[]): string =>
  `${names
    .slice(0, 5)
    .map((name) => `"${name}"`)
    .join(', ')}${names.length > 5 ? ` and ${counted(names.length - 5, 'other')}` : ''}`

/** @param tokens the names of the tokens for all projects that limits are meant to bind */
export const scopeGap = (projects: readonly ProjectLimits[], tokens: readonly string[]): Gap | null => {
  for (const [limit, hasIt] of tokens.length === 0 ? [] : Object.entries(limits)) {
    const limited = projects.filter(hasIt).map(({ name }) => name)
    const open = projects.filter((one) => !hasIt(one) && one.backends.length > 0).map(({ name }) => name)
    if (limited.length === 0 || open.length === 0) continue
    const who = tokens.length === 1 ? `token ${quoted(tokens)} covers` : `tokens ${quoted(tokens)} cover`
    return {
      message: `${who} all projects, and can avoid the ${limit} of ${quoted(limited)} by leasing in ${quoted(open)}`,
      remedy: 'create tokens for one project instead, or give every project that limit',
    }
  }
  return null
}
