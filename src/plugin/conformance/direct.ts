/** Conformance of direct boxes, whose labels change with their lease. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { type DirectBoxes, bornMs, directBoxes } from './direct-boxes.ts'
import { listAll } from './listing.ts'
import { context, createRequest } from './request.ts'
import type { ConformanceWorld } from './world.ts'

export const directConformance = (name: string, setup: () => Promise<ConformanceWorld>): void => {
  describe(`${name}: a provider of direct boxes`, () => {
    let world: ConformanceWorld
    let direct: DirectBoxes
    beforeEach(async () => {
      world = await setup()
      direct = directBoxes(world)
    })
    afterEach(() => world.dispose())

    it('writes and updates labels, and shows the same in read, find and list', async () => {
      const { provider, config } = world
      const request = direct.request({ state: 'provisioning' })
      const resource = await direct.make(request)
      const before = await direct.read(resource)
      expect(before.labels).toMatchObject(request.labels)
      const hasStarted = !(before.guard?.kind === 'unarmed' && before.guard.neverStarted)
      if (hasStarted)
        expect(before.guard?.kind).toBe(world.guard ?? (provider.access?.(resource, config).kind === 'none' ? 'none' : 'armed'))

      expect(await direct.move(resource, { state: 'running', lastTouchedAt: bornMs + 5000 })).toMatchObject({ kind: 'moved' })
      // A repeated create must not restore the first labels.
      expect(await direct.make(request)).toEqual(resource)
      const labels = { ...before.labels, state: 'running', last_touched_at: '1500000005', expires_at: '1500000605' }
      expect(await direct.read(resource)).toMatchObject({ labels, tags: before.tags, guard: before.guard })
      expect(await provider.find(request.ref, config, context())).toMatchObject({ found: [{ labels }], contradictions: [] })
      const listed = (await listAll(provider, config)).resources.find((one) => one.resource.immutableId === resource.immutableId)
      expect([listed?.labels, listed?.guard]).toEqual([labels, before.guard])

      await world.kill(resource)
      expect(await direct.move(resource, { keep: true })).toMatchObject({ kind: 'ended' })
    })

    it('changes no label for a wrong identity, an aborted call or a missing account', async () => {
      const [resource, other] = [await direct.make(), await direct.make()]
      for (const [what, lie] of world.lies(resource, other))
        expect([what, (await direct.move(lie, { keep: true })).kind]).not.toEqual([what, 'moved'])
      expect(await direct.move(resource, { keep: true }, bornMs, { signal: AbortSignal.abort() })).toMatchObject({ kind: 'unknown' })
      const mend = await world.loseAccount()
      const lost = await direct.move(resource, { keep: true })
      await mend()
      expect(lost).toMatchObject({ kind: 'unknown' })
      for (const one of [resource, other]) expect((await direct.read(one)).labels).toMatchObject({ keep: 'false' })
    })

    it('gives a brokered box no guard, and never changes its labels', async () => {
      const resource = await direct.make(createRequest(world.provider, world.config))
      expect(await direct.move(resource, { state: 'released' })).toMatchObject({ kind: 'replaced' })
      const found = await direct.read(resource)
      expect([found.existence, found.guard, found.labels?.['state']]).toEqual(['exists', undefined, undefined])
    })
  })
}
