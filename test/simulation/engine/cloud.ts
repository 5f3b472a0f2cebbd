/**
 * An in-memory cloud that misbehaves within the provider contract. Responses are lost, late or never sent; deletions are accepted but not
 * done; listings lose pages, repeat and lag; tags are copied and names reused. It knows the ground truth, which no engine sees.
 */
import type {
  CallContext,
  CreateOutcome,
  CreateRequest,
  FindOutcome,
  InspectOutcome,
  ListingItem,
  Provider,
  ReadOutcome,
  RemoveOutcome,
  ResourceIdentity,
} from '../../../src/providers/contract.ts'
import type { Chance } from './random.ts'
import { makeStrangers, survivorDeeds, type Deed } from './strangers.ts'
import { found, listed, makeThings, memberKind, ownerKind, worldScope, type Disks, type Thing } from './things.ts'

export const providerName = 'process'
const createDeadlineMs = 60_000
const pageSize = 2
const topology = { order: [ownerKind, memberKind], companions: [memberKind], disks: [memberKind] }

export interface Nature {
  /** The percentage of calls that misbehave. */
  lies: number
  visibilitySeconds: number
  disks: Disks
  /**
   * The longest delay before a created resource appears. It breaks the contract if it exceeds the deadline, or the visibility window for a
   * dead caller.
   */
  lateMs: number
  /** Others change a disk right after its machine is deleted. */
  rescues?: boolean
  /** Labels that a policy adds to every new resource. */
  companyTags?: Record<string, string>
  /** A returned box of a pool can be wiped. */
  wipes?: boolean
  /** The engine may repeat an ambiguous create. */
  repeatable?: boolean
  /** Machines destroy themselves after their lifetime. `fixed`: that time cannot be moved. */
  backstop?: 'movable' | 'fixed'
}

export interface LyingCloud {
  provider: Provider
  things: Thing[]
  /** Every resource that a delete call named, in order. */
  deleteCalls: ResourceIdentity[]
  /** Until then, every listing fails on its first page. */
  failListingsUntil(at: number): void
  /** Stops all faults and delays. */
  calm(): void
  exists(thing: Thing): boolean
  /** How many disks were changed that way. */
  rescued(): number
  byImmutableId(id: string): Thing | undefined
  /** Performs a third party's action. @returns false if no resource is suitable */
  meddle(deed: Deed): boolean
}

