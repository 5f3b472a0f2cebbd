/** The resources of the faulty cloud, with the ground truth that no engine sees. */
import type { ScopeId } from '../../../src/model/ids.ts'
import type { CreateRequest, FoundResource, ListedResource, ResourceIdentity } from '../../../src/providers/contract.ts'

export const worldScope = 'lying:one' as ScopeId
export const ownerKind = 'box'
export const memberKind = 'disk'

/** A cloud resource with its ground truth. */
export interface Thing {
  resource: ResourceIdentity
  /** Who created it: an attempt, a third party copying a managed resource with its tags, or a third party reusing only its name. */
  maker: 'ours' | 'copy' | 'stranger'
  /** The token of the attempt that really created it. Null: none did. */
  token: string | null
  ref: string
  tags: { ref: string | null; installation: string | null; attempt: string | null; mac: string | null }
  readable: boolean
  labels: Record<string, string>
  name: string
  attachedTo: string[]
  /** Deleting the machine deletes what is attached to it. */
  cascades: boolean
  existsAt: number
  visibleAt: number
  /** Null: not deleted. */
  endsAt: number | null
  /** Who deleted it. */
  endedBy: 'engine' | 'stranger' | 'backstop' | null
  /** It has termination protection. */
  locked?: boolean
}

/** Whether a machine has a disk, and how that is deleted: with the machine, by a later sweep, or as a member of its group. */
export type Disks = 'none' | 'cascade' | 'left behind' | 'group'

export interface Things {
  all: Thing[]
  exists: (thing: Thing) => boolean
  /** Whether listings show it too. */
  visible: (thing: Thing) => boolean
  living: () => Thing[]
  byImmutableId: (id: string) => Thing | undefined
  add: (thing: Omit<Thing, 'endsAt' | 'endedBy' | 'readable'>) => Thing
  identity: (kind: string, nativeId: string, location: string) => ResourceIdentity
  /**
   * Creates a request's resources, at most once per token. @param delayMs until it exists. @param lagMs from then until a listing shows it
   */
  make: (request: CreateRequest, delayMs: number, lagMs: number) => Thing
  end: (thing: Thing, delayMs: number, by: NonNullable<Thing['endedBy']>) => void
}

export const found = (thing: Thing): FoundResource => ({
  resource: thing.resource,
  tags: thing.readable ? thing.tags : { ref: null, installation: null, attempt: null, mac: null },
  fixedAttemptToken: thing.token,
  providerState: thing.endsAt === null ? 'running' : 'terminating',
  existence: thing.endsAt === null ? 'exists' : 'going',
  labels: thing.readable ? thing.labels : null,
  reportOnly: null,
  name: thing.name,
  attachedTo: [...thing.attachedTo],
})
export const listed = (thing: Thing): ListedResource => ({
  ...found(thing),
  name: thing.name,
  createdAt: thing.existsAt,
  labels: thing.readable ? thing.labels : null,
  attachedTo: [...thing.attachedTo],
  reportOnly: null,
})

export const makeThings = (disks: Disks, now: () => number, companyTags = {}): Things => {
  const all: Thing[] = []
  let serial = 0
  const exists = (thing: Thing): boolean => thing.existsAt <= now() && (thing.endsAt === null || thing.endsAt > now())
  const living = (): Thing[] => all.filter(exists)
  const byImmutableId = (id: string): Thing | undefined => all.find((thing) => thing.resource.immutableId === id)

  const add: Things['add'] = (thing) => {
    const made: Thing = { ...thing, readable: true, endsAt: null, endedBy: null }
    all.push(made)
    return made
  }
  const identity: Things['identity'] = (kind, nativeId, location) => ({
    scope: worldScope,
    location,
    kind,
    nativeId,
    immutableId: `#${++serial}`,
    facts: {},
  })
  const make: Things['make'] = (request, delayMs, lagMs) => {
    const before = all.find((thing) => thing.token === request.attemptToken && thing.resource.kind === ownerKind)
    if (before) return before
    const existsAt = now() + delayMs
    const base = {
      maker: 'ours' as const,
      token: request.attemptToken,
      ref: request.ref,
      tags: { ref: request.ref, installation: request.installation, attempt: request.attemptToken, mac: request.mac },
      labels: { ...request.labels, ...companyTags },
      name: request.name,
      cascades: disks === 'cascade',
      existsAt,
      visibleAt: existsAt + lagMs,
    }
    const machine = add({
      ...base,
      resource: identity(ownerKind, `${request.ref}-${request.attemptNumber}`, request.location),
      attachedTo: [],
    })
    if (disks !== 'none')
      add({
        ...base,
        resource: identity(memberKind, `${machine.resource.nativeId}-disk`, request.location),
        attachedTo: [machine.resource.nativeId],
      })
    return machine
  }
  const end: Things['end'] = (thing, delayMs, by) => {
    thing.endsAt = now() + delayMs
    thing.endedBy = by
    for (const other of all) {
      if (other === thing || !other.attachedTo.includes(thing.resource.nativeId) || other.maker !== thing.maker) continue
      if (other.cascades && other.endsAt === null) Object.assign(other, { endsAt: thing.endsAt, endedBy: by })
      other.attachedTo = other.attachedTo.filter((id) => id !== thing.resource.nativeId)
    }
  }

  const visible = (thing: Thing): boolean => exists(thing) && thing.visibleAt <= now()
  return { all, exists, visible, living, byImmutableId, add, identity, make, end }
}
