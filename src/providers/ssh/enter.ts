/** Runs a command on a machine over SSH. The CLI connects by itself, so no byte of a command passes through the coordinator. */
import { type ChildProcess, execFile } from 'node:child_process'
import { existsSync, renameSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { type DoorOptions, holderVariables, spawnDoor } from '../../lib/door/spawn.ts'
import type { Access } from '../../model/wire/index.ts'
import { hostAlias, knownHostsFile, sshCall, type SshTarget } from './client.ts'

export { signalDoor as signalInBox } from '../../lib/door/spawn.ts'

export interface EnterOptions extends DoorOptions {
  /** The lease's private key. The pinned host key is written beside it. */
  keyFile?: string
}

/** Checks the address, which ssh may put into a `ProxyCommand`, and pins the host key. */
const pin = (access: Access, { keyFile }: EnterOptions): SshTarget => {
  if (access.kind !== 'ssh') throw new TypeError('the box is not an SSH box')
  if (keyFile === undefined || !existsSync(keyFile))
    throw new Error('its private SSH key is not in this data folder; run the command where the lease was created')
  if (![access.host, access.user].every((word) => /^[\w:][\w.:-]*$/.test(word)) || /[\r\n]/.test(access.hostKey))
    throw new Error(`its SSH address ${JSON.stringify(`${access.user}@${access.host}`)} or its host key is malformed`)
  const file = join(dirname(keyFile), knownHostsFile)
  writeFileSync(`${file}.${process.pid}`, `${hostAlias} ${access.hostKey}\n`, { mode: 0o600 })
  renameSync(`${file}.${process.pid}`, file)
  return { ...access, keyFile }
}

/** Logs in once and runs nothing. Null means that it worked. */
export const probe = (access: Access, options: EnterOptions, signal: AbortSignal): Promise<{ why: string; retry: boolean } | null> => {
  const target = pin(access, options)
  const { args, cwd } = sshCall(target, 'true')
  return new Promise((resolve) => {
    execFile('ssh', args, { cwd, env: options.env, signal }, (error, _stdout, stderr) => {
      if (error === null) return resolve(null)
      if (error.code === 'ENOENT') return resolve({ why: 'ssh was not found; install the OpenSSH client', retry: false })
      if (stderr.includes('Host key verification failed'))
        return resolve({
          why: `${target.host} or a jump host presented an unexpected host key, so nothing was sent; the address may now belong to another machine`,
          retry: false,
        })
      const last = stderr.trim().split('\n').at(-1)?.trim() || 'no answer'
      resolve({ why: `${target.user}@${target.host} port ${target.port}: ${last}`, retry: true })
    }).stdin?.end()
  })
}

/** The exit status is the command's, 126 if it is not executable, 127 if it is not found, or 125 if the connection failed. */
export const spawnInBox = (access: Access, command: string[], options: EnterOptions = {}): ChildProcess =>
  spawnDoor(import.meta.url, pin(access, options), command, { ...options, variables: holderVariables(options) })
