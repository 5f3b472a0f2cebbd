/** The host keys of SSH boxes. They are derived from the installation's secret, so a repeated create sends the same key and no private key is stored. */
import { createHmac } from 'node:crypto'
import { sshKeyPair } from '../lib/ssh-key.ts'
import type { Access } from '../model/wire/index.ts'
import type { SshAddress } from '../providers/contract.ts'
import type { AttemptRow } from '../store/attempts.ts'
import type { EngineContext } from './context.ts'

export const hostKeyOf = ({ installation }: EngineContext, attempt: AttemptRow): ReturnType<typeof sshKeyPair> =>
  sshKeyPair(createHmac('sha256', installation.secret).update(`ssh-host-key:${attempt.token}`).digest())

export const sshAccess = (context: EngineContext, attempt: AttemptRow, { host, port, user, folder }: SshAddress): Access => ({
  kind: 'ssh',
  host,
  port,
  user,
  hostKey: hostKeyOf(context, attempt).publicKey,
  folder,
})
