/** Conformance of the methods that let a fleet reuse a box. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import type { Provider, ResourceIdentity, Wipe, WipeContext } from '../../providers/contract.ts'
import { context, createRequest, created, rearming } from './request.ts'
import type { ConformanceTraits, ConformanceWorld } from './world.ts'

const wiping = (stands = true): WipeContext => ({ ...context(), stands: () => stands })

export const wipeConformance = (name: string, setup: () => Promise<ConformanceWorld>, traits: ConformanceTraits): void => {
  describe(`${name}: a provider of fleet boxes`, () => {
    let world: ConformanceWorld
    let provider: Provider
    const make = async (): Promise<ResourceIdentity> =>
      created(await provider.create(createRequest(provider, world.config, { leaseId: null }), context()))
    const wipe = (): Wipe => provider.wipe as Wipe
    const leftovers = async (resource: ResourceIdentity): Promise<string[]> => {
      const seen = await wipe().leftovers(resource, world.config, context())
      if (seen.kind !== 'complete') throw new Error(`incomplete: ${seen.why}`)
      return seen.left
    }

    beforeEach(async () => {
      world = await setup()
      provider = world.provider
    })
    afterEach(() => world.dispose())

    it.runIf(traits.wipes !== true)('reports no successful wipe unless it can verify one', async () => {
      const resource = await make()
      if (provider.wipe === undefined) return
      expect((await wipe().clear(resource, world.config, wiping())).kind).toBe('failed')
      expect((await wipe().leftovers(resource, world.config, context())).kind).toBe('incomplete')
    })

    it('moves the backstop only for the current holder', async () => {
      const resource = await make()
      if (provider.rearm === undefined) return
      await expect(provider.rearm(resource, 0, world.config, rearming(1, false))).rejects.toThrow(/no longer own/)
      const aborted = { ...rearming(), signal: AbortSignal.abort(new Error('the lock on this row was lost')) }
      await expect(provider.rearm(resource, 0, world.config, aborted)).rejects.toThrow(/lost|no longer own/)
      expect(await provider.read(resource, world.config, context())).toMatchObject({ kind: 'present', found: { existence: 'exists' } })
      await provider.rearm(resource, 600, world.config, rearming())
    })

    describe.runIf(traits.wipes === true)('with wipes', () => {
      const left = async (): Promise<ResourceIdentity> => {
        const resource = await make()
        await world.leave?.(resource)
        return resource
      }

      it('reports no leftovers in a new box, and some in a used one', async () => {
        expect(await leftovers(await make())).toEqual([])
        expect((await leftovers(await left())).length).toBeGreaterThan(0)
      })

      it('clears a box repeatedly without changing the box itself', async () => {
        const resource = await left()
        const before = await provider.read(resource, world.config, context())
        for (let i = 0; i < 2; i++) expect(await wipe().clear(resource, world.config, wiping())).toEqual({ kind: 'wiped' })
        expect(await leftovers(resource)).toEqual([])
        expect(await provider.read(resource, world.config, context())).toEqual(before)
        await world.leave?.(resource)
        expect((await leftovers(resource)).length).toBeGreaterThan(0)
      })

      it('changes nothing once the box may have another holder', async () => {
        const resource = await left()
        const there = await leftovers(resource)
        expect((await wipe().clear(resource, world.config, wiping(false))).kind).toBe('failed')
        expect(await leftovers(resource)).toEqual(there)
      })

      it('changes nothing, and reports no empty box, for an identity with one wrong field', async () => {
        const [resource, other] = [await left(), await left()]
        const there = [await leftovers(resource), await leftovers(other)]
        for (const [what, lie] of world.lies(resource, other)) {
          expect((await wipe().clear(lie, world.config, wiping())).kind, what).toBe('failed')
          expect((await wipe().leftovers(lie, world.config, context())).kind, what).toBe('incomplete')
        }
        expect([await leftovers(resource), await leftovers(other)]).toEqual(there)
      })

      it('reports a box that is gone as neither wiped nor empty', async () => {
        const resource = await left()
        await world.kill(resource)
        expect((await wipe().clear(resource, world.config, wiping())).kind).toBe('failed')
        expect((await wipe().leftovers(resource, world.config, context())).kind).toBe('incomplete')
      })
    })
  })
}
