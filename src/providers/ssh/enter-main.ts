/** The door program of an SSH box; see `enter.ts`. */
import { runMarked } from '../../lib/remote/marked.ts'
import { runDoor, type Relay } from '../../lib/remote/relay.ts'
import { sshSession } from '../../lib/remote/shared-ssh.ts'
import { commandLine, sshCall, type SshTarget } from './client.ts'

await runDoor((relay: Relay<SshTarget>) => {
  const { target } = relay
  return runMarked(relay, {
    name: `SSH session with ${target.host}`,
    where: `over SSH on ${target.host}`,
    folder: target.folder,
    sendsEnvironment: true,
    open: (words, tty, env) => Promise.resolve(sshSession(sshCall(target, { ...process.env, ...env }), commandLine(words), tty)),
  })
})
