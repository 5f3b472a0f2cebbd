/** Builds the request for a provider's `create`. */
import { brokeredLabels, fleetLabels, labelValue, projectLabel, withholdsToken } from '../../model/labels/index.ts'
import { setupOf } from '../../model/provision/setup.ts'
import type { CreateRequest } from '../../providers/contract.ts'
import { placementOf, type AttemptRow } from '../../store/attempts.ts'
import { machineOf, servicesOf } from '../../store/instances.ts'
import { providerOf, type EngineContext } from '../context.ts'
import { leaseToken } from '../identity/lease-token.ts'
import { backstopSeconds } from '../backends/rearm.ts'
import { hostKeyOf, isRemote } from '../backends/remote-access.ts'
import { requestedCountLabel } from '../keeping/requested.ts'
import { withTiming } from '../backends/timing.ts'
import { lifetimeMs, type ProvisionWork } from './load.ts'

type Requester = Pick<ProvisionWork, 'instance' | 'lease' | 'fleet' | 'config'>

/** A fleet's box has one holder after another, so its labels name none of them. */
const labelsOf = ({ instance, lease, fleet }: Requester): Record<string, string> => {
  const own = JSON.parse((fleet ?? lease)?.labels ?? '{}') as Record<string, string>
  if (fleet) return fleetLabels({ fleet: fleet.name, provider: instance.provider, createdAtMs: instance.created_at }, own)
  if (!lease) return { leasehold: 'true', created_by: 'leasehold' }
  const facts = {
    leaseId: lease.id,
    slug: lease.slug,
    owner: lease.owner,
    provider: lease.provider,
    keep: lease.keep === 1,
    createdAtMs: lease.created_at,
    expiresAtMs: lease.expires_at,
    ttlSeconds: lease.ttl_seconds,
    idleSeconds: lease.idle_seconds,
  }
  return brokeredLabels(facts, own)
}

/** @param calledAt the time of the attempt's first call, so that a repeated call has the same parameters */
export const requestOf = (
  context: EngineContext,
  work: Requester,
  attempt: AttemptRow,
  mac: string | null,
  calledAt: number,
): CreateRequest => {
  const { instance, lease, fleet } = work
  const provider = withTiming(providerOf(context, instance.provider), work.config)
  // User data and pod specifications can be read through a cloud's API, so the CLI passes the token when it enters a remote box.
  const hasToken = lease && !fleet && !isRemote(provider) && !withholdsToken(lease.labels)
  const labels = { ...labelsOf(work), [projectLabel]: labelValue(instance.project) }
  return {
    ref: instance.ref,
    installation: context.installation.installation_id,
    attemptNumber: attempt.number,
    attemptToken: attempt.token,
    mac,
    leaseId: fleet ? null : (lease?.id ?? null),
    name: instance.name,
    project: instance.project,
    ...placementOf(attempt),
    machine: machineOf(instance),
    ...(instance.host_zone === null ? {} : { isHost: true }),
    labels: provider.backstopReadsLabels ? { ...labels, ...requestedCountLabel(work.config, labels) } : labels,
    ...(instance.setup === null ? {} : { setup: setupOf(instance.setup, instance.ref) }),
    ...(instance.services === null ? {} : { services: servicesOf(instance) }),
    secretEnvironment: hasToken ? { LEASEHOLD_LEASE_TOKEN: leaseToken(context.installation.secret, lease.id) } : {},
    ...(provider.ssh ? { ssh: { hostKey: hostKeyOf(context, attempt), authorizedKey: lease?.ssh_key ?? null } } : {}),
    maximumLifetimeSeconds: Math.max(1, Math.ceil(lifetimeMs(lease, calledAt) / 1000)) + backstopSeconds(provider),
    config: work.config,
  }
}
