/** Reads a container, volume or network that no listed box has among its parts. */
import type { FoundResource } from '../contract.ts'
import type { Api, Labels } from './api.ts'
import { isEngineId } from './identity.ts'
import { nameOf } from './look.ts'
import { scopeNow } from './scope.ts'
import { engineLocation, tag } from './words.ts'

interface EngineObject {
  kind: string
  name: string
  /** A volume has only its name. */
  id: string
  labels: Labels | null
}

const readObject = async (api: Api, name: string, signal: AbortSignal): Promise<EngineObject | null> => {
  const container = await api.container(name, signal)
  // The Engine also accepts the start of an id, which a word such as "db" can be.
  const isMeant = (own: string): boolean => own === name || name.length >= 12
  if (container && isMeant(container.Name.replace(/^\//, '')))
    return { kind: 'container', name: container.Name.replace(/^\//, ''), id: container.Id, labels: container.Config.Labels }
  const volume = await api.volume(name, signal)
  if (volume?.Name === name) {
    // An anonymous volume is deleted with its container.
    const [user] = isEngineId(name) ? await api.containers({ volume: [name] }, signal) : []
    return user
      ? { kind: 'container', name: nameOf(user), id: user.Id, labels: user.Labels }
      : { kind: 'volume', name, id: name, labels: volume.Labels }
  }
  const network = await api.network(name, signal)
  return network && isMeant(network.Name) ? { kind: 'network', name: network.Name, id: network.Id, labels: network.Labels } : null
}

/** Null also for an object of a Swarm stack, which prune may manage. */
export const readUnlisted = async (api: Api, name: string, signal: AbortSignal): Promise<FoundResource | null> => {
  const found = await readObject(api, name, signal)
  if (found === null || found.labels?.['com.docker.stack.namespace'] !== undefined) return null
  const { scope } = await scopeNow(api, signal)
  return {
    resource: { scope, location: engineLocation, kind: found.kind, nativeId: found.name, immutableId: found.id, facts: {} },
    tags: { ref: found.labels?.[tag.ref] ?? null, installation: null, attempt: null, mac: null },
    fixedAttemptToken: null,
    providerState: 'present',
    existence: 'exists',
  }
}
