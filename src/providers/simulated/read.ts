/** One resource by its recorded identity: read, and removed. */
import type { ScopeId } from '../../model/ids.ts'
import type { Precondition, ReadOutcome, RemoveOutcome, ResourceIdentity } from '../contract.ts'
import { type Client, CloudError, deniedBy, ratedBy, request } from './api.ts'
import type { SimulatedConfig } from './config.ts'
import { listedOf } from './found.ts'
import { type Resource, parseId } from './resource.ts'
import { type Kind, isKind, states } from './words.ts'

interface Named {
  id: string
  kind: Kind
  location: string
}

/** Parses the identity, or says why this cloud cannot have issued it. */
export const named = (resource: ResourceIdentity, scope: ScopeId): Named | string => {
  const { kind, location, nativeId, immutableId } = resource
  if (resource.scope !== scope) return `${nativeId} belongs to ${resource.scope}, but the current scope is ${scope}`
  if (!isKind(kind) || parseId(nativeId)?.kind !== kind || nativeId !== immutableId)
    return `${kind} ${nativeId} (${immutableId}) is not a valid resource identity in this cloud`
  return { id: immutableId, kind, location }
}

/** An id names one resource forever, so a differing fact means that the identity is wrong. */
export const differs = (resource: ResourceIdentity, now: Resource): string | null => {
  if (now.location !== resource.location) return `${now.id} is in ${now.location}, not in ${resource.location}`
  const token = resource.facts['clientToken']
  return token !== undefined && token !== now.clientToken ? `${now.id} was created by another request` : null
}

export const readResource = async (
  client: Client,
  scope: ScopeId,
  resource: ResourceIdentity,
  config: SimulatedConfig,
  signal: AbortSignal,
): Promise<ReadOutcome> => {
  const target = named(resource, scope)
  if (typeof target === 'string') return { kind: 'replaced', why: target }
  try {
    return await request(
      client,
      { operation: 'get', location: target.location, kind: target.kind, page: null },
      signal,
      (): ReadOutcome => {
        const look = client.cloud.look(target.id)
        if (look === null) return { kind: 'absent', proof: `the cloud returned "not found" for ${target.id}`, contradictions: [] }
        const now = look.resource
        const why = differs(resource, now)
        if (why !== null) return { kind: 'replaced', why }
        // It is still listed for a while; it never comes back, and its id is never used again.
        if (states[now.state] === 'gone') {
          const terminated = { reason: client.cloud.endReason(target.id), ...(look.endedAt ? { at: look.endedAt } : {}) }
          return { kind: 'absent', proof: `${target.id} is ${now.state}`, contradictions: [], terminated }
        }
        return { kind: 'present', found: listedOf(look, scope, config), contradictions: [] }
      },
    )
  } catch (error) {
    if (!(error instanceof CloudError)) throw error
    return { kind: 'unknown', error: error.message, ...ratedBy(error), ...deniedBy(error) }
  }
}

export const removeResource = async (
  client: Client,
  scope: ScopeId,
  resource: ResourceIdentity,
  config: SimulatedConfig,
  signal: AbortSignal,
  { version, along = [] }: Precondition = {},
): Promise<RemoveOutcome> => {
  const target = named(resource, scope)
  if (typeof target === 'string') return { kind: 'blocked', by: target }
  if (signal.aborted) return { kind: 'retryLater', why: 'the call was aborted before any change', afterSeconds: null }
  try {
    return await request(
      client,
      { operation: 'delete', location: target.location, kind: target.kind, page: null },
      signal,
      ({ delayMs, lie }): RemoveOutcome => {
        const now = client.cloud.get(target.id)
        const why = now === null ? null : differs(resource, now)
        if (why !== null) return { kind: 'blocked', by: why }
        if (lie === 'ignore') return { kind: 'accepted', requestId: client.cloud.requestId() }
        for (const one of along) {
          const current = client.cloud.get(one.nativeId)?.version
          if (current !== undefined && String(current) !== one.version)
            return { kind: 'changed', why: `${one.nativeId}, which would also be deleted, has changed to version ${current}` }
        }
        // Only a machine's deletion takes time.
        const durationMs = target.kind === 'machine' ? config.deleteSeconds * 1000 : 0
        const ending = client.cloud.end(target.id, { delayMs, durationMs, ...(version === undefined ? {} : { version }) })
        switch (ending.kind) {
          case 'absent':
            return { kind: 'gone', requestId: null, request: 'redundant' }
          case 'blocked':
            return ending
          case 'changed':
            return { kind: 'changed', why: `${target.id} has changed to version ${ending.version}` }
          case 'accepted':
            return { kind: 'accepted', requestId: ending.requestId, ...(now && states[now.state] === 'going' && { request: 'redundant' }) }
          case 'ended':
            return { kind: 'gone', requestId: ending.requestId }
        }
      },
    )
  } catch (error) {
    if (!(error instanceof CloudError)) throw error
    if (error.failure.kind === 'denied') return { kind: 'denied', permission: error.failure.permission }
    if (error.failure.kind === 'throttled') return { kind: 'retryLater', why: error.message, afterSeconds: null, ...ratedBy(error) }
    return { kind: 'unknown', error: error.message }
  }
}
