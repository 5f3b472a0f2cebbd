/** The guard in a real box of any provider, with no other Leasehold process running. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, it } from 'vitest'
import { decideDirect } from '../../src/model/direct/table.ts'
import type { Provider, ResourceIdentity } from '../../src/providers/contract.ts'
import { listAll } from '../../src/plugin/conformance/listing.ts'
import { context, createRequest, rearming } from '../../src/plugin/conformance/request.ts'
import { type DirectBoxes, bornMs, directBoxes } from '../../src/plugin/conformance/direct-boxes.ts'
import { until } from '../support/until.ts'

const expiryMs = bornMs + 600_000

export interface GuardWorld {
  provider: Provider
  config: Record<string, unknown>
  /** Runs a script in the folder of the guard's files, and then wakes the guard. */
  tamper(resource: ResourceIdentity, script: string): Promise<void>
  /** Suspends the box, and returns a function that resumes it. */
  pause(resource: ResourceIdentity): Promise<() => Promise<unknown>>
}

const hours12Ms = 43_200_000

export const stopped = async (direct: DirectBoxes, resource: ResourceIdentity) => {
  await until(async () => ['ended', 'exited'].includes((await direct.read(resource)).providerState), 'the box stops')
  return direct.read(resource)
}

export const guardSuite = (world: () => GuardWorld): void => {
  it('stops exactly the boxes that the table selects, regardless of the backstop', async () => {
    const { provider, config } = world()
    const direct = directBoxes(world())
    const spared = [
      await direct.make(direct.request({ keep: true, state: 'released' }, expiryMs + 2 * hours12Ms)),
      await direct.make(direct.request({ state: 'running' }, expiryMs + hours12Ms - 600_000)),
      await direct.make(createRequest(provider, config, { labels: { leasehold: 'true', state: 'released', expires_at: '1' } })),
    ] as const
    await provider.rearm?.(spared[0], 1, config, rearming())
    const [idle, stale] = [await direct.make(), await direct.make()]

    // The decision table says `delete` from the third second on. A timer for that moment must fire before the box stops.
    const dueMs = 3000
    const due = sleep(dueMs, 'due')
    await direct.move(idle, { idleSeconds: 2 })
    await direct.move(stale, { state: 'running' }, expiryMs + hours12Ms)
    const stopping = stopped(direct, idle)
    expect(await Promise.race([due, stopping])).toBe('due')
    const found = await stopping
    // The stopped box shows the labels that stopped it, and the decision function now agrees.
    expect(found).toMatchObject({
      labels: { expires_at: '1500000002' },
      guard: { kind: 'ended', why: 'its guard stopped it: it has expired' },
    })
    expect(decideDirect(found.labels ?? null, bornMs + dueMs).action).toBe('delete')
    expect((await stopped(direct, stale)).guard).toMatchObject({ why: expect.stringContaining('more than 12 hours ago') })
    for (const one of spared) expect((await direct.read(one)).providerState).toBe('running')

    expect(await direct.move(idle, { keep: true })).toMatchObject({ kind: 'ended' })
    const listed = (await listAll(provider, config)).resources.find((one) => one.resource.immutableId === idle.immutableId)
    expect(listed?.labels).toEqual(found.labels)
    expect(await provider.remove(idle, config, context())).toMatchObject({ kind: 'gone' })
    expect(await provider.read(idle, config, context())).toMatchObject({ kind: 'absent', contradictions: [] })
  })

  it('follows the last heartbeat, and stops a released box at once', async () => {
    const direct = directBoxes(world())
    const [touched, released] = [await direct.make(), await direct.make()]
    const later = expiryMs + 60_000
    expect(await direct.move(touched, { lastTouchedAt: later }, later)).toMatchObject({ kind: 'moved' })
    await direct.move(released, { state: 'released' })
    expect((await stopped(direct, released)).guard).toMatchObject({ why: 'its guard stopped it: its lease has ended' })
    expect(await direct.read(touched)).toMatchObject({ providerState: 'running', guard: { kind: 'armed' } })
  })

  it('reports when it is not armed, stops nothing then, and is armed again by a heartbeat', async () => {
    const direct = directBoxes(world())
    const resource = await direct.make()
    const guard = async () => (await direct.read(resource)).guard

    await world().tamper(resource, "printf 'clock a 1\\nleasehold=false\\nstate=released\\nend\\n' > labels")
    await expect.poll(guard).toEqual({ kind: 'unarmed', why: 'its labels lack leasehold=true' })
    for (const script of ["printf 'clock a 1\\nleasehold=true\\nstate=released\\n' > labels", 'rm labels']) {
      await world().tamper(resource, script)
      expect(await direct.read(resource)).toMatchObject({
        existence: 'exists',
        labels: null,
        guard: { kind: 'unarmed', why: 'its labels cannot be read' },
      })
    }
    expect(await direct.move(resource, {})).toMatchObject({ kind: 'moved' })
    await expect.poll(guard).toEqual({ kind: 'armed' })

    const resume = await world().pause(resource)
    await expect.poll(guard).toEqual({ kind: 'unarmed', why: 'the box and its guard are paused' })
    await resume()
    await expect.poll(guard).toEqual({ kind: 'armed' })
  })
}
