/** Which rate budget a call counts against, and the admission of a step that will call. */
import { setTimeout as pause } from 'node:timers/promises'
import { classOf, type Demand } from '../../model/budget.ts'
import type { CallContext, Provider } from '../../providers/contract.ts'
import type { Store } from '../../store/store.ts'
import type { Account, Budgets } from './budgets.ts'
import { WaitsForBudget } from './deferral.ts'

type Counted = Pick<Provider, 'name' | 'countsRequests' | 'accountBurst'>

interface Where {
  scope: string
  location?: string | undefined
}

/** A provider that counts its requests has a budget in each location, unless the service has one bucket for the account. */
export const accountOf = ({ name, countsRequests, accountBurst }: Counted, { scope, location }: Where): Account => ({
  provider: name,
  scope: countsRequests && accountBurst === undefined && location !== undefined ? `${scope}/${location}` : scope,
  burst: accountBurst,
})

/**
 * Reads of a provider that counts its requests need no admission: many of them share one request, which is paced when it is sent.
 * @throws WaitsForBudget
 */
export const admit = async ({ budgets }: { budgets: Budgets }, provider: Counted, where: Where, demand: Demand): Promise<void> => {
  if (!provider.countsRequests || classOf(demand) !== 'read') await budgets.admit(accountOf(provider, where), demand)
}

const longestWaitInPlaceMs = 2_000

/**
 * Admits a delete whose reads were just made. It sleeps through a short wait, because a deferred step must repeat those reads.
 * @throws WaitsForBudget
 */
export const admitDelete = async (context: { budgets: Budgets; store: Store }, provider: Counted, where: Where): Promise<void> => {
  try {
    await admit(context, provider, where, 'delete')
  } catch (error) {
    const waitMs = error instanceof WaitsForBudget ? error.until - (await context.store.now()) : Infinity
    if (waitMs > longestWaitInPlaceMs) throw error
    await pause(Math.max(0, waitMs) + 1)
    await admit(context, provider, where, 'delete')
  }
}

/** The context of a removal's call, whose reads may use the share of removals. */
export const forRemoval = (signal: AbortSignal): CallContext & { isRemoval: true } => ({ signal, isRemoval: true })

export const demandOf = (demand: Demand, context: CallContext): Demand =>
  demand === 'read' && 'isRemoval' in context ? 'removalRead' : demand