/** @param now the store's time in ms */
export const lyingCloud = (chance: Chance, nature: Nature, now: () => number): LyingCloud => {
  const account = makeThings(nature.disks, now, nature.companyTags)
  const { all: things, exists, visible, living, byImmutableId, end } = account
  const meddle = makeStrangers(chance, account, now)
  let calmed = false
  let rescued = 0
  let listingsFailUntil = 0
  const deleteCalls: ResourceIdentity[] = []
  /** Calls that hang until their connection is cut. */
  const hung: ((error: Error) => void)[] = []
  const hangs = (): Promise<never> => new Promise((_, reject) => hung.push(reject))
  const visibilityMs = nature.visibilitySeconds * 1000
  const lies = (): boolean => !calmed && chance.chance(nature.lies)
  const backstops = new Map<Thing, NodeJS.Timeout>()
  const arm = (machine: Thing, ms: number): void => {
    clearTimeout(backstops.get(machine))
    if (nature.backstop)
      backstops.set(
        machine,
        setTimeout(() => machine.endsAt === null && end(machine, 0, 'backstop'), ms),
      )
  }
  const rearm: Provider['rearm'] = async ({ immutableId }, seconds) => {
    const machine = byImmutableId(immutableId)
    if (machine) arm(machine, seconds * 1000)
  }
  const pause = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms))
  const make = (request: CreateRequest, delayMs: number): Thing => {
    const machine = account.make(request, delayMs, calmed ? 0 : chance.pick(visibilityMs + 1))
    if (!backstops.has(machine)) arm(machine, delayMs + request.maximumLifetimeSeconds * 1000)
    return machine
  }
  const created = (machine: Thing): CreateOutcome => ({ kind: 'created', resource: machine.resource, ready: true })
  const create = async (request: CreateRequest): Promise<CreateOutcome> => {
    if (!lies()) return created(make(request, 0))
    const how = chance.weighted({
      refused: 3,
      'lost before': 3,
      'lost after': 4,
      'lost after, with its name': 2,
      'thrown after': 2,
      'not ready': 2,
      slow: 2,
      'hangs before': 1,
      'hangs after': 3,
      'surfaces late': 3,
    })
    switch (how) {
      case 'refused':
        return { kind: 'rejected', code: 'quota', message: 'no room' }
      case 'lost before':
        return { kind: 'uncertain', message: 'the answer was lost', resource: null }
      case 'lost after':
        make(request, 0)
        return { kind: 'uncertain', message: 'the answer was lost', resource: null }
      case 'lost after, with its name':
        return { kind: 'uncertain', message: 'the answer was lost', resource: make(request, 0).resource }
      case 'thrown after':
        make(request, 0)
        throw new Error('socket hang up')
      case 'not ready':
        return { kind: 'created', resource: make(request, 0).resource, ready: false }
      case 'slow': {
        const machine = make(request, 0)
        await pause(chance.pick(createDeadlineMs + 30_000))
        return created(machine)
      }
      case 'hangs before':
        return hangs()
      case 'hangs after':
        make(request, 0)
        return hangs()
      case 'surfaces late':
        make(request, chance.pick(nature.lateMs + 1))
        return chance.chance(50) ? hangs() : { kind: 'uncertain', message: 'the answer was lost', resource: null }
    }
  }
  const find = async (ref: string): Promise<FindOutcome> => {
    if (lies()) {
      const how = chance.weighted({ incomplete: 4, throws: 2, hangs: 1 })
      if (how === 'incomplete') return { kind: 'incomplete', why: 'a page failed' }
      if (how === 'throws') throw new Error('socket hang up')
      return hangs()
    }
    // A resource with unreadable tags may belong to anyone, which is not the same as having no tags.
    if (things.some((thing) => !thing.readable && thing.resource.kind === ownerKind && visible(thing)))
      return { kind: 'incomplete', why: 'the tags of a box can not be read' }
    const mine = things.filter((thing) => thing.tags.ref === ref && thing.readable && thing.resource.kind === ownerKind && visible(thing))
    return { kind: 'complete', found: mine.map(found), contradictions: [] }
  }
  const inspect = async (token: string): Promise<InspectOutcome> => {
    if (lies()) return { kind: 'incomplete', why: 'a page failed' }
    const members = living().filter((thing) => thing.token === token)
    return { kind: 'complete', members: members.map(found) }
  }
  const read = async (resource: ResourceIdentity): Promise<ReadOutcome> => {
    if (lies()) {
      const how = chance.weighted({ unknown: 4, throws: 2, slow: 2, hangs: 1 })
      if (how === 'unknown') return { kind: 'unknown', error: 'internal error' }
      if (how === 'throws') throw new Error('socket hang up')
      if (how === 'hangs') return hangs()
      await pause(chance.pick(25_000))
    }
    const same = living().find((thing) => thing.resource.nativeId === resource.nativeId && thing.resource.location === resource.location)
    if (same === undefined) return { kind: 'absent', proof: `the cloud answers "not found" for ${resource.nativeId}`, contradictions: [] }
    if (same.resource.immutableId !== resource.immutableId) return { kind: 'replaced', why: 'another immutable id', isOriginalGone: true }
    return { kind: 'present', found: found(same), contradictions: [] }
  }
  const remove = async (resource: ResourceIdentity): Promise<RemoveOutcome> => {
    const same = living().find((thing) => thing.resource.immutableId === resource.immutableId)
    if (same === undefined) return { kind: 'gone', requestId: null }
    if (same.locked) return { kind: 'blocked', by: 'termination protection' }
    if (!lies()) {
      end(same, 0, 'engine')
      return chance.chance(50) ? { kind: 'gone', requestId: null } : { kind: 'accepted', requestId: 'req' }
    }
    const how = chance.weighted({
      'takes its time': 4,
      'accepted, not done': 3,
      'error before': 3,
      'error after': 3,
      'thrown after': 2,
      denied: 1,
      later: 2,
      blocked: 1,
      slow: 2,
      'hangs before': 1,
      'hangs after': 2,
    })
    switch (how) {
      case 'takes its time':
        end(same, chance.pick(20_000), 'engine')
        return { kind: 'accepted', requestId: 'req' }
      case 'accepted, not done':
        return { kind: 'accepted', requestId: 'req' }
      case 'error before':
        return { kind: 'unknown', error: 'internal error' }
      case 'error after':
        end(same, 0, 'engine')
        return { kind: 'unknown', error: 'internal error' }
      case 'thrown after':
        end(same, 0, 'engine')
        throw new Error('socket hang up')
      case 'denied':
        return { kind: 'denied', permission: 'box:delete' }
      case 'later':
        return { kind: 'retryLater', why: 'too many requests', afterSeconds: null }
      case 'blocked':
        return { kind: 'blocked', by: 'a lock' }
      case 'slow':
        end(same, 0, 'engine')
        await pause(chance.pick(40_000))
        return { kind: 'gone', requestId: null }
      case 'hangs before':
        return hangs()
      case 'hangs after':
        end(same, 0, 'engine')
        return hangs()
    }
  }
  const listCell = async function* (location: string, kind: string): AsyncGenerator<ListingItem> {
    const state = (kindOfState: 'complete' | 'partial' | 'denied', pages: number): ListingItem => ({
      type: 'coverage',
      coverage: {
        location,
        kind,
        pages,
        state:
          kindOfState === 'complete'
            ? { kind: 'complete' }
            : kindOfState === 'partial'
              ? { kind: 'partial', why: 'a page failed' }
              : { kind: 'denied', permission: `${kind}:list` },
      },
    })
    if (now() < listingsFailUntil) return yield state('partial', 1)
    // Only resources with a ref, readable or not, are listed.
    const all = things.filter(
      (thing) =>
        thing.resource.kind === kind &&
        thing.resource.location === location &&
        visible(thing) &&
        !(thing.readable && thing.tags.ref === null),
    )
    const pages: Thing[][] = []
    for (let at = 0; at < all.length; at += pageSize) pages.push(all.slice(at, at + pageSize))
    const how = lies() ? chance.weighted({ partial: 4, denied: 1, repeats: 2, slow: 2, hangs: 1, throws: 1 }) : 'plain'
    if (how === 'denied') return yield state('denied', 0)
    if (how === 'throws') throw new Error('socket hang up')
    if (how === 'hangs') await hangs()
    if (how === 'slow') await pause(chance.pick(20_000))
    const fails = how === 'partial' ? chance.pick(pages.length + 1) : pages.length
    for (const page of pages.slice(0, fails)) yield { type: 'page', location, kind, resources: page.map(listed) }
    if (how === 'repeats' && pages[0]) yield { type: 'page', location, kind, resources: pages[0].map(listed) }
    yield state(how === 'partial' ? 'partial' : 'complete', Math.max(1, fails))
  }

  const provider: Provider = {
    name: providerName,
    ownerKind,
    visibilitySeconds: nature.visibilitySeconds,
    createDeadlineSeconds: createDeadlineMs / 1000,
    callDeadlineSeconds: 30,
    marginSeconds: 5,
    backstop: nature.backstop ? 'destroys' : 'none',
    ...(nature.repeatable === true ? { createIsRepeatable: true } : {}),
    locations: ['here'],
    kinds: [ownerKind, memberKind],
    scope: async () => {
      if (lies() && chance.chance(20)) return { kind: 'unknown', error: 'internal error' }
      return { kind: 'known', scope: worldScope, description: 'a lying account' }
    },
    parseConfig: (config) => (config ?? {}) as Record<string, unknown>,
    create: (request) => create(request),
    find: (ref) => find(ref),
    read: (resource) => read(resource),
    remove: (resource) => {
      deleteCalls.push(resource)
      const answer = remove(resource)
      const rescues = nature.rescues === true && !calmed && resource.kind === ownerKind
      if (rescues && meddle(chance.of(survivorDeeds))) rescued++
      return answer
    },
    async *list(locations: readonly string[], _config: Record<string, unknown>, { signal }: CallContext) {
      for (const location of locations)
        for (const kind of [ownerKind, memberKind]) {
          signal.throwIfAborted()
          yield* listCell(location, kind)
        }
    },
    ...(nature.disks === 'group' ? { topology: () => topology, inspect: ({ attemptToken }) => inspect(attemptToken) } : {}),
    ...(nature.backstop === 'fixed' ? {} : { rearm }),
    ...(nature.wipes
      ? { wipe: { clear: async () => ({ kind: 'wiped' }), leftovers: async () => ({ kind: 'complete', left: [], looked: 'everywhere' }) } }
      : {}),
    access: (resource) => ({ kind: 'session', folder: `/nowhere/${resource.nativeId}`, machineID: 'none', bootID: 'none' }),
    doctor: async () => [],
  }
  return {
    provider,
    things,
    deleteCalls,
    failListingsUntil(at) {
      listingsFailUntil = at
    },
    calm() {
      calmed = true
      for (const thing of things) Object.assign(thing, { readable: true, locked: false })
      for (const cut of hung.splice(0)) cut(new Error('connection reset'))
    },
    exists,
    rescued: () => rescued,
    byImmutableId,
    meddle,
  }
}
