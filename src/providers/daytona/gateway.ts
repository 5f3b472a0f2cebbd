/** One connection to Daytona's SSH gateway, through the system's OpenSSH client. The token is the user name. */
import { spawn, spawnSync, type ChildProcessWithoutNullStreams } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { shieldedSsh } from '../../lib/door/spawn.ts'
import type { ExecAccess } from '../cloud/exec.ts'
import { hostKeyFormat } from './config.ts'

/** Runs shell text in the sandbox. */
export type Session = (script: string) => ChildProcessWithoutNullStreams

/** Sessions share one connection, so a signal still reaches a command after its token was replaced. */
const options = `
HostKeyAlias gateway
UserKnownHostsFile known_hosts
GlobalKnownHostsFile /dev/null
StrictHostKeyChecking yes
UpdateHostKeys no
BatchMode yes
PubkeyAuthentication no
ControlMaster auto
ControlPath control
ControlPersist 30
RequestTTY no
LogLevel ERROR
ConnectTimeout 15
ServerAliveInterval 15
ServerAliveCountMax 8
`

const tools = ['dd', 'mkfifo', 'setsid']

const explain = (errors: string, host: string): string => {
  if (errors.includes('Host key verification failed'))
    return `${host} presented an unexpected host key, so the token was not sent; check the backend's sshHostKeys`
  if (/ssh: (?:command )?not found/.test(errors)) return 'ssh was not found; install the OpenSSH client'
  const last = errors.trim().split('\n').at(-1)?.trim() || 'the connection was closed'
  return `cannot enter the sandbox through ${host}: ${last}. Check that the sandbox is running, and retry`
}

export const openGateway = async ({ target, token }: ExecAccess, tty: boolean): Promise<Session> => {
  if (token === undefined) throw new Error('Daytona has issued no SSH token for the sandbox; "leasehold status" shows the reason')
  const { host = '', port = '', hostKeys = '' } = target
  const keys = hostKeys.split(',')
  if (![host, port, token].every((word) => /^\w[\w.-]*$/.test(word)) || !keys.every((key) => hostKeyFormat[0].test(key)))
    throw new Error("the address or the host key of Daytona's SSH gateway is malformed")
  // A file keeps the token out of the process list. Paths are relative, because ssh expands them and limits a socket's length.
  const cwd = mkdtempSync(join(tmpdir(), 'leasehold-daytona-'))
  process.on('exit', () => {
    spawnSync('ssh', ['-F', 'config', '-O', 'exit', 'gateway'], { cwd, stdio: 'ignore', timeout: 5000 })
    rmSync(cwd, { recursive: true, force: true })
  })
  writeFileSync(join(cwd, 'config'), `HostName ${host}\nPort ${port}\nUser ${token}${options}`, { mode: 0o600 })
  writeFileSync(join(cwd, 'known_hosts'), keys.map((key) => `gateway ${key}\n`).join(''))
  const session: Session = (script) => spawn('/bin/sh', ['-c', shieldedSsh, 'ssh', '-F', 'config', 'gateway', script], { cwd })

  const needed = [...tools, ...(tty ? ['script'] : [])].join(' ')
  const probe = session(`for tool in ${needed}; do command -v $tool > /dev/null || echo "missing $tool"; done; echo connected`)
  const [output, errors] = await Promise.all([text(probe.stdout), text(probe.stderr)])
  if (!output.includes('connected')) throw new Error(explain(errors.replaceAll(token, '[token]'), host))
  const missing = /^missing (\w+)$/m.exec(output)?.[1]
  if (missing !== undefined) throw new Error(`the sandbox has no ${missing}; choose an image with coreutils and util-linux`)
  return session
}
