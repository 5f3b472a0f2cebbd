/** How git runs `ssh`: with one key and pinned host keys, and without the user's configuration, agent or prompts. */

export interface SshAccess {
  keyFile: string
  knownHostsFile: string
}

const options = [
  'BatchMode=yes',
  'StrictHostKeyChecking=yes',
  'UpdateHostKeys=no',
  'CheckHostIP=no',
  'GlobalKnownHostsFile=/dev/null',
  'IdentitiesOnly=yes',
  'IdentityAgent=none',
  'PreferredAuthentications=publickey',
  'ConnectTimeout=30',
]

/** ssh splits option values at spaces and expands `%`. */
const quoted = (path: string): string => `"${path.replace(/["\\]/g, '\\$&').replaceAll('%', '%%')}"`

/** Git passes the command to a shell, so the paths go in variables. */
export const sshEnvironment = ({ keyFile, knownHostsFile }: SshAccess): Record<string, string> => ({
  GIT_SSH_COMMAND: `ssh -F /dev/null -o ${options.join(' -o ')} -o "IdentityFile=$SSH_KEY" -o "UserKnownHostsFile=$SSH_HOSTS"`,
  GIT_SSH_VARIANT: 'ssh',
  SSH_KEY: quoted(keyFile),
  SSH_HOSTS: quoted(knownHostsFile),
})

/** Git itself only reports that it could not read from the remote. */
export const explainSsh = (errors: string, { keyFile, knownHostsFile }: SshAccess): string | null => {
  if (/REMOTE HOST IDENTIFICATION HAS CHANGED/.test(errors))
    return `the host key differs from the one in ${knownHostsFile}: verify the new key with the git host before you replace it`
  if (/Host key verification failed/.test(errors)) return `the host key is not in ${knownHostsFile}: verify it and add it`
  if (/UNPROTECTED PRIVATE KEY FILE/.test(errors)) return `other users can read the SSH key ${keyFile}: set its mode to 0600`
  if (/no such identity|Load key/.test(errors)) return `cannot read the SSH key ${keyFile}: check the path and the file`
  if (/Permission denied \(/.test(errors))
    return `the git host rejected the SSH key ${keyFile}: add it as a deploy key, and make sure that it has no passphrase`
  if (/ssh: not found/.test(errors)) return 'the ssh program was not found: install openssh-client'
  return /^ssh: [ -~]{1,200}/m.exec(errors)?.[0] ?? null
}
