import { proxyFor as choose, ProxyError, type Environment, type Proxy } from '../lib/proxy.ts'
import { ClientError } from './errors.ts'

export type { Environment, Proxy }

/** Null means a direct connection. @throws ClientError if the variable is not an HTTP proxy */
export const proxyFor = (target: URL, environment: Environment): Proxy | null => {
  try {
    return choose(target, environment)
  } catch (error) {
    throw error instanceof ProxyError ? new ClientError(error.what, error.remedy, false) : error
  }
}
