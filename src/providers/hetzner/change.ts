/** Deletes and changes resources by their ids, which Hetzner never reuses. */
import { errorText } from '../../lib/redact.ts'
import { isDirect } from '../../model/direct/labels.ts'
import { hasCode } from '../cloud/errors.ts'
import type { Tags } from '../cloud/tags.ts'
import type { CallContext, RefreshOutcome, RelabelOutcome, RelabelRequest, RemoveOutcome, ResourceIdentity } from '../contract.ts'
import { get } from './lookup.ts'
import type { Project } from './project.ts'
import { locate, readResource } from './read.ts'
import { describe, pathOf, type Action, type Item, type Kind } from './resources.ts'

export const manualRemoval = ({ kind, nativeId }: ResourceIdentity): string => `hcloud ${kind} delete ${nativeId.slice(kind.length + 1)}`

const matches = (project: Project, kind: Kind, item: Item, { location, facts: { attempt } }: ResourceIdentity): boolean => {
  const { resource } = describe(project, kind, item, location)
  return attempt !== undefined && resource.facts['attempt'] === attempt && resource.location === location
}

const accepted = ({ id }: Action): RemoveOutcome => ({ kind: 'accepted', requestId: `${id}`, operation: `${id}` })

export const removeResource = async (project: Project, resource: ResourceIdentity, context: CallContext): Promise<RemoveOutcome> => {
  const { api, lookups } = project
  const { kind, id } = locate(project, resource)
  // The engine has just read the resource, so this check usually needs no request.
  const item = lookups.latest(kind, id) ?? (await get(api, kind, id, context))
  if (!item) return { kind: 'gone', requestId: null, request: 'none' }
  if (!matches(project, kind, item, resource)) {
    lookups.changed(kind, id)
    return { kind: 'blocked', by: `the attempt label or location of ${resource.nativeId}, which is not the recorded one` }
  }
  const earlier = kind === 'server' ? await lookups.deletion(id, context) : null
  if (earlier && earlier.status !== 'error') return earlier.status === 'success' ? { kind: 'gone', requestId: null } : accepted(earlier)
  try {
    const { action } = await api.send<{ action?: Action }>({ method: 'DELETE', path: `${pathOf(kind)}/${id}` }, context)
    if (kind !== 'server') {
      lookups.changed(kind, id, true)
      return { kind: 'gone', requestId: null }
    }
    if (!action) return { kind: 'accepted', requestId: null }
    lookups.deleting(id, action.id)
    return { ...accepted(action), ...(item.status === 'deleting' && { request: 'redundant' }) }
  } catch (error) {
    lookups.changed(kind, id)
    if (hasCode(error, /^not_found$/)) return { kind: 'gone', requestId: null, request: 'redundant' }
    if (hasCode(error, /^protected$/)) return { kind: 'blocked', by: 'its delete protection' }
    if (hasCode(error, /^(?:locked|conflict|must_be_unassigned)$/)) return { kind: 'retryLater', why: errorText(error), afterSeconds: 15 }
    throw error
  }
}

/** A PUT replaces all labels and has no precondition, so it follows an unbatched read as closely as possible. */
export const relabel = async (
  project: Project,
  resource: ResourceIdentity,
  { labels }: RelabelRequest,
  context: CallContext,
): Promise<RelabelOutcome> => {
  const { kind, id } = locate(project, resource)
  const item = await get(project.api, kind, id, context)
  if (!item || item.status === 'deleting') return { kind: 'ended', why: `${resource.nativeId} was deleted` }
  if (!matches(project, kind, item, resource) || !isDirect(item.labels))
    return { kind: 'replaced', why: `${resource.nativeId} is not the direct machine of this lease` }
  await project.api.send({ method: 'PUT', path: `${pathOf(kind)}/${id}`, body: { labels: { ...item.labels, ...labels } } }, context)
  project.lookups.changed(kind, id)
  return { kind: 'moved' }
}

export const addLabels = async (project: Project, resource: ResourceIdentity, labels: Tags, context: CallContext): Promise<void> => {
  const { kind, id } = locate(project, resource)
  const item = await get(project.api, kind, id, context)
  if (!item) throw new Error(`${resource.nativeId} no longer exists`)
  await project.api.send({ method: 'PUT', path: `${pathOf(kind)}/${id}`, body: { labels: { ...item.labels, ...labels } } }, context)
  project.lookups.changed(kind, id)
}

export const refreshAccess = async (project: Project, resource: ResourceIdentity, context: CallContext): Promise<RefreshOutcome> => {
  const read = await readResource(project, resource, context)
  if (read.kind !== 'present') return { warning: `${resource.nativeId} no longer exists` }
  const { address, providerState } = read.found
  if (!address) return { warning: `${resource.nativeId} has no public IPv4 address` }
  return { warning: providerState === 'off' ? `${resource.nativeId} is powered off, and is still billed` : null, address }
}
