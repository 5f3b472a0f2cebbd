/** The tests that every provider must pass. A provider supplies a `ConformanceWorld`, which acts on the service without the provider. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { letterFirst } from '../../lib/ids.ts'
import type { Ref } from '../../model/ids.ts'
import type { CreateRequest, FoundResource, Provider, ResourceIdentity } from '../../providers/contract.ts'
import { shapeOf } from '../../model/removal/topology.ts'
import { companyConformance } from './company.ts'
import { directConformance } from './direct.ts'
import { listingConformance } from './listing.ts'
import { wipeConformance } from './wiping.ts'
import { context, createRequest, created, deleteFully } from './request.ts'
import type { ConformanceWorld, ConformanceTraits } from './world.ts'

export type Conformance = (name: string, setup: () => Promise<ConformanceWorld>, traits?: ConformanceTraits) => void

export const providerConformance: Conformance = (name, setup, traits = {}) => {
  listingConformance(name, setup, traits)
  wipeConformance(name, setup, traits)
  companyConformance(name, setup, traits)
  if (traits.direct !== false) directConformance(name, setup)
  describe(`${name}: the provider`, () => {
    let world: ConformanceWorld
    let provider: Provider
    const make = async (changes: Partial<CreateRequest> = {}) => {
      const request = createRequest(provider, world.config, changes)
      return { request, resource: created(await provider.create(request, context())) }
    }
    const find = async (ref: Ref): Promise<FoundResource[]> => {
      const outcome = await provider.find(ref, world.config, context())
      if (outcome.kind !== 'complete') throw new Error(`incomplete: ${outcome.why}`)
      return outcome.found
    }
    const read = (resource: ResourceIdentity) => provider.read(resource, world.config, context())
    const remove = (resource: ResourceIdentity) => provider.remove(resource, world.config, context())
    const removeForGood = (resource: ResourceIdentity): Promise<void> => deleteFully(world, resource)

    beforeEach(async () => {
      world = await setup()
      provider = world.provider
    })
    afterEach(() => world.dispose())

    it('reports a stable scope, also on what it creates', async () => {
      const first = await provider.scope(world.config, context())
      expect(first.kind).toBe('known')
      expect(await provider.scope(world.config, context())).toEqual(first)
      const { resource } = await make()
      expect(first.kind === 'known' && first.scope).toBe(resource.scope)
      expect(resource).toMatchObject({ kind: provider.ownerKind, location: provider.locations[0] })
    })

    it('creates one resource for a repeated attempt token', async () => {
      const { request, resource } = await make()
      const again = await provider.create(request, context())
      expect(created(again)).toEqual(resource)
      expect(await world.count(request.ref)).toBe(1)
      expect(await find(request.ref)).toHaveLength(1)
    })

    it('creates one resource for concurrent calls with one attempt token', async () => {
      const request = createRequest(provider, world.config)
      const outcomes = await Promise.all([provider.create(request, context()), provider.create(request, context())])
      const made = outcomes.filter((outcome) => outcome.kind === 'created').map(created)
      expect(made.length).toBeGreaterThan(0)
      expect(new Set(made.map((resource) => resource.immutableId)).size).toBe(1)
      // The second resource may still be shutting down.
      await expect.poll(() => world.count(request.ref)).toBe(1)
    })

    it('creates different resources for different refs', async () => {
      const [one, two] = [await make(), await make()]
      expect(one.resource.immutableId).not.toBe(two.resource.immutableId)
      expect(one.resource.nativeId).not.toBe(two.resource.nativeId)
    })

    it('finds a resource by its ref, with its tags and its fixed attempt token', async () => {
      const { request, resource } = await make()
      await make()
      const [found, ...others] = await find(request.ref)
      expect(others).toEqual([])
      expect(found).toMatchObject({
        resource,
        tags: {
          ref: request.ref,
          installation: request.installation,
          attempt: request.attemptToken,
          mac: provider.writesMac ? request.mac : null,
        },
        fixedAttemptToken: request.attemptToken,
        existence: 'exists',
      })
    })

    it('writes no signed tag if it is given none', async () => {
      const { request } = await make({ mac: null })
      expect((await find(request.ref)).map((found) => found.tags.mac)).toEqual([null])
    })

    it('finds both attempts of one ref', async () => {
      const { request, resource } = await make()
      const second = await make({ ref: request.ref, installation: request.installation, attemptNumber: 2 })
      const ids = (await find(request.ref)).map((found) => found.resource.immutableId)
      expect(ids.toSorted()).toEqual([resource.immutableId, second.resource.immutableId].toSorted())
    })

    it('reports a complete, empty result for an unused ref', async () => {
      await make()
      expect(await provider.find(letterFirst(12) as Ref, world.config, context())).toEqual({
        kind: 'complete',
        found: [],
        contradictions: [],
      })
    })

    it('reads a resource under the identity that create returned', async () => {
      const { request, resource } = await make()
      const outcome = await read(resource)
      expect(outcome).toMatchObject({
        kind: 'present',
        contradictions: [],
        found: { resource, existence: 'exists', fixedAttemptToken: request.attemptToken, tags: { ref: request.ref } },
      })
    })

    it('reads a resource without its facts, as the removal of an orphan does', async () => {
      const { resource } = await make()
      expect(await read({ ...resource, facts: {} })).toMatchObject({ kind: 'present', found: { resource } })
    })

    it('deletes a resource, and reports gone only when it is', async () => {
      const { request, resource } = await make()
      await removeForGood(resource)
      expect(await world.count(request.ref)).toBe(0)
      expect((await read(resource)).kind).toBe('absent')
      expect(await find(request.ref)).toEqual([])
    })

    it('reports gone again for an absent resource', async () => {
      const { resource } = await make()
      await removeForGood(resource)
      expect((await remove(resource)).kind).toBe('gone')
      expect((await remove(resource)).kind).toBe('gone')
    })

    it('leaves nothing after two concurrent deletes', async () => {
      const { request, resource } = await make()
      const outcomes = await Promise.all([remove(resource), remove(resource)])
      expect(outcomes.map((outcome) => outcome.kind)).not.toContain('blocked')
      await removeForGood(resource)
      expect(await world.count(request.ref)).toBe(0)
    })

    it('deletes only the given resource', async () => {
      const [one, two] = [await make(), await make()]
      await removeForGood(one.resource)
      expect(await read(two.resource)).toMatchObject({ kind: 'present', found: { existence: 'exists' } })
      expect(await world.count(two.request.ref)).toBe(1)
    })

    it('reports unknown, not absent, if the account or location is missing', async () => {
      const { request, resource } = await make()
      const mend = await world.loseAccount()
      const group = { ref: request.ref, location: resource.location, attemptToken: request.attemptToken, known: [resource] }
      expect((await read(resource)).kind).toBe('unknown')
      expect((await provider.find(request.ref, world.config, context())).kind).toBe('incomplete')
      if (provider.inspect) expect((await provider.inspect(group, world.config, context())).kind).toBe('incomplete')
      expect(['unknown', 'blocked', 'retryLater']).toContain((await remove(resource)).kind)
      await mend()
      // With the account back, the same read distinguishes present from absent.
      expect((await read(resource)).kind).toBe('present')
      await removeForGood(resource)
      expect((await read(resource)).kind).toBe('absent')
    })

    it('refuses to delete a resource whose version has changed, if reads report versions', async () => {
      const { request, resource } = await make()
      const versionNow = async (): Promise<string | undefined> => {
        const outcome = await read(resource)
        return outcome.kind === 'present' ? outcome.found.version : undefined
      }
      const asRead = (version: string | undefined) =>
        provider.remove(resource, world.config, context(), version === undefined ? {} : { version })
      const before = await versionNow()
      expect(before !== undefined).toBe(traits.versions === true)
      if (before !== undefined) {
        expect(await versionNow()).toBe(before)
        await world.touch?.(resource)
        expect((await asRead(before)).kind).toBe('changed')
        expect(await world.count(request.ref)).toBe(1)
        expect(await versionNow()).not.toBe(before)
      }
      // With the current version, the delete succeeds.
      expect(['gone', 'accepted']).toContain((await asRead(await versionNow())).kind)
      await removeForGood(resource)
      expect(await world.count(request.ref)).toBe(0)
    })

    it('does not delete an unmanaged resource under a forged identity', async () => {
      const unmanaged = await world.unmanaged()
      const outcome = await remove(unmanaged.identity)
      expect(['blocked', 'gone', 'denied', 'unknown']).toContain(outcome.kind)
      expect(await unmanaged.exists()).toBe(true)
    })

    it('refuses each identity with one wrong field', async () => {
      const [mine, other] = [await make(), await make()]
      const lies = world.lies(mine.resource, other.resource)
      expect(lies.length).toBeGreaterThan(0)
      for (const [lie, identity] of lies) {
        const removed = (await remove(identity)).kind
        const seen = (await read(identity)).kind
        const left = [await world.count(mine.request.ref), await world.count(other.request.ref)]
        expect({ lie, accepted: removed === 'accepted', present: seen === 'present', left }).toEqual({
          lie,
          accepted: false,
          present: false,
          left: [1, 1],
        })
      }
      // With the correct identity, the delete succeeds.
      await removeForGood(mine.resource)
      expect(await world.count(mine.request.ref)).toBe(0)
    })

    it('inspects a whole group in the shape of its topology, without foreign resources', async () => {
      const topology = provider.topology?.(world.config)
      expect(topology?.order[0]).toBe(provider.ownerKind)
      const { request, resource } = await make()
      await make({ ref: request.ref, attemptNumber: 2, attemptToken: 'f'.repeat(32) })
      const group = { ref: request.ref, location: resource.location, attemptToken: request.attemptToken, known: [resource] }
      if (!provider.inspect) {
        // Without `inspect`, a group must have a single kind.
        expect(topology?.order).toHaveLength(1)
        return
      }
      const inspect = async (known: ResourceIdentity[], signal = context().signal) =>
        provider.inspect?.({ ...group, known }, world.config, { signal })
      const seen = await inspect([resource])
      if (seen?.kind !== 'complete' || !topology) throw new Error('it could not be inspected')
      const members = seen.members.map((one) => ({
        kind: one.resource.kind,
        nativeId: one.resource.nativeId,
        attachedTo: one.attachedTo ?? [],
        takesAlong: one.takesAlong ?? [],
        reportOnly: one.reportOnly ?? null,
        one,
      }))
      const shape = shapeOf(topology, members, { entrance: 'ended', gone: [] })
      if (shape.kind !== 'exact') throw new Error(shape.why)
      expect(shape.members[0]?.one.resource).toEqual(resource)
      for (const { one } of shape.members) {
        expect(one.tags).toMatchObject({ ref: request.ref, installation: request.installation, attempt: request.attemptToken })
        if (traits.tokenless?.includes(one.resource.kind)) expect(shape.members[0]?.takesAlong).toContain(one.resource.nativeId)
        else expect(one.fixedAttemptToken).toBe(request.attemptToken)
        expect(await read(one.resource)).toMatchObject({ kind: 'present', found: { resource: one.resource } })
      }
      expect(await inspect([resource], AbortSignal.abort())).toMatchObject({ kind: 'incomplete' })
      // Deleting in this order must work, and the rest must be found without the owner.
      const cascaded = new Set<string>()
      for (const [i, { one, takesAlong }] of shape.members.entries()) {
        for (const id of takesAlong) cascaded.add(id)
        await removeForGood(one.resource)
        const left = await inspect([resource])
        expect(left?.kind === 'complete' && left.members.map((member) => member.resource.nativeId).toSorted()).toEqual(
          shape.members
            .slice(i + 1)
            .map((member) => member.nativeId)
            .filter((id) => !cascaded.has(id))
            .toSorted(),
        )
      }
    })

    it('finds and deletes a resource that ended by itself', async () => {
      const { request, resource } = await make()
      await world.kill(resource)
      const outcome = await read(resource)
      expect(['present', 'absent']).toContain(outcome.kind)
      if (outcome.kind === 'present') expect(outcome.found.existence).not.toBe('exists')
      await removeForGood(resource)
      expect((await read(resource)).kind).toBe('absent')
      expect(await find(request.ref)).toEqual([])
    })

    it('creates nothing in an aborted call', async () => {
      const request = createRequest(provider, world.config)
      const outcome = await provider.create(request, { signal: AbortSignal.abort() })
      expect(outcome.kind).toBe('rejected')
      expect(await world.count(request.ref)).toBe(0)
      expect(await find(request.ref)).toEqual([])
    })

    it('deletes nothing in an aborted call', async () => {
      const { request, resource } = await make()
      const outcome = await provider.remove(resource, world.config, { signal: AbortSignal.abort() })
      expect(['retryLater', 'unknown']).toContain(outcome.kind)
      expect(await world.count(request.ref)).toBe(1)
    })

    it('reports an aborted read as unknown, not as empty', async () => {
      const { request, resource } = await make()
      const ended = { signal: AbortSignal.abort() }
      expect((await provider.find(request.ref, world.config, ended)).kind).toBe('incomplete')
      expect((await provider.read(resource, world.config, ended)).kind).toBe('unknown')
    })

    it('accounts for a create that is aborted at any point', async () => {
      for (const milliseconds of [1, 5, 10, 15, 20, 30]) {
        const request = createRequest(provider, world.config)
        const outcome = await provider.create(request, { signal: AbortSignal.timeout(milliseconds) })
        const found = await find(request.ref)
        if (outcome.kind === 'rejected') expect([found, await world.count(request.ref)]).toEqual([[], 0])
        for (const { resource } of found) await removeForGood(resource)
        expect(await world.count(request.ref)).toBe(0)
      }
    })

    it('rejects an unknown configuration key by name', () => {
      expect(() => provider.parseConfig({ noSuchKey: 1 })).toThrow(/noSuchKey/)
      expect(provider.parseConfig(provider.parseConfig(world.config))).toEqual(provider.parseConfig(world.config))
    })

    it('gives a remedy for each doctor check that is not ok', async () => {
      const checks = await provider.doctor(world.config, context())
      expect(checks.length).toBeGreaterThan(0)
      expect(checks.filter((check) => (check.remedy === null) !== (check.level === 'ok'))).toEqual([])
    })
  })
}
