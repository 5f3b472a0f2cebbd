/** Starts and stops the temporary coordinator of a rehearsal. */
import { spawn } from 'node:child_process'
import { closeSync, existsSync, openSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Client } from '../../../client/index.ts'
import { clientWith } from '../../../leasing/session.ts'
import { packageFile } from '../../../lib/package.ts'
import type { ResourceIdentity } from '../../../providers/contract.ts'
import { CliError } from '../../support/errors.ts'
import type { Io } from '../../support/io.ts'
import { poll } from '../wait.ts'
import type { Orders } from './child.ts'

export interface Coordinator {
  client: Client
  /** Resolves with the machine whose create the fault `crash` has interrupted. */
  crashed: Promise<ResourceIdentity>
  /** Aborts when the process has ended. */
  ended: AbortSignal
  stop(signal: 'SIGTERM' | 'SIGKILL'): Promise<void>
}

const startMs = 120_000
const stopMs = 30_000

export const startCoordinator = async (io: Io, orders: Orders): Promise<Coordinator> => {
  const fileOf = (name: string): string => join(orders.folder, name)
  const read = (name: string): string => (existsSync(fileOf(name)) ? readFileSync(fileOf(name), 'utf8').trim() : '')
  rmSync(fileOf('serve.url'), { force: true })
  const log = openSync(fileOf('serve.log'), 'a', 0o600)
  const words = [fileURLToPath(packageFile('bin/leasehold')), 'backend', 'test', 'rehearsal', '--child']
  const env = { ...io.environment, LEASEHOLD_NODE: process.execPath }
  // Its own process group keeps Ctrl-C from interrupting a create. It dies when the IPC channel closes.
  const child = spawn('/bin/sh', words, { cwd: io.folder, env, detached: true, stdio: ['ignore', log, log, 'ipc'] })
  closeSync(log)
  const ended = new AbortController()
  const closed = new Promise((resolve) => child.once('close', resolve))
  child.on('error', (error) => ended.abort(error))
  child.once('close', () => ended.abort(new CliError(`the temporary coordinator ended: ${read('serve.log').split('\n').at(-1)}`)))
  const crashed = new Promise<ResourceIdentity>((resolve) => child.once('message', resolve))
  child.send(orders)
  const stop: Coordinator['stop'] = async (signal) => {
    child.kill(signal)
    const late = setTimeout(() => child.kill('SIGKILL'), stopMs)
    await closed
    clearTimeout(late)
  }
  const url = await poll(async () => read('serve.url'), Boolean, { limitMs: startMs, pollMs: 50, signal: ended.signal })
  if (url === '') {
    await stop('SIGKILL')
    throw new CliError(`the temporary coordinator did not start within ${startMs / 1000} s`)
  }
  const origin = 'the temporary coordinator'
  const client = clientWith({ url, origin, connectHint: 'Repeat the test' }, { token: read('admin.token'), hint: origin }, {})
  return { client, crashed, ended: ended.signal, stop }
}
