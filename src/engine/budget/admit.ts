/** Which rate budget a call counts against, and the admission of a step that will call. */
import type { OperationClass } from '../../model/budget.ts'
import type { Provider } from '../../providers/contract.ts'
import type { Account, Budgets } from './budgets.ts'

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
export const admit = async (
  { budgets }: { budgets: Budgets },
  provider: Counted,
  where: Where,
  operation: OperationClass,
): Promise<void> => {
  if (!provider.countsRequests || operation !== 'read') await budgets.admit(accountOf(provider, where), operation)
}
