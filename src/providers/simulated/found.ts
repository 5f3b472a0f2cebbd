/** Converts the cloud's resources to the provider contract's. */
import { isDirect } from '../../model/direct/labels.ts'
import type { ScopeId } from '../../model/ids.ts'
import type { FoundResource, ListedResource, OwnershipTags, ResourceIdentity } from '../contract.ts'
import type { Listed, Neighbour } from './cloud.ts'
import type { SimulatedConfig } from './config.ts'
import type { Resource } from './resource.ts'
import { states, tag } from './words.ts'

export const scopeOf = (account: string): ScopeId => `simulated:${account}` as ScopeId

/** An id of this cloud is never used again, so it is the immutable one too. */
export const identityOf = (resource: Resource, scope: ScopeId): ResourceIdentity => ({
  scope,
  location: resource.location,
  kind: resource.kind,
  nativeId: resource.id,
  immutableId: resource.id,
  facts: {
    createdAt: new Date(resource.createdAt).toISOString(),
    ...(resource.clientToken === null ? {} : { clientToken: resource.clientToken }),
  },
})

const tagsOf = ({ tags }: Resource): OwnershipTags => ({
  ref: tags?.[tag.ref] ?? null,
  installation: tags?.[tag.installation] ?? null,
  attempt: tags?.[tag.attempt] ?? null,
  mac: tags?.[tag.mac] ?? null,
})

const noGuard = { kind: 'none', why: 'a simulated machine runs no watchdog' } as const

export const foundOf = (resource: Resource, scope: ScopeId): FoundResource => ({
  resource: identityOf(resource, scope),
  tags: tagsOf(resource),
  fixedAttemptToken: resource.clientToken,
  providerState: resource.state,
  existence: states[resource.state],
  ...(resource.state === 'pending' ? { readiness: 'starting' as const } : {}),
  ...(resource.state === 'running' || resource.state === 'stopped' ? { power: resource.state } : {}),
  labels: resource.tags,
  version: String(resource.version),
  ...(resource.tags !== null && isDirect(resource.tags) ? { guard: noGuard } : {}),
})

/** Made by the same attempt, as far as ref and token tell. */
const sameGroup = (resource: Resource, peer: Neighbour): boolean =>
  (resource.tags?.[tag.ref] ?? null) === peer.ref && resource.clientToken === peer.token

type Settings = Pick<SimulatedConfig, 'cascade'>

const whyReportOnly = (resource: Resource, neighbours: readonly Neighbour[], settings: Settings): string | null => {
  const foreign = neighbours.find((peer) => !sameGroup(resource, peer))
  if (foreign) {
    const other = `${foreign.kind} ${foreign.id}, which is outside its group`
    return foreign.side === 'under' ? `it is attached to ${other}` : `it has an attachment: ${other}`
  }
  const cascade = neighbours.find((peer) => peer.onEnd === 'delete')
  if (cascade === undefined || settings.cascade === 'auto-delete') return null
  return cascade.side === 'under'
    ? `it is deleted with ${cascade.kind} ${cascade.id} (cascade option)`
    : `deleting it deletes ${cascade.kind} ${cascade.id} (cascade option)`
}

export const listedOf = (
  { resource, neighbours, deadlineAt, isProtected }: Listed,
  scope: ScopeId,
  settings: Settings,
): ListedResource => ({
  ...foundOf(resource, scope),
  ...(deadlineAt ? { backstopAt: deadlineAt } : {}),
  name: resource.name,
  createdAt: resource.createdAt,
  labels: resource.tags,
  attachedTo: resource.attachedTo,
  reportOnly: whyReportOnly(resource, neighbours, settings),
  takesAlong: neighbours.flatMap((peer) => (peer.side === 'above' && peer.onEnd === 'delete' ? [peer.id] : [])),
  leavesBehind: neighbours
    .filter((peer) => peer.side === 'above' && peer.onEnd === 'keep' && !sameGroup(resource, peer))
    .map(({ id }) => id),
  protection: isProtected ? 'its deletion protection is on' : null,
})
