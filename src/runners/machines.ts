/** The leases of a runner set and their boxes, through the coordinator. */
import { connect, type Connection } from '../box/connection.ts'
import type { BoxContext } from '../box/context.ts'
import type { ClaimKeeper } from '../leasing/claims.ts'
import { createClaimedLease } from '../leasing/create.ts'
import { keepRenewing } from '../leasing/renew.ts'
import { ApiError, isTransient, messageOf } from '../client/errors.ts'
import { beat } from '../client/heartbeat.ts'
import { patiently } from '../client/index.ts'
import { hasEnded, leasePath, releaseLease } from '../client/leases.ts'
import { removalIsFinal } from '../client/removal.ts'
import { sha256 } from '../lib/sha256.ts'
import { isCapacityCode } from '../model/runners/ceiling.ts'
import { ttlSecondsOf } from '../model/runners/placement.ts'
import { bootSeconds } from '../model/runners/scale.ts'
import type { RunnerSet } from '../model/settings/runners.ts'
import type { LeaseView } from '../model/wire/index.ts'
import { installRunner, runnerEnd, runnerReport, startRunner, surveyBox, type Installed, type Survey } from './box.ts'
import { NoCapacity } from './errors.ts'
import type { Download } from './github/index.ts'
import { pause } from './pause.ts'

export interface KnownLease {
  id: string
  /** `unstarted`: no runner was started in it. `started`: one may have been. */
  stage: 'unstarted' | 'started' | 'ended'
  /** When it entered that stage, in ms. */
  since: number
  /** When its TTL ends, in ms. */
  endsAt: number
  /** The labels of its job, once GitHub has named one. */
  job: Record<string, string> | null
}

export interface Machines {
  /** The set's live leases, and ended ones whose runner may still be registered. */
  list(): Promise<KnownLease[]>
  /**
   * Creates or resumes the lease and installs the runner.
   * @returns a function that starts the runner with its secret; the box stops its job at `stopAt` @throws NoCapacity
   */
  prepare(id: string, how: 'create' | 'resume', signal: AbortSignal): Promise<(secret: string, stopAt: number) => Promise<void>>
  /** Prepares a box that no controller adopts, and inspects it. The caller releases it. */
  trial(id: string, signal: AbortSignal): Promise<Installed & Survey>
  /** The runner's own account of its errors. @throws if the box cannot be read */
  report(id: string, signal: AbortSignal): Promise<string>
  /** Whether the runner still runs, and otherwise how it or its lease ended. @throws if that is unknown */
  check(id: string, signal: AbortSignal): Promise<{ process: 'running' | 'ended' | 'gone'; end: string }>
  /** @throws only if a retry may help */
  label(id: string, labels: Record<string, string>): Promise<void>
  /** Deletes the box. @returns false if the lease was never created */
  release(id: string): Promise<boolean>
  /** Resolves once the deletion of a released box is verified. */
  deleted(id: string, signal: AbortSignal): Promise<void>
}

const pageSize = 500
/** All that a process box inherits. The rest of the environment holds the controller's credentials. */
const inherited = /^(?:PATH|HOME|USER|LOGNAME|SHELL|LANG|LC_\w+|TZ)$/

/** Tells apart sets of the same name. */
export const scopeHash = (set: RunnerSet): string => sha256(`${set.github.url.toLowerCase()} ${set.project}`).slice(0, 16)

