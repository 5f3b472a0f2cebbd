import type { ScopeId } from '../../model/ids.ts'
import { attemptTags } from '../cloud/tags.ts'
import type { CreateOutcome, CreateRequest } from '../contract.ts'
import { type Client, CloudError, ratedBy, request as ask } from './api.ts'
import type { LaunchSpec } from './cloud.ts'
import type { SimulatedConfig } from './config.ts'
import { foundOf } from './found.ts'
import { defaultLocations, ownerKind } from './words.ts'

const members = ['disk', 'nic', 'ip'] as const

/** Attachments by index: the disk and the NIC attach to the machine, and the address to the NIC. */
const topology = [
  [1, 0],
  [2, 0],
  [3, 2],
] as const

/** A backend with custom locations maps the provider's first location to its own first one. */
const locationFor = (request: CreateRequest, { locations }: SimulatedConfig): string | null => {
  if (locations.includes(request.location)) return request.location
  return defaultLocations.some((one) => one === request.location) ? (locations[0] ?? null) : null
}

/** The secret environment goes nowhere: nothing runs on a simulated machine. */
export const createGroup = async (
  client: Client,
  scope: ScopeId,
  request: CreateRequest,
  config: SimulatedConfig,
  signal: AbortSignal,
): Promise<CreateOutcome> => {
  const location = locationFor(request, config)
  if (location === null)
    return {
      kind: 'rejected',
      code: 'location_unknown',
      message: `this backend has no location ${request.location}; available: ${config.locations.join(', ')}`,
    }
  if (signal.aborted) return { kind: 'rejected', code: 'aborted', message: 'the call was aborted before any request was sent' }
  const tags = attemptTags(request)
  try {
    return await ask(
      client,
      { operation: 'create', location, kind: ownerKind, page: null },
      signal,
      ({ delayMs, lagMs }): CreateOutcome => {
        const common = {
          location,
          tags,
          token: request.attemptToken,
          delayMs,
          invisibleMs: Math.max(config.visibilitySeconds * 1000, lagMs),
          lingerMs: config.terminatedSeconds * 1000,
        }
        const machine: LaunchSpec = {
          ...common,
          kind: ownerKind,
          name: request.name,
          startMs: config.startSeconds * 1000,
          lifetimeMs: request.direct ? null : request.maximumLifetimeSeconds * 1000,
          atDeadline: config.atDeadline,
        }
        const rest =
          config.group === 'machine' ? [] : members.map((kind): LaunchSpec => ({ ...common, kind, name: `${request.name}-${kind}` }))
        const onEnd = config.cascade === 'keep' ? 'keep' : 'delete'
        const edges = config.group === 'machine' ? [] : topology.map(([member, target]) => ({ member, target, onEnd }) as const)
        const { resources, repeated } = client.cloud.launch([machine, ...rest], edges)
        const [made] = resources
        if (made !== undefined) {
          const found = foundOf(made, scope)
          const isRunning = found.providerState === 'running' || (delayMs > 0 && config.startSeconds === 0)
          // As on EC2, only a read shows what is deleted with the machine.
          return { kind: 'created', resource: found.resource, ready: isRunning && config.cascade !== 'auto-delete' }
        }
        const known = repeated ? client.cloud.byToken(request.attemptToken) : null
        return known === 'coming'
          ? { kind: 'uncertain', message: 'a create with this token is in progress', resource: null }
          : {
              kind: 'rejected',
              code: 'token_used',
              message: 'the resource created with this token has been terminated, and the token cannot be reused',
            }
      },
    )
  } catch (error) {
    if (!(error instanceof CloudError)) throw error
    // Only an explicit refusal proves that nothing was created.
    if (error.failure.kind === 'denied') return { kind: 'rejected', code: 'permission_denied', message: error.message }
    if (error.failure.kind === 'throttled') return { kind: 'rejected', code: 'throttled', message: error.message, ...ratedBy(error) }
    return { kind: 'uncertain', message: error.message, resource: null }
  }
}
