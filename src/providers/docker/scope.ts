/** The identity that an Engine reports for itself. */
import type { ScopeId } from '../../model/ids.ts'
import type { Api, EngineInfo } from './api.ts'

const usualRoot = '/var/lib/docker'

/** Two Engines on one machine may share their id (it is kept in `/etc/docker`), but never their data folder. */
export const scopeOf = ({ ID: id, DockerRootDir: root }: EngineInfo): ScopeId =>
  `docker:${id}${root === usualRoot ? '' : `:${root}`}` as ScopeId

/** @throws if the Engine does not report its identity */
export const scopeNow = async (api: Api, signal: AbortSignal): Promise<{ scope: ScopeId; info: EngineInfo }> => {
  const info = await api.info(signal)
  if (typeof info.ID !== 'string' || info.ID === '') throw new Error('the Docker Engine did not report its id')
  return { scope: scopeOf(info), info }
}