/** @param backend as checked at the start, so that a change of the project's default does not move the jobs */
export const createMachines = (
  context: BoxContext,
  keeper: ClaimKeeper,
  set: RunnerSet,
  backend: string,
  downloads: () => Promise<Download[]>,
): Machines => {
  const { client, reporter } = context
  const ttlSeconds = ttlSecondsOf(set)
  // GitHub would report the runner of another organisation's lease as absent, so the labels name the organisation too.
  const labels = { runner_set: set.name, runner_scope: scopeHash(set) }
  const isOwn = (found: Record<string, string>): boolean => Object.entries(labels).every(([key, value]) => found[key] === value)
  const read = async (id: string, signal?: AbortSignal): Promise<LeaseView> =>
    (await client.get<{ lease: LeaseView }>(leasePath(id), { ...patiently, signal })).lease
  const endOf = (lease: LeaseView): string => `its lease is ${lease.state}${lease.failureError === null ? '' : `: ${lease.failureError}`}`

  const enter = (lease: LeaseView, options: { signal: AbortSignal; isNew: boolean }): Promise<Connection> => {
    const isProcess = lease.provider === 'process'
    if (isProcess && !set.allowProcess) throw new Error(`backend "${lease.backend}" uses the process provider, and allowProcess is not set`)
    const environment = Object.fromEntries(Object.entries(context.environment).filter(([name]) => !isProcess || inherited.test(name)))
    return connect({ ...context, environment }, lease, options)
  }
  const create = async (id: string, marks: Record<string, string>, signal: AbortSignal): Promise<LeaseView> => {
    const place = set.fleet === undefined ? { backend, machine: set.machine } : { fleet: set.fleet }
    const request = { ...place, project: set.project, ttlSeconds, idleTimeoutSeconds: bootSeconds, labels: marks, withholdToken: true }
    try {
      return (await createClaimedLease({ client, keeper, reporter, request, id, isFixedID: true, signal })).lease
    } catch (error) {
      const failed = await read(id, signal).catch(() => null)
      throw failed && isCapacityCode(failed.failureCode) ? new NoCapacity(failed.failureError ?? messageOf(error)) : error
    }
  }
  const resume = async (id: string, signal: AbortSignal): Promise<LeaseView> => {
    while ((await read(id, signal)).state === 'provisioning') await pause(1000, signal)
    return beat(client, id, {}, { ...patiently, signal })
  }

  const install = async (lease: LeaseView, signal: AbortSignal): Promise<Installed & { connection: Connection }> => {
    if (lease.ttlSeconds < ttlSeconds)
      throw new Error(`its TTL of ${lease.ttlSeconds} s is too short for jobTimeout. Check the maxTtl of project "${set.project}"`)
    const beats = keepRenewing(context, lease, () => {})
    try {
      const connection = await enter(lease, { signal, isNew: true })
      return { connection, ...(await installRunner(connection, set, downloads, signal)) }
    } finally {
      beats.stop()
    }
  }

  return {
    async list() {
      const live: LeaseView[] = []
      const query = { project: set.project, mine: true, state: 'provisioning,active', limit: pageSize }
      for (let more = true; more;) {
        const { leases } = await client.get<{ leases: LeaseView[] }>('/v1/leases', {
          ...patiently,
          query: { ...query, before: live.at(-1)?.id },
        })
        live.push(...leases)
        more = leases.length === pageSize
      }
      const known = live
        .filter((lease) => isOwn(lease.labels))
        .map((lease): KnownLease => {
          const isStarted = lease.idleTimeoutSeconds >= lease.ttlSeconds
          const since = Date.parse(isStarted ? lease.lastTouchedAt : lease.createdAt)
          const endsAt = Date.parse(lease.createdAt) + lease.ttlSeconds * 1000
          const { repository = '', workflow = '', job } = lease.labels
          const stage = isStarted ? 'started' : 'unstarted'
          return { id: lease.id, stage, since, endsAt, job: job === undefined ? null : { repository, workflow, job } }
        })
      const ended = keeper.store
        .list()
        .claims.filter((claim) => isOwn(claim.labels) && claim.coordinator === client.url && !known.some(({ id }) => id === claim.leaseID))
      return [
        ...known,
        ...ended.map(({ leaseID: id }): KnownLease => ({ id, stage: 'ended', since: Date.now(), endsAt: Infinity, job: null })),
      ]
    },

    async prepare(id, how, signal) {
      const lease = await (how === 'create' ? create(id, labels, signal) : resume(id, signal))
      const { connection, folder } = await install(lease, signal)
      return async (secret, stopAt) => {
        // From here on the lease needs no heartbeat, so a job outlives the controller.
        await beat(client, id, { idleTimeoutSeconds: lease.ttlSeconds }, { ...patiently, signal })
        await startRunner(connection, set, { folder, secret, stopAt, signal: AbortSignal.timeout(60_000) })
      }
    },

    async trial(id, signal) {
      // `runner_set` attributes the cost. Without `runner_scope`, no controller takes the lease for a runner.
      const lease = await create(id, { runner_set: set.name, runner_check: set.name }, signal)
      const { connection, ...installed } = await install(lease, signal)
      return { ...installed, ...(await surveyBox(connection, set, signal)) }
    },

    report: async (id, signal) => runnerReport(await enter(await read(id, signal), { signal, isNew: false }), signal),

    async check(id, signal) {
      const lease = await read(id, signal)
      if (hasEnded(lease)) return { process: 'gone', end: endOf(lease) }
      const end = await runnerEnd(await enter(lease, { signal, isNew: false }), signal)
      return end === null ? { process: 'running', end: '' } : { process: 'ended', end }
    },

    async label(id, added) {
      await client.call('POST', `${leasePath(id)}/labels`, { ...patiently, body: { labels: added } }).catch((error: unknown) => {
        if (isTransient(error)) throw error
        reporter.warn(`the job of ${id} was not recorded: ${messageOf(error)}`)
      })
    },

    async release(id) {
      let exists = true
      try {
        // A box whose lease has ended is being deleted already, or an operator has chosen to retain it.
        if (!hasEnded(await read(id))) await releaseLease(client, id, { delete: true })
      } catch (error) {
        // Its create never arrived.
        if (!(error instanceof ApiError && error.code === 'not_found')) throw error
        exists = false
      }
      const found = keeper.store.read(id)
      if (found.kind === 'claim') await keeper.drop(found.claim)
      return exists
    },

    async deleted(id, signal) {
      while (!(await removalIsFinal(client, await read(id, signal)))) await pause(2000, signal)
    },
  }
}
