/** Classifies the messages of a failed `ssh` login. */
import type { LoginProblem } from '../../lib/remote/transport.ts'
import type { SshTarget } from './client.ts'

/** Errors of this machine's ssh, its configuration or its key. */
const local =
  /Bad owner or permissions|bad configuration option|config.* line \d+: |Can't open user config|Load key .*id_ed25519|exec: .*not found|no matching (cipher|MAC|key exchange)/i

/** Since OpenSSH 9.8, each failed login adds a penalty of 5 s, and sshd blocks an address whose penalties have piled up to 15 s. */
const refusedKeyPauseMs = 5000

/** @param loggedIn whether a login to this box has succeeded before */
export const loginProblem = (errors: string, { host, port, user, folder }: SshTarget, loggedIn: boolean): LoginProblem => {
  const lines = errors.split('\n').map((line) => line.trim())
  const lineWith = (pattern: RegExp): string | undefined => lines.find((line) => pattern.test(line))
  if (/ssh: (?:command )?not found/.test(errors)) return { why: 'ssh was not found; install the OpenSSH client', retry: false }
  const own = lineWith(local)
  if (own !== undefined) return { why: `ssh failed on this machine: ${own}. Fix that file or setting, and retry`, retry: false }
  if (/Host key verification failed|no matching host key type/.test(errors))
    return {
      why: `${host} or a jump host presented an unexpected host key, so nothing was sent; the address may now belong to another machine`,
      // macOS can start sshd before the user data has installed the host key.
      retry: !loggedIn && folder.startsWith('/Users/'),
      advice: "Check the machine's console output for errors in its user data",
    }
  const denied = lineWith(/Permission denied \(|Too many authentication failures/)
  const unknownHost = lineWith(/Could not resolve hostname .*(not known|No address)/)
  const jump = [denied?.includes('@') ? denied : undefined, unknownHost].find((line) => line && !line.includes(`${host}:`))
  if (jump !== undefined) return { why: `the jump host failed: ${jump}. Check its entry in your ssh configuration`, retry: false }
  if (denied !== undefined)
    return {
      why: `${host} refused the lease's key for ${user}: ${denied}`,
      // The key is installed while the machine boots, or after a fleet has handed it out.
      retry: !loggedIn,
      pauseMs: refusedKeyPauseMs,
      advice: 'Check that the image runs cloud-init and allows this user',
    }
  return {
    why: `${user}@${host} port ${port}: ${lines.at(-1) || 'no answer'}`,
    retry: true,
    advice: "Check that this machine can reach the box and is in the backend's sshCidrs",
  }
}
