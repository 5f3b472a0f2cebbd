/** Gives a new backend without a `host` the Engine that this user has. */
import { addressText, parseAddress } from '../../lib/docker/address.ts'
import { discoverEngine } from '../../lib/docker/discover.ts'
import type { CompleteContext, Config } from '../contract.ts'

export const withFoundEngine = async (config: Config, environment: NodeJS.ProcessEnv, context: CompleteContext): Promise<Config> => {
  if (context.given?.['host'] != null) return config
  const { host, tls, source, rival, deadSocket } = await discoverEngine(environment)
  if (rival)
    context.warn?.(
      `using the Docker Engine at ${host} (${source}), although "docker" uses that of ${rival}. For that one, add a backend with --host`,
    )
  if (deadSocket) context.warn?.(`nothing listens on ${deadSocket}, so this backend uses the Docker Engine at ${host} (${source})`)
  if (host === config['host']) return config
  try {
    const address = parseAddress(host, tls)
    if (address.kind !== 'unix' && context.onlyLocal)
      throw new Error(
        `${addressText(address)} is a remote Engine, which this command does not choose by itself; name it in LEASEHOLD_DOCKER_HOST or in a backend`,
      )
  } catch (error) {
    throw new Error(`${source}: ${(error as Error).message}`, { cause: error })
  }
  return { ...config, host, tlsCa: tls?.ca ?? null, tlsCert: tls?.cert ?? null, tlsKey: tls?.key ?? null }
}
