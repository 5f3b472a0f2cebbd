/** Implements `service.ts` on any replica: from the database, and for plans and history from its own snapshot of the Swarm. */
import { auditOperator } from '../../engine/operator-audit.ts'
import { event } from '../../engine/record.ts'
import { uuidv7Hex } from '../../lib/ids.ts'
import { LeaseholdError } from '../../model/errors.ts'
import type { Application } from '../model/app-set.ts'
import type { OldVolume } from '../model/diff/volumes.ts'
import type { DeclaredRelease } from '../model/places.ts'
import {
  applicationRow,
  appSetRow,
  countPush,
  listApplications,
  lockApplication,
  requestSync,
  type ApplicationRow,
} from '../../store/swarm/applications.ts'
import { prunedByApplication } from '../../store/swarm/removals.ts'
import { readObstacles } from '../../store/obstacles.ts'
import { appendEvents } from '../../store/events.ts'
import type { AppSetKeeper } from './app-set.ts'
import type { LoopContext } from './context.ts'
import type { DeclaredFrom } from '../model/holds.ts'
import { historyOf } from './history.ts'
import { missingImages, replacementsOf } from './preflight.ts'
import { imagesToDeploy, planApplication, planView } from './plan.ts'
import { renderApplication } from './render.ts'
import type { PlanAnswer, PruneService, RequestView, StatusView } from './service.ts'
import type { Sources } from './sources.ts'
import type { FoundSwarm, Swarms } from './swarm-place.ts'
import { about } from './status-events.ts'
import { applicationView, diffView, passes, statusView } from './views.ts'
import { readLocations } from './writers.ts'
import { createImages } from '../apply/images.ts'
import { sweepOfApplication } from '../sweep/views.ts'
import { findOldVolume, planWithOldVolumes } from '../volumes/old.ts'
import type { Reach } from '../volumes/reach.ts'
import { withReusedVolumes } from '../volumes/reused.ts'
import { explainPrune, overrideBlock } from '../sweep/requests.ts'

const sharedSnapshotMs = 1000

export interface ServiceParts {
  context: LoopContext
  keeper: AppSetKeeper
  sources: Sources
  swarms: Swarms
  reach: Reach
  /** Wakes the loop, in case this process is the leader. */
  wake(): void
}

const specOf = (row: ApplicationRow): Application => JSON.parse(row.spec) as Application

const declaredBy = (rows: readonly ApplicationRow[]): DeclaredRelease[] =>
  rows.flatMap(({ application, declared, declared_from: from }) =>
    declared === null || from === null
      ? []
      : (JSON.parse(declared) as string[]).map((release) => ({
          clusterId: (JSON.parse(from) as DeclaredFrom).clusterId,
          release,
          application,
        })),
  )

/** A requested plan starts no job, so for nodes that it cannot reach it relies on the last reconciliation. */
const lastCheckOf = (row: ApplicationRow, volume: string): OldVolume => {
  const entries = (diffView(row).releases ?? []).flatMap((one) => one.entries)
  const wasAbsent = entries.some(({ kind, name, action }) => kind === 'volume' && name === volume && action === 'update')
  return wasAbsent
    ? { state: 'absent' }
    : { state: 'unknown', where: 'this plan could not check every node; "leasehold swarm status" shows the last check' }
}

