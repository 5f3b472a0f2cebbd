/** Conformance of listings: groups, coverage, ownership evidence, and that a failure never looks empty. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import type { Contradiction, Coverage, CreateRequest, ListedResource, Provider, ResourceIdentity } from '../../providers/contract.ts'
import { letterFirst } from '../../lib/ids.ts'
import type { Ref } from '../../model/ids.ts'
import { context, createRequest, created, deleteFully } from './request.ts'
import type { ConformanceTraits, ConformanceWorld } from './world.ts'

export interface Listing {
  resources: ListedResource[]
  coverage: Coverage[]
  contradictions: Contradiction[]
}

export const listAll = async (
  provider: Provider,
  config: Record<string, unknown>,
  signal: AbortSignal = context().signal,
  locations = provider.locations,
): Promise<Listing> => {
  const listing: Listing = { resources: [], coverage: [], contradictions: [] }
  if (!provider.list) throw new Error(`${provider.name} can't list`)
  for await (const item of provider.list(locations, config, { signal })) {
    if (item.type === 'page') {
      expect(item.resources.filter((one) => one.resource.kind !== item.kind || one.resource.location !== item.location)).toEqual([])
      listing.resources.push(...item.resources)
    } else if (item.type === 'coverage') listing.coverage.push(item.coverage)
    else if (item.type === 'contradiction') listing.contradictions.push(item.contradiction)
  }
  return listing
}

export const listingConformance = (name: string, setup: () => Promise<ConformanceWorld>, traits: ConformanceTraits): void => {
  describe(`${name}: a listing`, () => {
    let world: ConformanceWorld
    let provider: Provider
    const make = async (changes: Partial<CreateRequest> = {}) => {
      const request = createRequest(provider, world.config, changes)
      return { request, resource: created(await provider.create(request, context())) }
    }
    const list = (signal?: AbortSignal) => listAll(provider, world.config, signal)
    const groupOf = ({ resources }: Listing, request: CreateRequest): ListedResource[] =>
      resources.filter((one) => one.tags.ref === request.ref && one.tags.attempt === request.attemptToken)
    const removeForGood = (resource: ResourceIdentity): Promise<void> => deleteFully(world, resource)

    beforeEach(async () => {
      world = await setup()
      provider = world.provider
    })
    afterEach(() => world.dispose())

    it('has one complete coverage for each location and kind, even if it is empty', async () => {
      const cells = provider.locations.flatMap((location) => provider.kinds.map((kind) => `${location} ${kind} complete`))
      const empty = await list()
      expect(empty.coverage.map(({ location, kind, state }) => `${location} ${kind} ${state.kind}`).toSorted()).toEqual(cells.toSorted())
      await make()
      const { coverage } = await list()
      expect(coverage.map(({ location, kind, state }) => `${location} ${kind} ${state.kind}`).toSorted()).toEqual(cells.toSorted())
      expect(provider.kinds[0]).toBe(provider.ownerKind)
    })

    it('shows an owner with its identity, tags and fixed attempt token', async () => {
      const { request, resource } = await make()
      await make()
      const owners = groupOf(await list(), request).filter((one) => one.resource.kind === provider.ownerKind)
      expect(owners).toHaveLength(1)
      expect(owners[0]).toMatchObject({
        resource,
        name: request.name,
        tags: {
          ref: request.ref,
          installation: request.installation,
          attempt: request.attemptToken,
          mac: provider.writesMac ? request.mac : null,
        },
        fixedAttemptToken: request.attemptToken,
        existence: 'exists',
        reportOnly: null,
      })
      expect(owners[0]?.labels).toMatchObject(request.labels)
      expect(owners[0]?.createdAt).toBeGreaterThan(0)
    })

    it('agrees with reads', async () => {
      const { request } = await make()
      for (const { resource, tags, fixedAttemptToken, providerState, existence } of groupOf(await list(), request)) {
        const read = await provider.read(resource, world.config, context())
        expect(read).toMatchObject({ kind: 'present', found: { resource, tags, fixedAttemptToken, providerState, existence } })
      }
    })

    it('shows tags and attachments on every member of a group', async () => {
      const { request, resource } = await make()
      const group = groupOf(await list(), request)
      expect(
        group.filter(
          (one) =>
            one.fixedAttemptToken !== (traits.tokenless?.includes(one.resource.kind) ? null : request.attemptToken) ||
            one.tags.installation !== request.installation ||
            one.tags.mac !== (provider.writesMac ? request.mac : null),
        ),
      ).toEqual([])
      const attached = group.filter((one) => !traits.unattached?.includes(one.resource.kind))
      const byId = new Map(attached.map((one) => [one.resource.nativeId, one]))
      const standsOn = (id: string, seen: string[] = []): boolean =>
        id === resource.nativeId || (!seen.includes(id) && (byId.get(id)?.attachedTo ?? []).some((next) => standsOn(next, [...seen, id])))
      expect([...byId.keys()].filter((id) => !standsOn(id))).toEqual([])
    })

    it('shows two attempts of one ref as two groups', async () => {
      const one = await make()
      const two = await make({ ref: one.request.ref, installation: one.request.installation, attemptNumber: 2 })
      const listing = await list()
      const [first, second] = [groupOf(listing, one.request), groupOf(listing, two.request)]
      expect(first.length).toBe(second.length)
      const ids = [...first, ...second].map((member) => member.resource.immutableId)
      expect(new Set(ids).size).toBe(ids.length)
    })

    it('omits resources without a ref', async () => {
      const unmanaged = await world.unmanaged()
      const { resources, contradictions } = await list()
      const ids = [...resources.map((one) => one.resource.immutableId), ...contradictions.map((one) => one.nativeId)]
      expect(ids).not.toContain(unmanaged.identity.immutableId)
      expect(ids).not.toContain(unmanaged.identity.nativeId)
    })

    it('shows a copy without a fixed attempt token, or as a contradiction', async () => {
      const { request, resource } = await make()
      const copy = await world.copy(resource)
      const listing = await list()
      const listed = listing.resources.find((one) => one.resource.nativeId === copy)
      const contradiction = listing.contradictions.find((one) => one.nativeId === copy)
      expect([listed, contradiction].filter((one) => one !== undefined)).toHaveLength(1)
      if (listed) expect([listed.tags.ref, listed.fixedAttemptToken]).toEqual([request.ref, null])
      else expect(contradiction?.why).toContain(request.ref)
      const original = listing.resources.find((one) => one.resource.immutableId === resource.immutableId)
      expect(original?.fixedAttemptToken).toBe(request.attemptToken)
    })

    it.each([' r000000abcd1', 'R000000ABCD1', 'x'])('shows the malformed ref %j as it is', async (ref) => {
      const id = await world.tagged(ref)
      const { resources, contradictions } = await list()
      const listed = resources.find((one) => one.resource.nativeId === id)
      const contradiction = contradictions.find((one) => one.nativeId === id)
      if (listed) expect([listed.tags.ref, listed.fixedAttemptToken]).toEqual([ref, null])
      else expect(contradiction?.why).toContain(ref)
    })

    it('reports a failure as partial, with the reason, and never as empty', async () => {
      const { request } = await make()
      const mend = await world.breakListing()
      const { coverage } = await list()
      const cell = coverage.find(({ location, kind }) => location === provider.locations[0] && kind === provider.ownerKind)
      expect(cell?.state.kind).toBe('partial')
      expect(cell?.state.kind === 'partial' && cell.state.why).toMatch(/\w/)
      const cells = coverage.map((one) => `${one.location} ${one.kind}`)
      expect(new Set(cells).size).toBe(provider.locations.length * provider.kinds.length)
      expect(cells).toHaveLength(provider.locations.length * provider.kinds.length)
      // `find` must report the same failure.
      expect((await provider.find(request.ref, world.config, context())).kind).toBe('incomplete')
      await mend()
      const mended = await list()
      expect(mended.coverage.filter(({ state }) => state.kind !== 'complete')).toEqual([])
      expect(groupOf(mended, request).length).toBeGreaterThan(0)
    })

    it('reports nothing as complete in an aborted call', async () => {
      await make()
      const { coverage } = await list(AbortSignal.abort()).catch(() => ({ coverage: [] }))
      expect(coverage.filter(({ state }) => state.kind === 'complete')).toEqual([])
    })

    it('omits a deleted resource, and keeps the others', async () => {
      const [one, two] = [await make(), await make()]
      await removeForGood(one.resource)
      const listing = await list()
      const left = groupOf(listing, one.request).filter(
        (member) => member.resource.kind === provider.ownerKind && member.existence !== 'gone',
      )
      expect(left).toEqual([])
      expect(groupOf(listing, two.request).length).toBeGreaterThan(0)
    })

    it('reports only the documented states', async () => {
      const [one, two] = [await make(), await make()]
      await world.kill(two.resource)
      const seen = (await list()).resources
      expect(seen.some((member) => member.resource.immutableId === one.resource.immutableId)).toBe(true)
      for (const { providerState, existence } of seen)
        expect([world.states[providerState] ?? []].flat(), providerState).toContain(existence)
    })

    if (traits.tagsCanHide) {
      it('makes find incomplete while a machine has unreadable tags', async () => {
        const { request, resource } = await make()
        await world.hideTags?.(resource)
        expect(await provider.find(request.ref as Ref, world.config, context())).toMatchObject({ kind: 'incomplete' })
        await removeForGood(resource)
        expect(await provider.find(request.ref as Ref, world.config, context())).toMatchObject({ kind: 'complete', found: [] })
      })

      it('reports unreadable tags as null', async () => {
        const { resource } = await make()
        await world.hideTags?.(resource)
        const { resources } = await list()
        const hidden = resources.find((one) => one.resource.immutableId === resource.immutableId)
        expect(hidden).toMatchObject({ labels: null, tags: { ref: null, installation: null, attempt: null } })
      })
    }

    it('shows each resource once across several pages', async () => {
      const ref = letterFirst(12) as Ref
      const installation = createRequest(provider, world.config).installation
      const made = []
      for (let attemptNumber = 1; attemptNumber <= 7; attemptNumber += 1)
        made.push((await make({ ref, installation, attemptNumber })).resource.immutableId)
      const ids = (await list()).resources
        .filter((one) => one.tags.ref === ref && one.resource.kind === provider.ownerKind)
        .map((one) => one.resource.immutableId)
      expect(ids.toSorted()).toEqual(made.toSorted())
    })
  })
}
