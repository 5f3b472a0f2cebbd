/** What every cloud's `index.ts` needs: one client for each backend, and outcomes instead of exceptions. */
import { errorText } from '../../lib/redact.ts'
import { ConfigError, type Provider, type Rated, type Timing } from '../contract.ts'
import { isFailure, rated, removalFailure, unauthenticated } from './errors.ts'

export interface Backends<Settings, Client> {
  /** The defaults, and how to get a backend's own timing. */
  timing: Required<Timing> & Pick<Provider, 'timingOf'>
  /** @throws ConfigError */
  configOf: (given: unknown) => Settings
  clientOf: (given: unknown) => Client
}

/** Parses each configuration once. @param connect must load no SDK and contact nothing */
export const cloudBackends = <Settings extends Required<Timing>, Client>(
  defaults: Required<Timing>,
  parse: (given: unknown) => Settings,
  connect: (config: Settings) => Client,
): Backends<Settings, Client> => {
  const backends = new Map<string, { config: Settings; client: Client }>()
  const backendOf = (given: unknown): { config: Settings; client: Client } => {
    const key = JSON.stringify(given ?? {})
    let backend = backends.get(key)
    if (!backend) {
      const config = parse(given)
      backend = { config, client: connect(config) }
      backends.set(key, backend)
    }
    return backend
  }
  const configOf = (given: unknown): Settings => backendOf(given).config
  return { timing: { ...defaults, timingOf: configOf }, configOf, clientOf: (given) => backendOf(given).client }
}

const denied = (error: unknown): { denied?: string } => (isFailure(error, 'denied') ? { denied: error.action } : {})
const unknown = (error: unknown): Rated & { kind: 'unknown'; error: string } => ({
  kind: 'unknown',
  error: errorText(error),
  ...rated(error),
})
const incomplete = (error: unknown): Rated & { kind: 'incomplete'; why: string } => ({
  kind: 'incomplete',
  why: errorText(error),
  ...rated(error),
})
const onlyThrottled = (error: unknown): Rated => {
  const outcome = rated(error)
  if (!outcome.rate) throw error
  return outcome
}

type OutcomeOf<Method> = Method extends (...given: never[]) => Promise<infer Outcome> ? Outcome : never

const failures: { [Name in keyof Provider]?: (error: unknown) => OutcomeOf<Provider[Name]> } = {
  completeConfig: (error) => {
    throw new ConfigError(errorText(error))
  },
  scope: (error) => ({ ...unknown(error), ...unauthenticated(error) }),
  read: (error) => ({ ...unknown(error), ...denied(error), ...unauthenticated(error) }),
  poll: unknown,
  relabel: unknown,
  find: incomplete,
  inspect: (error) => ({ ...incomplete(error), ...denied(error) }),
  remove: removalFailure,
  refreshAccess: (error) => ({ warning: errorText(error), ...rated(error) }),
  grant: onlyThrottled,
  addLabels: onlyThrottled,
  rearm: onlyThrottled,
}

/** Lets the methods named in `failures` throw: each error becomes the outcome that claims nothing, with its rate report. */
export const cloudProvider = (timing: Required<Timing>, provider: Omit<Provider, keyof Timing>): Provider => {
  const methods = provider as unknown as Record<string, ((...given: unknown[]) => Promise<unknown>) | undefined>
  const guarded = Object.entries(failures).flatMap(([name, failure]) => {
    const method = methods[name]
    return method ? [[name, (...given: unknown[]) => (async () => method(...given))().catch<unknown>(failure)]] : []
  })
  return Object.assign(timing, provider, Object.fromEntries(guarded) as object)
}
