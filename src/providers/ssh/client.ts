/** The arguments of the system's OpenSSH client. */
import { basename, dirname } from 'node:path'
import { variablesName } from '../../lib/door/marks.ts'
import type { Access } from '../../model/wire/index.ts'

export type SshTarget = Access & { kind: 'ssh' } & { keyFile: string }

export const hostAlias = 'leasehold-box'
export const knownHostsFile = 'known_hosts'

/**
 * The user's ssh configuration still applies, so that `ProxyJump` reaches private addresses. Options on the command line take precedence,
 * so it cannot trust another host key, share a connection, forward anything to the box or change the session.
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
  'ControlPath=none',
  'BatchMode=yes',
  'PubkeyAuthentication=yes',
  'PreferredAuthentications=publickey',
  'IdentitiesOnly=yes',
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
  'ServerAliveCountMax=8',
  `SendEnv=${variablesName}`,
]

/** The client runs in the key's folder, because ssh would expand `%`, `$` and spaces in an absolute path. */
export const sshCall = ({ host, port, user, keyFile }: SshTarget, remote: string, tty = false): { args: string[]; cwd: string } => ({
  args: [
    ...options.map((option) => `-o${option}`),
    tty ? '-tt' : '-T',
    '-i',
    basename(keyFile),
    '-p',
    String(port),
    '-l',
    user,
    '--',
    host,
    remote,
  ],
  cwd: dirname(keyFile),
})
