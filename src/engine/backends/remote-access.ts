/** Access to boxes that are entered over SSH or through their provider's API. */
import { createHmac } from 'node:crypto'
import { sshKeyPair } from '../../lib/ssh-key.ts'
import type { Access } from '../../model/wire/index.ts'
import type { Address, Provider } from '../../providers/contract.ts'
import type { AttemptRow } from '../../store/attempts.ts'
import type { EngineContext } from '../context.ts'

/** A remote box is ready only once it has an address, gets its lease's token on entry, and is never reused. */
export const isRemote = ({ ssh, exec }: Pick<Provider, 'ssh' | 'exec'>): boolean => ssh === true || exec === true

/** Derived from the installation's secret, so a repeated create sends the same key and no private key is stored. */
export const hostKeyOf = ({ installation }: EngineContext, attempt: AttemptRow): ReturnType<typeof sshKeyPair> =>
  sshKeyPair(createHmac('sha256', installation.secret).update(`ssh-host-key:${attempt.token}`).digest())

export const remoteAccess = (context: EngineContext, provider: string, attempt: AttemptRow, address: Address): Access => {
  if ('target' in address) return { kind: 'exec', provider, ...address }
  const { host, port, user, folder } = address
  return { kind: 'ssh', host, port, user, hostKey: hostKeyOf(context, attempt).publicKey, folder }
}
