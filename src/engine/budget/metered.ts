/** Wraps a provider so that every call is measured and counted against its account's budget, and a throttled read waits instead of failing. */
import { setTimeout as pause } from 'node:timers/promises'
import { classOf, type Demand, type OperationClass } from '../../model/budget.ts'
import type { CallContext, Config, ListingItem, Provider, Rated, ResourceIdentity, Wipe } from '../../providers/contract.ts'
import { measured, type Meter } from '../meter.ts'
import { accountOf, demandOf } from './admit.ts'
import type { Account, Budgets } from './budgets.ts'
import { WaitsForBudget } from './deferral.ts'

/** A call in progress is slowed down by at most this much for each request, rather than restarted. */
const longestPaceMs = 5_000

/** The label of an answer in the metrics. */
const outcomeOf = (answer: unknown): string => {
  const { kind, rate } = (answer ?? {}) as { kind?: string } & Rated
  return rate?.throttled === true ? 'throttled' : (kind ?? 'done')
}

const pageOutcome = ({ done, value }: IteratorResult<ListingItem>): string =>
  done === true ? 'done' : value.type === 'coverage' ? value.coverage.state.kind : value.type

/** Where a call goes. The scope is unknown until the account behind a configuration has been read, and such calls are not counted. */
interface Target {
  scope: string | undefined
  location?: string | undefined
}

type Optional =
  | 'inspect'
  | 'list'
  | 'mayList'
  | 'poll'
  | 'rearm'
  | 'grant'
  | 'relabel'
  | 'addLabels'
  | 'readProtection'
  | 'readDisk'
  | 'refreshAccess'

