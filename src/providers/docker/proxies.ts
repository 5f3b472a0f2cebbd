/** The proxy variables that `docker run` would set from its `config.json`. */
import { readDockerConfig } from '../../lib/docker/discover.ts'
import { isMapping } from '../../lib/mapping.ts'
import type { DockerConfig } from './config.ts'

export interface ProxyVariables {
  /** Without credentials, for the container's settings, which anyone with access to the Engine can read. */
  visible: Record<string, string>
  /** For commands only. */
  secret: Record<string, string>
}

export const proxyVariables = (config: DockerConfig, mode: 'direct' | 'brokered', environment: NodeJS.ProcessEnv): ProxyVariables => {
  const variables: ProxyVariables = { visible: {}, secret: {} }
  const { proxies: wanted = mode === 'direct' ? 'without-password' : 'none' } = config
  if (wanted === 'none' || config.network === 'internal') return variables
  let all: unknown
  try {
    all = readDockerConfig(environment)['proxies']
  } catch (error) {
    // Like `docker`, a backend that did not ask for proxies works without a readable file.
    if (config.proxies !== undefined) throw error
  }
  const proxies = isMapping(all) ? (all[config.host] ?? all['default']) : null
  for (const kind of ['http', 'https', 'ftp', 'all', 'no']) {
    const value = isMapping(proxies) ? proxies[`${kind}Proxy`] : null
    if (typeof value !== 'string' || value === '') continue
    for (const name of [`${kind}_proxy`, `${kind.toUpperCase()}_PROXY`]) {
      variables.visible[name] = value.replace(/^(\w+:\/\/)?.*@/s, '$1')
      if (wanted === 'with-password') variables.secret[name] = value
    }
  }
  return variables
}
