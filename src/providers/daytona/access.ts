/** Short-lived tokens for Daytona's SSH gateway. Each new token revokes the previous one, so a token is kept for half its life. */
import type { Access } from '../../model/wire/index.ts'
import type { ExecAddress, RefreshOutcome, ResourceIdentity } from '../contract.ts'
import type { Daytona } from './client.ts'
import { hostKeyFormat } from './config.ts'
import { locate } from './read.ts'
import { whyDown } from './resources.ts'

export const gatewayKeys = async ({ config, send }: Daytona): Promise<string[]> => {
  if (config.sshHostKeys.length > 0) return config.sshHostKeys
  const { sshGatewayHostKeys = [] } = await send('read', ({ service }) => service.configControllerGetConfig())
  const keys = sshGatewayHostKeys.map((line) => line.trim().split(/\s+/, 2).join(' ')).filter((key) => hostKeyFormat[0].test(key))
  if (keys.length === 0) throw new Error("Daytona publishes no host key for its SSH gateway. Set the backend's sshHostKeys")
  return keys
}

const issue = async (daytona: Daytona, id: string): Promise<ExecAddress> => {
  const { accessMinutes, folder } = daytona.config
  const hostKeys = (await gatewayKeys(daytona)).join(',')
  const issued = await daytona.send('write', ({ sandboxes }) => sandboxes.createSshAccess(id, undefined, accessMinutes))
  const host = /@([\w.-]+)/.exec(issued.sshCommand)?.[1]
  if (host === undefined || !issued.token) throw new Error('Daytona returned SSH access without a token or a gateway')
  const port = / -p ?(\d+)/.exec(issued.sshCommand)?.[1] ?? '22'
  return { target: { id, host, port, hostKeys }, token: issued.token, expiresAt: new Date(issued.expiresAt).toISOString(), folder }
}

/** Only Daytona's gateway may check a token, so a revoked one is noticed when a login is refused. The engine then passes it as expired. */
const isUsable = ({ config }: Daytona, { token, expiresAt = '', target }: ExecAddress): boolean => {
  if (token === undefined || !(Date.parse(expiresAt) - Date.now() > config.accessMinutes * 30_000)) return false
  return config.sshHostKeys.length === 0 || target['hostKeys'] === config.sshHostKeys.join(',')
}

/** Long enough for the engine to store a token. */
const sharedMs = 30_000

export type Refresh = (daytona: Daytona, resource: ResourceIdentity, current?: Access) => Promise<RefreshOutcome>

export const createRefresh = (): Refresh => {
  // A heartbeat and a command may both hold the same outdated access. They get one new token, instead of revoking each other's.
  const recent = new Map<string, Promise<ExecAddress>>()
  return async (daytona, resource, current) => {
    const seen = await locate(daytona, resource)
    if (!('sandbox' in seen)) return { warning: seen.kind === 'replaced' ? seen.why : `sandbox ${resource.nativeId} no longer exists` }
    const warning = whyDown(seen.sandbox)
    const held = current?.kind === 'exec' ? current : undefined
    if (warning !== null || (held && isUsable(daytona, held))) return { warning }
    const key = `${resource.immutableId} ${held?.token}`
    let address = recent.get(key)
    if (!address) {
      recent.set(key, (address = issue(daytona, resource.immutableId)))
      const forget = (): boolean => recent.delete(key)
      address.then(() => setTimeout(forget, sharedMs).unref(), forget)
    }
    return { warning, address: await address }
  }
}