export const metered = (provider: Provider, budgets: Budgets, meter: Meter): Provider => {
  const scopes = new Map<string, string>()
  const targetOf = (config: Config, location?: string): Target => ({ scope: scopes.get(JSON.stringify(config)), location })
  const account = ({ scope, location }: Target): Account | null => (scope === undefined ? null : accountOf(provider, { scope, location }))

  const recordRate = async (target: Target, operation: OperationClass, answer: unknown): Promise<number | null> => {
    const [known, { rate }] = [account(target), (answer ?? {}) as Rated]
    return known === null || rate === undefined ? null : budgets.heard(known, operation, rate)
  }
  const pace = async (target: Target, demand: Demand, signal: AbortSignal | undefined): Promise<void> => {
    const known = account(target)
    const ahead = known === null ? 0 : await budgets.pace(known, demand, classOf(demand) !== 'read')
    if (ahead > 0) await pause(Math.min(longestPaceMs, ahead), undefined, { signal })
  }
  /** The pause ignores the caller's signal, because other callers may share the request. */
  const charging = <C extends CallContext>({ scope }: Target, context: C): C => {
    if (!provider.countsRequests) return context
    const known = account({ scope })
    return {
      ...context,
      charge: (operation, location) => pace({ scope, location }, demandOf(operation, context), undefined),
      remaining: async (requests) => (known === null ? undefined : budgets.remaining(known, requests)),
    }
  }

  /** @throws WaitsForBudget */
  const call = async <C extends CallContext, T>(
    target: Target,
    operation: OperationClass,
    name: string,
    context: C,
    work: (context: C) => Promise<T>,
  ): Promise<{ answer: T; until: number | null }> => {
    const known = provider.countsRequests ? null : account(target)
    if (known !== null) budgets.charge(known, demandOf(operation, context))
    const record = (outcome: string, seconds: number): void => meter.called(provider.name, name, outcome, seconds)
    const answer = await measured(record, outcomeOf, () => work(charging(target, context)))
    return { answer, until: await recordRate(target, operation, answer) }
  }
  /** Returns the answer, even a throttled one. */
  const change = async <C extends CallContext, T>(...given: Parameters<typeof call<C, T>>): Promise<T> => (await call(...given)).answer
  /** A throttled read proves nothing, so its step waits for the budget. */
  const read = async <T extends Rated>(
    target: Target,
    name: string,
    context: CallContext,
    work: (context: CallContext) => Promise<T>,
  ): Promise<T> => {
    const { answer, until } = await call(target, 'read', name, context, work)
    if (answer.rate?.throttled === true && until !== null) throw new WaitsForBudget(until)
    return answer
  }

  async function* paced(
    list: NonNullable<Provider['list']>,
    ...[locations, config, context]: Parameters<typeof list>
  ): AsyncGenerator<ListingItem> {
    const target = targetOf(config)
    const known = provider.countsRequests ? null : account(target)
    if (known !== null) budgets.charge(known, 'read')
    const pages = list(locations, config, charging(target, context))[Symbol.asyncIterator]()
    const next = () =>
      measured<IteratorResult<ListingItem>>(
        (outcome, seconds) => meter.called(provider.name, 'list', outcome, seconds),
        pageOutcome,
        () => pages.next(),
      )
    try {
      for (let one = await next(); one.done !== true; one = await next()) {
        const item = one.value
        yield item
        if (item.type === 'coverage') await recordRate({ ...target, location: item.coverage.location }, 'read', item.coverage)
        if (item.type === 'page' && known !== null) await pace(target, 'read', context.signal)
      }
    } finally {
      await pages.return?.(undefined)
    }
  }

  const counted: Partial<Provider> = {
    /** Every step begins by checking the account, so this call needs no admission. */
    async scope(config, context) {
      const answer = await provider.scope(config, charging(targetOf(config), context))
      const until = await recordRate(targetOf(config), 'read', answer)
      if (answer.rate?.throttled === true && until !== null) throw new WaitsForBudget(until)
      if (answer.kind === 'known') scopes.set(JSON.stringify(config), answer.scope)
      return answer
    },
    create: (request, context) =>
      change(targetOf(request.config, request.location), 'create', 'create', context, (inner) => provider.create(request, inner)),
    find: (ref, config, context, attempt) =>
      read(targetOf(config, attempt?.location), 'find', context, (inner) => provider.find(ref, config, inner, attempt)),
    read: (resource, config, context) => read(resource, 'read', context, (inner) => provider.read(resource, config, inner)),
    remove: (resource, config, context, precondition) =>
      change(resource, 'delete', 'remove', context, (inner) => provider.remove(resource, config, inner, precondition)),
    doctor: (config, context) => change(targetOf(config), 'read', 'doctor', context, (inner) => provider.doctor(config, inner)),
  }
  /** Wraps a method that takes a resource, one more argument, the configuration and the context. */
  const updating =
    (name: string) =>
    <A, C extends CallContext, T>(own: (resource: ResourceIdentity, argument: A, config: Config, context: C) => Promise<T>): typeof own =>
    (resource, argument, config, context) =>
      change(resource, 'read', name, context, (inner) => own(resource, argument, config, inner))
  /** These are wrapped on each access, and only if the provider has them. */
  const optional: { [Name in Optional]: (own: NonNullable<Provider[Name]>) => NonNullable<Provider[Name]> } = {
    inspect: (own) => (group, config, context) =>
      read(targetOf(config, group.location), 'inspect', context, (inner) => own(group, config, inner)),
    list:
      (own) =>
      (...given) =>
        paced(own, ...given),
    mayList: (own) => (location, kind, config, context) =>
      change(targetOf(config, location), 'read', 'mayList', context, (inner) => own(location, kind, config, inner)),
    poll: updating('poll'),
    readDisk: updating('readDisk'),
    rearm: updating('rearm'),
    grant: updating('grant'),
    relabel: updating('relabel'),
    addLabels: updating('addLabels'),
    readProtection: (own) => (resource, config, context) =>
      change(resource, 'read', 'readProtection', context, (inner) => own(resource, config, inner)),
    refreshAccess: (own) => (resource, config, context, current) =>
      change(resource, 'read', 'refreshAccess', context, (inner) => own(resource, config, inner, current)),
  }

  const wiping = (wipe: Wipe): Wipe => ({
    clear: (resource, config, context) => change(resource, 'read', 'wipe', context, (inner) => wipe.clear(resource, config, inner)),
    leftovers: (resource, config, context) =>
      change(resource, 'read', 'leftovers', context, (inner) => wipe.leftovers(resource, config, inner)),
  })

  return new Proxy(provider, {
    get(target, key) {
      const own = Reflect.get(target, key, target) as unknown
      if (Object.hasOwn(counted, key)) return counted[key as keyof Provider]
      if (key === 'wipe' && target.wipe) return wiping(target.wipe)
      if (typeof own !== 'function') return own
      const bound = own.bind(target) as never
      return Object.hasOwn(optional, key) ? optional[key as Optional](bound) : bound
    },
  })
}
