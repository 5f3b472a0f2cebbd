/** Finds a box's address and logs in. */
import { existsSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { messageOf } from '../client/errors.ts'
import { patiently } from '../client/index.ts'
import { formatDuration } from '../lib/duration.ts'
import { closeShared } from '../lib/remote/shared-ssh.ts'
import { stopAdvice } from '../model/lease/stopped.ts'
import type { LoginProblem } from '../lib/remote/transport.ts'
import type { AccessAnswer, LeaseView } from '../model/wire/index.ts'
import type { BoxContext } from './context.ts'
import { BoxError } from './errors.ts'
import { describeEnd } from './lease/explain-end.ts'
import { askProvider, isGone, leasePath } from './lease/get.ts'
import { createLink, type Link } from './link.ts'
import { containerStartOf, waitForSetup } from './setup.ts'
import { loadTransport } from './transport.ts'

export interface ConnectOptions {
  signal: AbortSignal
  /** The caller has just created the lease, so its box may still be booting. */
  isNew?: boolean
  /** The caller wants the box's files, so no error advises deleting it. */
  isReading?: boolean
  /** How long a login is retried. Default: 5 minutes. */
  connectTimeoutMs?: number | undefined
  /** `warn` enters a box whose setup script failed, so that it can be inspected. */
  failedSetup?: 'fail' | 'warn'
}

export const defaultConnectMs = 300_000
const newTokens = 2

/** Later sessions log in again. Those that are open continue. */
export const dropSharedConnection = ({ claims }: BoxContext, lease: LeaseView): void =>
  closeShared(claims.privateFiles(lease.id).folder, 'stop')

const cannotEnterText = ({ id, slug }: LeaseView, why: string): string => `cannot enter the box of lease ${id} (${slug}): ${why}`

/**
 * Retries, because sshd or a new node's kubelet can start, and a granted key arrive, after the lease is active. The address is read again
 * each time, because it can change.
 * @throws BoxError box_dead, login_failed, setup_failed
 */
export const logIn = async (context: BoxContext, lease: LeaseView, options: ConnectOptions): Promise<Link> => {
  const { client, claims, environment, folder, reporter } = context
  const { signal, isNew = false, connectTimeoutMs = defaultConnectMs } = options
  const privateFolder = claims.privateFiles(lease.id).folder
  // The caller releases a lease that it created.
  const advice = isNew || options.isReading ? '' : `; release the lease with ${stopAdvice(lease)}`
  const failure = (why: string, code: 'login_failed' | 'box_dead' = 'login_failed'): BoxError =>
    new BoxError(code, cannotEnterText(lease, why) + advice, { why })

  const checkBox = async () => {
    const { lease: latest, answered } = await askProvider(client, lease)
    if (!isGone(latest)) return { warning: latest.accessWarning, answered }
    // An expired lease stays active until its deletion has begun.
    const end = latest.state === 'active' ? await describeEnd(client, latest, 'ended', Date.now()) : null
    const why = latest.failureError ?? end ?? `the lease is ${latest.state}`
    throw new BoxError('box_dead', cannotEnterText(lease, why), { why })
  }

  const findBox = async (token: 'current' | 'new') => {
    const request = { ...patiently, query: token === 'new' ? { renew: 'true' } : {}, deadlineMs: 30_000, signal }
    const { access, holder, setupFolder } = await client.get<AccessAnswer>(`${leasePath(lease.id)}/access`, request)
    if (access.kind === 'none')
      throw new BoxError('login_failed', `cannot run commands in lease ${lease.id} (${lease.slug}): ${access.why}`)
    if (!existsSync(folder)) throw new BoxError('login_failed', `the working directory ${folder} no longer exists: change to another one`)
    const isRemote = access.kind === 'ssh' || access.kind === 'exec'
    // Without a token of its own, a remote box must not get that of an outer `run`.
    const own = { env: { ...environment, LEASEHOLD_LEASE_TOKEN: holder?.leaseToken }, lease: lease.id }
    const enter = { cwd: folder, ...(holder || isRemote ? own : { env: environment }), ...(isRemote && { privateFolder }) }
    const transport = await (context.transport ?? loadTransport)(access)
    return { link: createLink(transport, access, enter, failure), setupFolder }
  }

  const waitedForSetup = async ({ open, shell, access }: Link, setupFolder: string): Promise<boolean> => {
    try {
      const startedAt = await containerStartOf(access, signal)
      const workFolder = shell(signal).folder
      return await waitForSetup({ folder: setupFolder, workFolder, notes: privateFolder, startedAt, open, signal, reporter })
    } catch (error) {
      if (options.failedSetup !== 'warn' || signal.aborted) throw error
      reporter.warn(messageOf(error))
      return false
    }
  }

  let deadline = performance.now() + connectTimeoutMs
  const isPod = lease.provider === 'kubernetes'
  const way = isPod ? 'exec' : 'SSH'
  const isFromPool = isNew && lease.fleet !== null
  // A pool's box may have died while it waited, and a login to a dead address would only time out.
  let health = isFromPool ? await checkBox() : { warning: null, answered: false }
  let refused: LoginProblem | null = null
  for (let tries = 0, tokens = 0; ; tries += 1) {
    const { link, setupFolder }: Awaited<ReturnType<typeof findBox>> = await findBox(refused ? 'new' : 'current').catch(
      async (error: unknown) => {
        signal.throwIfAborted()
        if (tries > 0) await checkBox()
        throw refused ? failure(refused.why) : error
      },
    )
    if (health.warning !== null && !link.needsLogin) throw failure(health.warning, 'box_dead')
    const problem: LoginProblem | null = await link.logIn(signal)
    signal.throwIfAborted()
    if (problem === null) {
      if (setupFolder === undefined || !(await waitedForSetup(link, setupFolder))) return link
      // A connection keeps the groups that its user had at login, and the script may have added some.
      dropSharedConnection(context, lease)
      deadline = performance.now() + connectTimeoutMs
      continue
    }
    if (tries % 5 === 0 || !problem.retry) health = await checkBox()
    // A box that is not new has booted already, so a warning from its provider means that waiting will not help.
    const isFinal = !isNew || (isFromPool && health.answered)
    if (health.warning !== null && isFinal && (problem.retry || problem.tokenRefused || isPod)) throw failure(health.warning, 'box_dead')
    if (problem.tokenRefused) tokens += 1
    refused = problem.tokenRefused && tokens <= newTokens ? problem : null
    if (refused) continue
    if (!problem.retry) throw failure(problem.why)
    if (performance.now() > deadline)
      throw failure(`no ${way} connection within ${formatDuration(connectTimeoutMs)} (${problem.why}). ${health.warning ?? problem.advice}`)
    if (tries === 0)
      reporter.info(lease.fleet === null || isPod ? `waiting for ${way} (${problem.why})` : 'waiting for the box to install the SSH key')
    const pauseMs = problem.pauseMs ?? Math.min(500 * (tries + 1), 3000)
    await sleep(pauseMs, undefined, { signal }).catch(() => signal.throwIfAborted())
  }
}
