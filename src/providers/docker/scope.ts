/** The identity that an Engine reports for itself. */
import { isStatus } from '../../lib/docker/errors.ts'
import type { ScopeId } from '../../model/ids.ts'
import type { Api, EngineInfo } from './api.ts'

const marker = { Name: 'leasehold-engine', Data: btoa('Identifies this Engine to Leasehold.') }
const usualRoot = '/var/lib/docker'

/** Two Engines on one machine may share their id (it is kept in `/etc/docker`), but never their data folder. */
export const scopeOf = ({ ID: id, DockerRootDir: root }: EngineInfo): ScopeId =>
  `docker:${id}${root === usualRoot ? '' : `:${root}`}` as ScopeId

/**
 * Podman reports a new id each time, so the random id of a secret stands for it. No prune deletes a secret, but a reset does. Without its
 * marker, a Podman gets a new one, and is then another Engine.
 */
const markerOf = async ({ client }: Api, signal: AbortSignal): Promise<string> => {
  const read = async (): Promise<string> =>
    (await client.call<{ ID: string }>({ method: 'GET', path: `/secrets/${marker.Name}`, signal })).body.ID
  return read().catch(async (error: unknown) => {
    if (!isStatus(error, 404)) throw error
    const [created] = await Promise.allSettled([client.call({ method: 'POST', path: '/secrets/create', body: marker, signal })])
    // Another process may have been faster, so a refusal counts only if there is still no marker.
    return read().catch((missing: unknown) => {
      throw created.status === 'rejected' ? created.reason : missing
    })
  })
}

const readScope = async (api: Api, signal: AbortSignal): Promise<{ scope: ScopeId; description: string }> => {
  if (await api.client.isPodman(signal)) {
    const id = await markerOf(api, signal)
    if (!id) throw new Error(`Podman did not report the id of its secret ${marker.Name}`)
    return { scope: `docker:podman:${id}` as ScopeId, description: `Podman (${id})` }
  }
  const info = await api.info(signal)
  if (typeof info.ID !== 'string' || info.ID === '') throw new Error('the Docker Engine did not report its id')
  return { scope: scopeOf(info), description: `the Docker Engine on ${info.Name} (${info.ID})` }
}

const lastScopes = new WeakMap<Api, ScopeId>()

/** The Engine may have been replaced since. */
export const lastScopeOf = (api: Api): ScopeId | undefined => lastScopes.get(api)

/** @throws if the Engine does not report its identity */
export const scopeNow: typeof readScope = async (api, signal) => {
  const answer = await readScope(api, signal)
  lastScopes.set(api, answer.scope)
  return answer
}
