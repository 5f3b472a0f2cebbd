/** Reads the provider without a coordinator, so that a rehearsal's evidence does not come from the process that it tests. */
import { scopeOf } from '../../../engine/backends/account.ts'
import { listAll, type Listing } from '../../../engine/backends/list-all.ts'
import { missingProvider } from '../../../engine/context.ts'
import { redact } from '../../../lib/redact.ts'
import { machineStateOf, timingOf, type MachineState, type RehearsalTiming } from '../../../model/backend-test/rehearsal.ts'
import type { Config, Provider, ResourceIdentity, ScopeOutcome } from '../../../providers/contract.ts'
import { isCloud, loadProviders, type ProviderOptions } from '../../../providers/registry.ts'
import { listBackends } from '../../../store/backends.ts'
import { usageError } from '../../support/errors.ts'
import { poll, TestFailure, type Patience } from '../wait.ts'
import { withTiming } from '../../../engine/backends/timing.ts'
import { callProvider, unknownOutcome } from '../../../engine/backends/call.ts'
import type { LocalBackend } from './backend.ts'
import type { Rehearsal } from './folder.ts'
import { notVisibleYetText, unprovedUntil } from '../../../model/provision/absence.ts'

export interface Account {
  provider: Provider
  config: Config
  timing: RehearsalTiming
  place: 'cloud' | 'local'
  /** With `patience`, retries a failed read. @throws TestFailure unless the credentials reach the recorded account */
  requireScope(patience?: Patience): Promise<void>
  /** @param windowEnd until when a not-found proves nothing, in ms */
  stateOf(resource: ResourceIdentity, windowEnd?: number | null): Promise<MachineState>
  /** Lists the resources of this installation. @param required the locations in which the listing must be complete; default: all */
  list(required?: readonly string[]): Promise<Listing>
}

const listingMs = 300_000

export const openAccount = async (
  backend: Pick<LocalBackend, 'provider' | 'config' | 'scope'>,
  options: ProviderOptions,
): Promise<Account> => {
  const [loaded] = await loadProviders(options, ({ name }) => name === backend.provider)
  if (!loaded) throw usageError(missingProvider(backend.provider))
  const config = loaded.parseConfig(backend.config)
  const provider = withTiming(loaded, config)
  const place = isCloud(provider.name) ? 'cloud' : 'local'
  return {
    provider,
    config,
    place,
    timing: timingOf(provider, place),
    async requireScope(patience) {
      if (backend.scope === null) return
      const read = (): Promise<ScopeOutcome> => scopeOf(provider, config, { isFresh: true })
      const isFinal = (one: ScopeOutcome): boolean => one.kind === 'known' || one.isUnauthenticated === true
      const answer = await (patience ? poll(read, isFinal, patience) : read())
      if (answer.kind === 'known' && answer.scope === backend.scope) return
      const cause = answer.kind === 'known' ? `they reach ${answer.scope}` : redact(answer.error)
      const failure = answer.kind === 'known' || answer.isUnauthenticated ? 'credentials' : 'unreadable'
      throw new TestFailure(failure, `cannot read ${backend.scope} with your credentials: ${cause}. Restore access to it in this shell`)
    },
    async stateOf(resource, windowEnd = null) {
      const read = await callProvider(provider, 'the read', { ifThrottled: 'fail', failed: unknownOutcome }, (call) =>
        provider.read(resource, config, { ...call, skipsDependents: true }),
      )
      const until = read.kind === 'absent' ? unprovedUntil(read, windowEnd) : null
      if (until !== null) return { kind: 'unknown', text: notVisibleYetText(until), obstacles: [] }
      const { kind, text, obstacles } = machineStateOf(read)
      return { kind, text: redact(text), obstacles: obstacles.map(({ failure, cause }) => ({ failure, cause: redact(cause) })) }
    },
    list: (required) =>
      listAll(
        { backend: provider.name, provider, config, ...(required && { required }) },
        listingMs,
        ({ tags }) => tags.installation === options.installation,
      ),
  }
}

/** The account of the one backend in a rehearsal's database. */
export const accountOf = async ({ store, folder, dataFolder, installation }: Rehearsal): Promise<Account> => {
  const [row] = await store.read((session) => listBackends(session, null))
  if (!row) throw new Error(`the database in ${folder} has no backend`)
  return openAccount({ ...row, config: JSON.parse(row.config) as Config }, { dataFolder, boxesFolder: folder, installation })
}
