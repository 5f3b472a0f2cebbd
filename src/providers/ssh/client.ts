/** The arguments of the system's OpenSSH client. */
import { variablesName } from '../../lib/remote/marks.ts'
import { socketName, type SshCall } from '../../lib/remote/shared-ssh.ts'
import { quote } from '../../lib/shell-variables.ts'
import type { Access } from '../../model/wire/index.ts'

export type SshTarget = Access & { kind: 'ssh' } & { privateFolder: string }

export const hostAlias = 'leasehold-box'
export const keyFile = 'id_ed25519'
export const knownHostsFile = 'known_hosts'

/**
 * The user's ssh configuration still applies, so that `ProxyJump` reaches private addresses. Options on the command line take precedence,
 * so it cannot trust another host key, use another connection, forward anything to the box or change the session.
 */
const options = [
  'IgnoreUnknown=*',
  'StrictHostKeyChecking=yes',
  `UserKnownHostsFile=${knownHostsFile}`,
  'GlobalKnownHostsFile=/dev/null',
  `HostKeyAlias=${hostAlias}`,
  'HostKeyAlgorithms=ssh-ed25519',
  'KnownHostsCommand=none',
  'VerifyHostKeyDNS=no',
  'NoHostAuthenticationForLocalhost=no',
  'GSSAPIKeyExchange=no',
  'UpdateHostKeys=no',
  'CheckHostIP=no',
  'BatchMode=yes',
  'PubkeyAuthentication=yes',
  'PreferredAuthentications=publickey',
  'IdentitiesOnly=yes',
  // Keys in an agent, and certificates, would be offered before the lease's key. A jump host still uses the agent.
  'IdentityAgent=none',
  'PubkeyAcceptedKeyTypes=ssh-ed25519',
  'AddKeysToAgent=no',
  'ForwardAgent=no',
  'ForwardX11=no',
  'ClearAllForwardings=yes',
  'PermitLocalCommand=no',
  'RemoteCommand=none',
  'SessionType=default',
  'StdinNull=no',
  'ForkAfterAuthentication=no',
  'EscapeChar=none',
  'LogLevel=ERROR',
  'ConnectTimeout=15',
  'ServerAliveInterval=15',
  'ServerAliveCountMax=7',
  `SendEnv=${variablesName}`,
]

export const sshCall = ({ host, port, user, hostKey, privateFolder }: SshTarget, env: SshCall['env']): SshCall => ({
  folder: privateFolder,
  socket: socketName(host, port, user, hostKey),
  args: [...options.map((option) => `-o${option}`), '-i', keyFile, '-p', String(port), '-l', user, '--', host],
  env,
})

export const commandLine = (words: string[]): string => `exec ${words.map(quote).join(' ')}`
