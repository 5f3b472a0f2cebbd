/** Daytona's SSH gateway, through the system's OpenSSH client. The token is the user name. */
import { renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { makeFolder } from '../../lib/make-folder.ts'
import { collect } from '../../lib/remote/marks.ts'
import { closeShared, isShared, socketName, type SshCall, sshLogin, sshSession } from '../../lib/remote/shared-ssh.ts'
import type { Channel, LoginProblem, TransportOptions } from '../../lib/remote/transport.ts'
import type { ExecAccess } from '../cloud/exec.ts'
import { hostKeyFormat } from './config.ts'

/** Runs shell text in the sandbox. */
export type Session = (script: string) => Channel

const settings = `
HostKeyAlias gateway
UserKnownHostsFile known_hosts
GlobalKnownHostsFile /dev/null
StrictHostKeyChecking yes
UpdateHostKeys no
BatchMode yes
PubkeyAuthentication no
LogLevel ERROR
ConnectTimeout 15
ServerAliveInterval 15
ServerAliveCountMax 7
`

const gatewayCall = ({ target, token }: ExecAccess, { env, privateFolder: folder }: TransportOptions): SshCall => {
  if (folder === undefined) throw new TypeError('the lease has no private folder')
  if (token === undefined) throw new Error('Daytona has issued no SSH token for the sandbox; "leasehold status" shows the reason')
  const { host = '', port = '', hostKeys = '' } = target
  const keys = hostKeys.split(',')
  if (![host, port, token].every((word) => /^\w[\w.-]*$/.test(word)) || !keys.every((key) => hostKeyFormat[0].test(key)))
    throw new Error("the address or the host key of Daytona's SSH gateway is malformed")
  makeFolder(folder, 0o700)
  const write = (name: string, text: string): void => {
    writeFileSync(join(folder, `${name}.${process.pid}`), text, { mode: 0o600 })
    renameSync(join(folder, `${name}.${process.pid}`), join(folder, name))
  }
  // A file keeps the token out of the process list.
  write('config', `HostName ${host}\nPort ${port}\nUser ${token}${settings}`)
  write('known_hosts', keys.map((key) => `gateway ${key}\n`).join(''))
  return { folder, socket: socketName(target), args: ['-F', 'config', 'gateway'], env }
}

/** Sessions share one connection, so a signal still reaches a command after its token was replaced. */
export const openGateway = (access: ExecAccess, options: TransportOptions): Session => {
  const call = gatewayCall(access, options)
  return (script) => sshSession(call, script)
}

const explain = (errors: string, host: string): LoginProblem => {
  if (errors.includes('Host key verification failed'))
    return { why: `${host} presented an unexpected host key, so the token was not sent; check the backend's sshHostKeys`, retry: false }
  if (/ssh: (?:command )?not found/.test(errors)) return { why: 'ssh was not found; install the OpenSSH client', retry: false }
  const last = errors.trim().split('\n').at(-1)?.trim() || 'the connection was closed'
  return {
    why: `cannot enter the sandbox through ${host}: ${last}. Check that the sandbox is running, and retry`,
    retry: false,
    // The gateway may close the connection of a revoked token without a reason.
    tokenRefused: !/connect to host|Could not resolve/.test(errors),
  }
}

/** How long an earlier connection may take to answer before a new one replaces it. */
const reusedMs = 10_000

/** Logs in, and checks that the sandbox has the programs that a command needs. */
export const loginToGateway = async (access: ExecAccess, options: TransportOptions, signal: AbortSignal): Promise<LoginProblem | null> => {
  const call = gatewayCall(access, options)
  const problem = (errors: string): LoginProblem => explain(errors.replaceAll(access.token ?? '', '[token]'), access.target['host'] ?? '')
  const reused = await isShared(call)
  const refused = reused ? null : await sshLogin(call, signal)
  if (refused !== null) return problem(refused)
  const tools = `dd mkfifo setsid${process.stdin.isTTY && process.stdout.isTTY ? ' script' : ''}`
  const check = sshSession(call, `for tool in ${tools}; do command -v $tool > /dev/null || echo "missing $tool"; done; echo connected`)
  const { output, errors } = await collect(check, '', reused ? AbortSignal.any([signal, AbortSignal.timeout(reusedMs)]) : signal)
  if (!output.includes('connected')) {
    closeShared(call.folder, 'stop')
    return reused && !signal.aborted ? loginToGateway(access, options, signal) : problem(errors)
  }
  const missing = /^missing (\w+)$/m.exec(output)?.[1]
  return missing === undefined
    ? null
    : { why: `the sandbox has no ${missing}; choose an image with coreutils and util-linux`, retry: false }
}
