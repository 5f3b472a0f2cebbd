/** The labels of a direct machine are tags, which this cloud can change. Like any call, that can fail before or after taking effect. */
import { isDirect } from '../../model/direct/labels.ts'
import type { ScopeId } from '../../model/ids.ts'
import type { RelabelOutcome, RelabelRequest, ResourceIdentity } from '../contract.ts'
import { type Client, CloudError, ratedBy, request } from './api.ts'
import { differs, named } from './read.ts'

/** Updates only the machine's tags, because the decision table reads no others. */
export const relabelMachine = async (
  client: Client,
  scope: ScopeId,
  resource: ResourceIdentity,
  { labels, evenIfStopped }: RelabelRequest,
  signal: AbortSignal,
): Promise<RelabelOutcome> => {
  const target = named(resource, scope)
  if (typeof target === 'string') return { kind: 'replaced', why: target }
  const { id, location, kind } = target
  try {
    return await request(client, { operation: 'tag', location, kind, page: null }, signal, (): RelabelOutcome => {
      const now = client.cloud.get(id)
      if (now === null) return { kind: 'ended', why: `the cloud returned "not found" for ${id}` }
      const why = differs(resource, now)
      if (why !== null) return { kind: 'replaced', why }
      if (now.tags === null) return { kind: 'unknown', error: `cannot read the tags of ${id}` }
      if (!isDirect(now.tags)) return { kind: 'replaced', why: `${id} is not a direct machine` }
      const isRetainable = evenIfStopped && now.state === 'stopped'
      if (now.state !== 'running' && now.state !== 'pending' && !isRetainable) return { kind: 'ended', why: `${id} is ${now.state}` }
      client.cloud.addTags(id, labels)
      return { kind: 'moved' }
    })
  } catch (error) {
    if (!(error instanceof CloudError)) throw error
    return { kind: 'unknown', error: error.message, ...ratedBy(error) }
  }
}
