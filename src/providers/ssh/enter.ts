/** Runs a command on a machine over SSH. The CLI connects by itself, so no byte of a command passes through the coordinator. */
import type { ChildProcess } from 'node:child_process'
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Open } from '../../lib/remote/marked.ts'
import { isShared, sshLogin, sshSession } from '../../lib/remote/shared-ssh.ts'
import { type DoorOptions, holderVariables, type LoginProblem, spawnDoor } from '../../lib/remote/spawn.ts'
import type { Access } from '../../model/wire/index.ts'
import { commandLine, hostAlias, keyFile, knownHostsFile, sshCall, type SshTarget } from './client.ts'
import { loginProblem } from './login-errors.ts'

export { signalDoor as signalInBox } from '../../lib/remote/spawn.ts'

/** Checks the address, which ssh may put into a `ProxyCommand`, and pins the host key. */
const pin = (access: Access, { privateFolder }: DoorOptions): SshTarget => {
  if (access.kind !== 'ssh') throw new TypeError('the box is not an SSH box')
  if (privateFolder === undefined || !existsSync(join(privateFolder, keyFile)))
    throw new Error('its private SSH key is not in this data folder; run the command where the lease was created')
  if (![access.host, access.user].every((word) => /^[\w:][\w.:-]*$/.test(word)) || /[\r\n]/.test(access.hostKey))
    throw new Error(`its SSH address ${JSON.stringify(`${access.user}@${access.host}`)} or its host key is malformed`)
  const [file, line] = [join(privateFolder, knownHostsFile), `${hostAlias} ${access.hostKey}\n`]
  if (!existsSync(file) || readFileSync(file, 'utf8') !== line) {
    writeFileSync(`${file}.${process.pid}`, line, { mode: 0o600 })
    renameSync(`${file}.${process.pid}`, file)
  }
  return { ...access, privateFolder }
}

export const login = async (access: Access, options: DoorOptions, signal: AbortSignal): Promise<LoginProblem | 'reused' | null> => {
  const target = pin(access, options)
  const call = sshCall(target, options.env)
  if (await isShared(call)) return 'reused'
  const errors = await sshLogin(call, signal)
  const marker = join(target.privateFolder, 'logged-in')
  if (errors !== null) return loginProblem(errors, target, existsSync(marker))
  writeFileSync(marker, '')
  return null
}

export const connect = (access: Access, options: DoorOptions): Promise<Open> => {
  const call = sshCall(pin(access, options), options.env)
  return Promise.resolve((words) => Promise.resolve(sshSession(call, commandLine(words))))
}

/** The exit status is the command's, 126 if it is not executable, 127 if it is not found, or 125 if the connection failed. */
export const spawnInBox = (access: Access, command: string[], options: DoorOptions = {}): ChildProcess =>
  spawnDoor(import.meta.url, pin(access, options), command, { ...options, variables: holderVariables(options) })
