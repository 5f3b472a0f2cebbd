/** The main step: leases a box, starts the heartbeats and runs the `run` input. It runs without installed dependencies. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, openSync, readFileSync, writeFileSync } from 'node:fs'
import { constants } from 'node:os'
import { join } from 'node:path'
import { messageOf } from '../src/client/errors.ts'
import { createClient } from '../src/client/index.ts'
import { newCreateKey, type Lease, type LeaseholdClient, type LeaseRequest } from '../src/client/public.ts'
import { checkAccess } from '../src/box/lease/get.ts'
import { findCli, installClientFor, writeCommands } from './cli.ts'
import { connect } from './connect.ts'
import { readRequest, readRunOptions } from './inputs.ts'
import { findRunner } from './job.ts'
import { addPath, childEnvironment, fail, input, mask, runnerVariable, saveState, say, setOutputs, warn } from './runner.ts'

const stopSignals = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const
const cancelled = new AbortController()
for (const signal of stopSignals) process.on(signal, () => cancelled.abort(new Error(`cancelled by ${signal}`)))

const createLease = (client: LeaseholdClient, request: LeaseRequest): Promise<Lease> => {
  const key = newCreateKey()
  // Saved before the request, so that the post step can cancel it even if this process is killed.
  saveState({ ...key })
  return client.lease(request, {
    key,
    signal: cancelled.signal,
    onAccepted: ({ lease, leaseToken }) => {
      mask(leaseToken)
      saveState({ leaseToken })
      say(`created lease ${lease.id} (${lease.slug}); waiting for its box`)
    },
  })
}

/** How many dead boxes of a fleet are replaced. */
const mostReplacements = 5

/** A fleet's box may have died while it waited. */
const leaseWorkingBox = async (client: LeaseholdClient, request: LeaseRequest): Promise<Lease> => {
  for (let replaced = 0; ; replaced += 1) {
    const lease = await createLease(client, request)
    if (lease.view.fleet === null || replaced === mostReplacements) return lease
    const holder = createClient({
      url: client.url,
      origin: 'input "url"',
      token: lease.leaseToken,
      tokenHint: '',
      environment: process.env,
    })
    const { failureError, accessWarning } = await checkAccess(holder, lease.view)
    const why = failureError ?? accessWarning
    // A warning that returns with the next box is about the backend, and may not keep this job out.
    if (why === null || (failureError === null && replaced > 0)) return lease
    warn(`the box of lease ${lease.id} from fleet ${lease.view.fleet} cannot be used, so another is taken: ${why}`)
    await lease.release({ delete: true })
    saveState({ leaseToken: '' })
  }
}

/** The process shares no pipe with this step, or the runner would wait for it. It keeps the variable by which the runner finds orphans. */
const startHeartbeats = async (url: string, lease: Lease, folder: string): Promise<void> => {
  const log = join(folder, 'heartbeat.log')
  const child = spawn(process.execPath, [join(import.meta.dirname, 'heartbeat.ts'), lease.id, folder, JSON.stringify(findRunner())], {
    env: { ...childEnvironment(), LEASEHOLD_URL: url, LEASEHOLD_TOKEN: lease.leaseToken },
    stdio: ['ignore', 'ignore', openSync(log, 'a'), 'ipc'],
    detached: true,
  })
  await Promise.race([once(child, 'message'), once(child, 'disconnect')])
  if (!child.connected) throw new Error(`failed to start the heartbeats: ${readFileSync(log, 'utf8')}`)
  child.disconnect()
  child.unref()
  lease.detach()
}

/** The runner signals only this process, so signals are passed on. @returns the script's exit status */
const runScript = async (folder: string, bin: string, options: string[]): Promise<number> => {
  const script = join(folder, 'run.sh')
  writeFileSync(script, input('run'))
  // The inputs say everything about this script, and none of them can approve .leasehold.yml.
  const child = spawn(join(bin, 'leasehold-shell'), [script, '--no-defaults', ...options], {
    env: childEnvironment(),
    stdio: ['ignore', 1, 2],
  })
  for (const signal of stopSignals) process.on(signal, () => child.kill(signal))
  const [status, signal] = (await once(child, 'exit')) as [number, NodeJS.Signals | null]
  return signal === null ? status : 128 + constants.signals[signal]
}

try {
  if (process.platform === 'win32') throw new Error('Windows runners are not supported: use a Linux runner')
  const [request, options, client] = [readRequest(), await readRunOptions(), connect()]
  const cli = await findCli(cancelled.signal)
  await installClientFor(request.provider ?? '', cli, cancelled.signal)
  const folder = mkdtempSync(join(runnerVariable('RUNNER_TEMP'), 'leasehold-'))
  saveState({ folder })
  const lease = await leaseWorkingBox(client, request)
  await startHeartbeats(client.url, lease, folder)
  await installClientFor(lease.view.provider, cli, cancelled.signal)
  const bin = writeCommands(folder, cli, client.url, lease)
  addPath(bin)
  setOutputs({ id: lease.id, slug: lease.view.slug, 'lease-token': lease.leaseToken, bin })
  say(`lease ${lease.id} is ready`)
  cancelled.signal.throwIfAborted()
  const status = input('run') === '' ? 0 : await runScript(folder, bin, options)
  if (status !== 0)
    fail(
      `the script exited with status ${status}${status === 125 ? ', or Leasehold could not run it or save its results; see the log' : ''}`,
    )
  process.exitCode = status
} catch (error) {
  fail(messageOf(error))
}
