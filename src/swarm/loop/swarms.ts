/**
 * An installation's Swarms, each identified by its cluster id. Names are only how the settings and the app set refer to them. An
 * unreachable Swarm is unknown and delays no other. Two names for one Swarm are a settings error, and neither is used.
 */
import { errorText } from '../../lib/redact.ts'
import { hex } from '../../lib/ids.ts'
import { withDeadline } from '../../lib/deadline.ts'
import { sameSwarm } from '../model/places.ts'
import { renewEveryMs } from '../model/controller-lease.ts'
import type { ControllerMode } from '../model/controller.ts'
import type { AppSetSource } from '../model/records.ts'
import { createSwarm, type EngineCalls, type InfoOutcome, type Swarm } from '../docker/index.ts'
import { ownKeys } from '../controller/identity.ts'
import { createController, type ControllerSession } from '../controller/session.ts'
import { recordPlaces } from '../volumes/places.ts'
import type { LoopContext } from './context.ts'
import { createSnapshots } from './snapshots.ts'
import { recordOwned, reportReplaced } from './owned.ts'
import { createSlots } from '../../lib/slots.ts'
import { createVolumeLocks } from './volume-locks.ts'
import type { SwarmPlace, FoundSwarm, Swarms } from './swarm-place.ts'

const answerMs = 30_000
const writesAtOnce = 4
/** A write renews the lease first if the last renewal is this old. */
const freshMs = 30_000

interface SwarmState {
  name: string
  swarm: Swarm
  place: SwarmPlace | null
  nodes: number | null
  error: string | null
  session: ControllerSession | null
  standing: ControllerMode | null
  askedMs: number | null
  lookedAt: number | null
  busy: number
  asking: Promise<void> | null
}

export interface SwarmsOptions {
  engines: ReadonlyMap<string, EngineCalls>
  appSet: AppSetSource
  /** Called when the permission to write there changes. */
  changed(name: string, clusterId: string, before: ControllerMode | null, now: ControllerMode): Promise<void>
}

const same = (a: ControllerMode | null, b: ControllerMode): boolean =>
  a !== null &&
  a.mode === b.mode &&
  (a.mode === 'act' || b.mode === 'act' ? true : a.code === b.code && a.rival?.instance === b.rival?.instance)

