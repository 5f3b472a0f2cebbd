/** Requests and call contexts for tests of providers. */
import { randomBytes } from 'node:crypto'
import { hex, letterFirst } from '../../lib/ids.ts'
import { sshKeyPair } from '../../lib/ssh-key.ts'
import type { InstallationId, Ref } from '../../model/ids.ts'
import type {
  CallContext,
  Config,
  CreateOutcome,
  CreateRequest,
  Provider,
  RearmContext,
  ResourceIdentity,
} from '../../providers/contract.ts'

export const context = (milliseconds = 30_000): CallContext => ({ signal: AbortSignal.timeout(milliseconds) })

/** @param order grows with each holder */
export const rearming = (order = 1, stands = true): RearmContext => ({ ...context(), stands: () => stands, order })

export const createRequest = (
  provider: Provider,
  config: Record<string, unknown>,
  changes: Partial<CreateRequest> = {},
): CreateRequest => ({
  ref: letterFirst(12) as Ref,
  installation: letterFirst(8) as InstallationId,
  attemptNumber: 1,
  attemptToken: hex(16),
  mac: `1-key000-3-${hex(20)}`,
  leaseId: null,
  name: 'calm-otter',
  project: 'default',
  location: provider.locations[0] as string,
  machine: {},
  choice: {},
  labels: { leasehold: 'true' },
  secretEnvironment: {},
  ...(provider.ssh ? { ssh: { hostKey: sshKeyPair(randomBytes(32)), authorizedKey: sshKeyPair(randomBytes(32)).publicKey } } : {}),
  maximumLifetimeSeconds: 600,
  config,
  ...changes,
})

/** The resource of a create that must have succeeded. */
export const created = (outcome: CreateOutcome): ResourceIdentity => {
  if (outcome.kind !== 'created') throw new Error(`not created: ${JSON.stringify(outcome)}`)
  return outcome.resource
}

/** Repeats the delete until the provider reports `gone`. */
export const deleteFully = async (
  { provider, config }: { provider: Provider; config: Config },
  resource: ResourceIdentity,
): Promise<void> => {
  for (;;) {
    const outcome = await provider.remove(resource, config, context())
    if (outcome.kind === 'gone') return
    if (outcome.kind !== 'accepted' && outcome.kind !== 'retryLater') throw new Error(`not removed: ${JSON.stringify(outcome)}`)
  }
}
