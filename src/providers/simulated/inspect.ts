/** Reads a group before its first deletion, by following attachments from the known members with exact reads. */
import type { Topology } from '../../model/removal/topology.ts'
import type { ScopeId } from '../../model/ids.ts'
import type { InspectOutcome, InspectRequest } from '../contract.ts'
import { type Client, CloudError, type Failure, ratedBy, request, deniedBy } from './api.ts'
import type { Listed, Neighbour } from './cloud.ts'
import type { SimulatedConfig } from './config.ts'
import { listedOf } from './found.ts'
import { pagesOf, readCell } from './list.ts'
import { type Kind, isKind, kinds, ownerKind, states } from './words.ts'

/** The deletion order is machine, nic, ip, disk: an attached resource follows its target. A machine-only backend requires no companions. */
export const topologyOf = ({ group, cascade }: SimulatedConfig): Topology => {
  const order = ['machine', 'nic', 'ip', 'disk'] satisfies Kind[]
  if (group === 'machine') return { order, companions: [], disks: ['disk'] }
  return {
    order,
    companions: ['nic', 'ip', 'disk'],
    edges: [
      ['nic', 'machine'],
      ['disk', 'machine'],
      ['ip', 'nic'],
    ],
    internal: ['disk'],
    disks: ['disk'],
    cascadeKinds: cascade === 'auto-delete' ? ['disk', 'ip'] : [],
  }
}

interface Named {
  id: string
  kind: Kind
}

/**
 * If the owner or a kind is missing, only a listing by tags and token can find the other members. A resource with the attempt's token is
 * returned whatever its tags, because the engine decides ownership and omitting it would claim absence. @throws CloudError
 */
const listed = async (client: Client, group: InspectRequest, config: SimulatedConfig, signal: AbortSignal): Promise<Named[]> => {
  const found: Named[] = []
  for (const kind of kinds) {
    const cell = { location: group.location, kind }
    for await (const item of readCell(
      cell,
      pagesOf(client, cell, config.pageSize, { ref: group.ref, token: group.attemptToken }, signal),
    )) {
      if ('listed' in item)
        found.push(
          ...item.listed
            .filter(({ resource }) => resource.clientToken === group.attemptToken)
            .map(({ resource }) => ({ id: resource.id, kind })),
        )
      else if (item.coverage.state.kind !== 'complete') {
        const { state, rate } = item.coverage
        const failure: Failure = rate?.throttled === true ? { kind: 'throttled', retryAfterMs: rate.retryAfterMs } : { kind: 'failed' }
        throw new CloudError(failure, state.kind === 'denied' ? `permission ${state.permission} is missing` : state.why)
      }
    }
  }
  return found
}

export const inspectGroup = async (
  client: Client,
  scope: ScopeId,
  group: InspectRequest,
  config: SimulatedConfig,
  signal: AbortSignal,
): Promise<InspectOutcome> => {
  const found = new Map<string, Listed>()
  const asked = new Set<string>()
  const { internal = [], companions } = topologyOf(config)
  // A disk created by the machine's request is returned even without tags. The engine decides whether it belongs to the machine.
  const isOurs = (peer: Neighbour): boolean =>
    peer.token === group.attemptToken && (peer.ref === group.ref || (peer.ref === null && internal.includes(peer.kind)))
  /** @throws CloudError */
  const follow = async (begin: readonly Named[]): Promise<void> => {
    const left = [...begin]
    for (let next = left.shift(); next !== undefined; next = left.shift()) {
      const { id, kind } = next
      if (asked.has(id)) continue
      asked.add(id)
      const look = await request(client, { operation: 'get', location: group.location, kind, page: null }, signal, () =>
        client.cloud.look(id),
      )
      if (look === null || states[look.resource.state] === 'gone') continue
      found.set(id, look)
      left.push(...look.neighbours.filter(isOurs))
    }
  }
  try {
    await follow(group.known.flatMap(({ nativeId, kind }) => (isKind(kind) ? [{ id: nativeId, kind }] : [])))
    const seen = new Set<string>([...found.values()].map(({ resource }) => resource.kind))
    if (![ownerKind, ...companions].every((kind) => seen.has(kind))) await follow(await listed(client, group, config, signal))
  } catch (error) {
    if (!(error instanceof CloudError)) throw error
    return { kind: 'incomplete', why: error.message, ...ratedBy(error), ...deniedBy(error) }
  }
  return { kind: 'complete', members: [...found.values()].map((look) => listedOf(look, scope, config)) }
}