export const createPruneService = (parts: ServiceParts): PruneService => {
  const { context, keeper, sources, swarms } = parts
  const { store, controllerId, identity } = context
  const rows = (): Promise<ApplicationRow[]> => store.read((session) => listApplications(session, controllerId))

  const unknownName = async (name: string): Promise<never> => {
    const { appSet } = await status()
    // Only a loaded app set can show that the application does not exist.
    if (appSet.loadedAt === null)
      throw new LeaseholdError(
        'not_ready',
        `application "${name}" is unknown because the app set has not loaded yet; retry in a moment, or see "leasehold swarm status"`,
      )
    throw new LeaseholdError('not_found', `application "${name}" is not in the app set`)
  }
  const rowOf = async (name: string): Promise<ApplicationRow> =>
    (await store.read((session) => applicationRow(session, controllerId, name))) ?? unknownName(name)

  const status = async (): Promise<StatusView> => {
    const [row, all] = await store.read((session) =>
      Promise.all([appSetRow(session, controllerId), listApplications(session, controllerId)]),
    )
    return statusView(controllerId, row, all.map(applicationView), await store.now(), keeper.view())
  }

  const placeOf = async (row: ApplicationRow): Promise<Extract<FoundSwarm, { kind: 'found' }>['place']> => {
    const found = await swarms.find(specOf(row).swarm)
    if (found.kind === 'found') return found.place
    throw new LeaseholdError('not_ready', `cannot reach the Swarm of ${row.application}: ${found.why}`)
  }

  const planOne = async (
    row: ApplicationRow,
    all: readonly ApplicationRow[],
    askedMs: number,
    signal: AbortSignal,
  ): Promise<PlanAnswer> => {
    const application = specOf(row)
    const failed = (error: string, faults: readonly never[] = []): PlanAnswer => ({
      kind: 'failed',
      application: row.application,
      error,
      faults,
    })
    const found = await swarms.find(application.swarm)
    if (found.kind !== 'found') return failed(`cannot reach the Swarm: ${found.why}`)
    const rendered = await renderApplication(sources, application, row.spec_hash, null, signal, askedMs)
    if (!rendered.ok) return { kind: 'failed', application: row.application, error: rendered.error, faults: rendered.faults }
    const { clusterId, snapshots, swarm } = found.place
    const hasDeparted = (name: string): boolean => !all.some((one) => one.application === name && one.state !== 'draining')
    const around = { clusterId, controllerId, signer: identity.signer, others: declaredBy(all), hasDeparted }
    const snapshot = await snapshots.after(askedMs)
    const readOnly = { ...around, swarm, signal, trustedKeys: [], epoch: 0, ownsLease: () => false, now: () => store.now() }
    const now = await store.now()
    const obstacles = await store.read((session) => readObstacles(session, now))
    const locations = await readLocations(store, found.place, rendered.rendered, signal)
    const planned = await planWithOldVolumes(
      (oldVolumes) => planApplication(application, rendered.rendered, snapshot, { ...around, oldVolumes, locations, obstacles }),
      async (volume) => {
        const old = await findOldVolume(parts.reach, readOnly, snapshot.observation.tasks, volume)
        return old.state === 'unknown' ? lastCheckOf(row, volume.name) : old
      },
    )
    const images = createImages({ swarm, signal }, context.logins?.(application.registryAuth), [])
    const refusals = [...planned.refusals, ...(await images.problems(imagesToDeploy(planned.parts)))]
    for (const part of planned.parts) {
      const missing = await missingImages(images, replacementsOf(part, planned, snapshot.observation))
      for (const { text } of missing) part.notes.push({ code: 'warning', text })
    }
    return { kind: 'plan', plan: planView(application, await withReusedVolumes(context, { ...planned, refusals }, snapshot, now), now) }
  }

  return {
    status,
    pruned: () => store.read((session) => prunedByApplication(session, controllerId)),
    async pushed() {
      await store.write((tx) => countPush(tx, controllerId))
      parts.wake()
    },
    async applications(filter = {}) {
      return (await rows()).map(applicationView).filter((one) => passes(one, filter))
    },
    async application(name) {
      return applicationView(await rowOf(name))
    },
    async plan(name, signal = context.signal) {
      const all = await rows()
      const wanted = name === undefined ? all : [all.find((row) => row.application === name) ?? (await rowOf(name))]
      const askedMs = context.time.monotonic()
      const plans = await Promise.all(wanted.map((row) => planOne(row, all, askedMs, signal)))
      const sweeps = (await status()).sweeps.map((sweep) => (name === undefined ? sweep : sweepOfApplication(sweep, name)))
      return [...plans, ...sweeps.filter(({ items }) => items.length > 0).map((sweep): PlanAnswer => ({ kind: 'prune', sweep }))]
    },

    explain: async (key) => explainPrune(store, await status(), key),

    async letPass(name, { actor, reason }) {
      const row = await rowOf(name)
      return overrideBlock(store, await status(), actor, row, reason)
    },
    async apply(name, { approve, pull, actor }) {
      if (pull && approve !== undefined)
        throw new LeaseholdError('bad_request', 'pull cannot be combined with approve, because a plan does not show the digests of tags')
      if (approve !== undefined && !/^[0-9a-f]{64}$/.test(approve))
        throw new LeaseholdError('bad_request', `"${approve.slice(0, 100)}" is not a plan hash: use the 64 hex digits shown in the plan`)
      await rowOf(name)
      const answer = await store.write(async (tx) => {
        const row = await lockApplication(tx, controllerId, name)
        if (row === undefined || row.state === 'draining') return null
        const waiting = row.request === null ? null : (JSON.parse(row.request) as RequestView)
        if (waiting !== null && waiting.approve === (approve ?? null) && (waiting.pull || !pull))
          return { request: waiting, coalesced: true }
        const request: RequestView = {
          id: `rq_${uuidv7Hex(tx.now)}`,
          by: actor.name,
          at: tx.now,
          approve: approve ?? null,
          ...(pull && { pull }),
        }
        await requestSync(tx, controllerId, name, JSON.stringify(request))
        await auditOperator(tx, actor, { project: null, scope: null }, { action: 'application-request', application: name, ...request })
        await appendEvents(tx, [event(tx, 'application.requested', { plan: request.approve }, about(name, actor.name))])
        return { request, coalesced: false }
      })
      if (answer === null) throw new LeaseholdError('not_found', `the application "${name}" left the app set`)
      parts.wake()
      return answer
    },
    async diff(name) {
      return diffView(await rowOf(name))
    },
    async history(name) {
      const row = await rowOf(name)
      const { snapshots, clusterId } = await placeOf(row)
      const { records } = await snapshots.within(sharedSnapshotMs)
      if (records.kind !== 'read') throw new LeaseholdError('not_ready', `cannot read the records on Swarm ${clusterId}: ${records.error}`)
      return historyOf(records.records, controllerId, name)
    },
    async swarms() {
      const shown = (await status()).swarms
      if (shown.length > 0) return [...shown]
      return swarms.views()
    },
  }
}