export const createSwarms = (context: LoopContext, options: SwarmsOptions): Swarms => {
  const { store, identity, time, log, signal } = context
  const all = [...options.engines].map(([name, engine]): SwarmState => ({
    name,
    swarm: createSwarm(engine),
    place: null,
    nodes: null,
    error: null,
    session: null,
    standing: null,
    askedMs: null,
    lookedAt: null,
    busy: 0,
    asking: null,
  }))
  const trustedKeys = () => store.read((session) => ownKeys(session, identity.instanceUid))

  const clusterIds = () => new Map(all.map((one) => [one.name, one.place?.clusterId ?? null]))

  const twins = (): Map<string, string[]> =>
    new Map(
      sameSwarm(all.flatMap((one) => (one.place === null ? [] : [{ name: one.name, clusterId: one.place.clusterId }]))).flatMap(
        ({ names }) => names.map((name): [string, string[]] => [name, names]),
      ),
    )
  const twinText = (names: readonly string[]): string =>
    `${names.map((name) => `"${name}"`).join(' and ')} refer to the same Swarm: keep only one of them in the settings`

  const problem = (one: SwarmState): string | null => {
    const names = twins().get(one.name)
    return names === undefined ? one.error : twinText(names)
  }

  const found = (name: string): FoundSwarm => {
    const one = all.find((each) => each.name === name)
    if (one === undefined)
      return { kind: 'unknown', why: name === '' ? 'no Swarm is configured' : `Swarm "${name}" is not configured`, asked: true }
    const why = problem(one)
    if (why !== null) return { kind: 'unknown', why, asked: true }
    return one.place === null
      ? { kind: 'unknown', why: 'the Swarm has not been contacted yet', asked: false }
      : { kind: 'found', place: one.place }
  }

  const closeSession = async (one: SwarmState): Promise<void> => {
    const { session } = one
    one.session = null
    one.standing = null
    await session?.close()
  }

  const asked = (one: SwarmState): Promise<InfoOutcome> =>
    withDeadline('the Swarm', answerMs, signal, (limited) => one.swarm.info({ signal: limited })).catch((error: unknown): InfoOutcome => ({
      kind: 'unknown',
      error: errorText(error),
    }))

  let naming = Promise.resolve()
  const ask = async (one: SwarmState): Promise<void> => {
    const info = await asked(one)
    one.lookedAt = await store.now()
    if (info.kind !== 'manager') {
      one.error = info.kind === 'unknown' ? info.error : info.why
      return
    }
    one.error = null
    one.nodes = info.nodes
    if (one.place?.clusterId === info.clusterId) return
    // The name now points to a different Swarm, so discard the previous one's state.
    await closeSession(one)
    const { clusterId } = info
    const { swarm, name } = one
    const snapshots = createSnapshots({
      swarm,
      clusterId,
      trustedKeys,
      observed: ({ objects: { services }, tasks }) => recordPlaces(store, { swarm, clusterId, signal }, { services, tasks }),
      ended: (snapshot) => recordOwned(context, { name, swarm, clusterId }, snapshot),
      monotonic: () => time.monotonic(),
      signal,
    })
    // One Swarm at a time, or one that was only renamed could stay reported. The report comes first, so that a failed one is retried.
    const turn = naming.then(async () => {
      await reportReplaced(context, clusterIds().set(name, clusterId))
      one.place = { name, swarm, clusterId, snapshots, slots: createSlots(writesAtOnce), volumeLocks: createVolumeLocks() }
    })
    naming = turn.catch(() => {})
    await turn
  }

  const tickSession = async (one: SwarmState): Promise<void> => {
    const { place, swarm } = one
    if (place === null || twins().has(one.name)) return closeSession(one)
    // An unreachable Swarm's lease is not renewed, so writes stop after half its TTL.
    if (one.error !== null) return
    const { clusterId } = place
    one.session ??= createController({
      store,
      swarm,
      clusterId,
      identity,
      appSet: options.appSet,
      replicaId: context.replicaId,
      nonce: hex(12),
      monotonic: () => time.monotonic(),
      signal,
    })
    const now = await one.session.tick()
    const before = one.standing
    one.standing = now
    if (!same(before, now)) await options.changed(one.name, clusterId, before, now)
  }

  /** One at a time for each Swarm, so that a lease is not renewed concurrently. */
  const begin = (one: SwarmState, holding: boolean): Promise<void> => {
    one.askedMs = time.monotonic()
    one.asking ??= (async () => {
      await ask(one)
      if (holding) await tickSession(one)
    })()
      .catch((error: unknown) => {
        one.error = errorText(error)
        if (!signal.aborted) log.warn({ swarm: one.name, error: one.error }, 'failed to contact a Swarm')
      })
      .finally(() => (one.asking = null))
    return one.asking
  }

  const due = (one: SwarmState, holding: boolean): boolean => {
    if (one.askedMs === null || (holding && one.session === null && one.place !== null && problem(one) === null)) return true
    const soon = one.busy > 0 || one.error !== null || one.standing?.mode !== 'act'
    return time.monotonic() - one.askedMs >= (soon ? renewEveryMs.sweeping : renewEveryMs.idle)
  }

  const oneOf = (place: SwarmPlace): SwarmState | undefined => all.find((one) => one.place === place)

  return {
    found,
    clusterIds,
    places: () => all.flatMap((one) => (one.place === null || problem(one) !== null ? [] : [one.place])),
    tick(holding) {
      for (const one of all) if (one.asking === null && due(one, holding)) void begin(one, holding)
    },
    async find(name) {
      const one = all.find((each) => each.name === name)
      if (one !== undefined && (one.place === null || one.error !== null)) await (one.asking ?? begin(one, false))
      return found(name)
    },
    async writer(place, isLeader, passSignal) {
      const one = oneOf(place)
      if (one?.session == null) return { kind: 'may-not', why: 'this process is not active on the Swarm yet', soon: true }
      if (one.asking !== null) await one.asking
      if (one.askedMs === null || time.monotonic() - one.askedMs >= freshMs) await begin(one, true)
      const { session } = one
      const standing = session?.standing()
      if (session === null || standing === undefined || !isLeader())
        return { kind: 'may-not', why: 'another process is now active', soon: true }
      if (standing.mode === 'report')
        return { kind: 'may-not', why: standing.why, soon: standing.code === 'standing-by' || standing.code === 'no-answer' }
      return {
        kind: 'may',
        context: {
          swarm: place.swarm,
          clusterId: place.clusterId,
          controllerId: identity.controllerId,
          signer: identity.signer,
          trustedKeys: await trustedKeys(),
          epoch: standing.epoch,
          ownsLease: () => oneOf(place)?.session === session && session.ownsLease() && isLeader(),
          now: () => store.now(),
          signal: passSignal,
        },
      }
    },
    renewedMs: (place) => oneOf(place)?.session?.renewedMs() ?? null,
    confirmAppSet: (place) => oneOf(place)?.session?.confirmAppSet(),
    views: () =>
      all.map((one) => ({
        name: one.name,
        clusterId: one.place?.clusterId ?? null,
        nodes: one.nodes,
        error: problem(one) ?? (one.place === null ? 'the Swarm has not been contacted yet' : null),
        standing: one.standing,
        lookedAt: one.lookedAt,
      })),
    async during(place, work) {
      const one = oneOf(place)
      if (one === undefined) return work()
      one.busy++
      try {
        return await work()
      } finally {
        one.busy--
      }
    },
    async settled() {
      await Promise.all(all.flatMap((one) => (one.asking === null ? [] : [one.asking])))
    },
    async leave() {
      for (const one of all) {
        await one.asking
        await closeSession(one).catch((error: unknown) => log.debug({ error: errorText(error) }, 'failed to release a controller lease'))
      }
    },
  }
}
