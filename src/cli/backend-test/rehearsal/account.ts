/** Reads the provider without a coordinator, so that a rehearsal's evidence does not come from the process that it tests. */
import { scopeOf } from '../../../engine/backends/account.ts'
import { listAll } from '../../../engine/backends/list-all.ts'
import { missingProvider } from '../../../engine/context.ts'
import { withDeadline } from '../../../lib/deadline.ts'
import { errorText, redact } from '../../../lib/redact.ts'
import { machineStateOf, timingOf, type MachineState, type RehearsalTiming } from '../../../model/backend-test/rehearsal.ts'
import type { Config, Provider, ResourceIdentity } from '../../../providers/contract.ts'
import { isCloud, loadProviders, type ProviderOptions } from '../../../providers/registry.ts'
import { listBackends } from '../../../store/backends.ts'
import { CliError, usageError } from '../../support/errors.ts'
import type { LocalBackend } from './backend.ts'
import type { Rehearsal } from './folder.ts'

export interface Account {
  provider: Provider
  config: Config
  timing: RehearsalTiming
  /** @throws CliError unless the credentials reach the recorded account */
  requireScope(): Promise<void>
  stateOf(resource: ResourceIdentity): Promise<MachineState>
  /** Lists the resources of this installation. */
  list(): ReturnType<typeof listAll>
}

const listingMs = 300_000

export const openAccount = async (
  backend: Pick<LocalBackend, 'provider' | 'config' | 'scope'>,
  options: ProviderOptions,
): Promise<Account> => {
  const [provider] = await loadProviders(options, ({ name }) => name === backend.provider)
  if (!provider) throw usageError(missingProvider(backend.provider))
  const config = provider.parseConfig(backend.config)
  return {
    provider,
    config,
    timing: timingOf(provider, isCloud(provider.name) ? 'cloud' : 'local'),
    async requireScope() {
      if (backend.scope === null) return
      const answer = await scopeOf(provider, config, { isFresh: true })
      if (answer.kind === 'known' && answer.scope === backend.scope) return
      const cause = answer.kind === 'known' ? `they reach ${answer.scope}` : redact(answer.error)
      throw new CliError(`cannot read ${backend.scope} with your credentials: ${cause}. Restore access to it in this shell`)
    },
    async stateOf(resource) {
      const read = await withDeadline('the read', provider.callDeadlineSeconds * 1000, new AbortController().signal, (signal) =>
        provider.read(resource, config, { signal, skipsDependents: true }),
      ).catch((error: unknown) => ({ kind: 'unknown', error: errorText(error) }) as const)
      const { kind, text } = machineStateOf(read)
      return { kind, text: redact(text) }
    },
    list: () => listAll({ backend: provider.name, provider, config }, listingMs, ({ tags }) => tags.installation === options.installation),
  }
}

/** The account of the one backend in a rehearsal's database. */
export const accountOf = async ({ store, folder, dataFolder, installation }: Rehearsal): Promise<Account> => {
  const [row] = await store.read((session) => listBackends(session, null))
  if (!row) throw new Error(`the database in ${folder} has no backend`)
  return openAccount({ ...row, config: JSON.parse(row.config) as Config }, { dataFolder, boxesFolder: folder, installation })
}
