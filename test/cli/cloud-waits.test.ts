/** A provider's entry in the registry is all that makes commands treat it as a cloud. */
import { expect, it, onTestFinished, vi } from 'vitest'
import { providerRegistry } from '../../src/providers/registry.ts'
import { directWorld } from './direct-world.ts'
import { startCoordinator } from './coordinator.ts'
import { sandbox } from './run-cli.ts'

const describeSimulated = (traits) => {
  const descriptor = providerRegistry.find(({ name }) => name === 'simulated')
  Object.assign(descriptor, traits)
  onTestFinished(() => Object.keys(traits).forEach((key) => delete descriptor[key]))
}

/** The deletion is verified after `seconds` of a clock on which each read of the released lease takes 100 s. */
const deletingFor = async (seconds) => {
  const coordinator = await startCoordinator()
  const box = sandbox(coordinator.url)
  const now = performance.now.bind(performance)
  let skipped = 0
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => now() + skipped)
  onTestFinished(() => (clock.mockRestore(), box.remove(), coordinator.close()))
  coordinator.removal = [...Array(seconds / 100).fill('verifying'), 'gone']
  coordinator.override = ({ method, path }) => {
    for (const lease of coordinator.leases.values()) {
      lease.provider = 'simulated'
      if (method === 'GET' && path.endsWith(lease.id) && lease.endedAt !== null) skipped += 100_000
    }
    return null
  }
  return box
}

it.each([
  [{ cloud: true }, 400, true],
  [{ cloud: true }, 800, false],
  [{}, 400, false],
])('stop on a provider with %j, deleted after %i s, sees the proof: %s', async (traits, seconds, verified) => {
  describeSimulated(traits)
  const box = await deletingFor(seconds)
  const { id } = JSON.parse((await box.run(['warmup', '--json'])).out)
  const { status, out } = await box.run(['stop', id])
  expect([status === 0, out.includes('Deletion verified')]).toEqual([verified, verified])
})

it.each([
  [{ cloud: true }, /its machine is shutting down/],
  [{}, /deletion is not verified: timed out after 30 s/],
])('run on a provider with %j says %s', async (traits, text) => {
  describeSimulated(traits)
  const box = await deletingFor(400)
  expect(await box.run(['run', '--', 'true'])).toMatchObject({ status: 0, err: expect.stringMatching(text) })
})

it("takes a provider's default rate and sweep interval from the registry", async () => {
  const world = directWorld()
  const shown = async () => (await world.run('admin config')).out
  expect(await shown()).not.toMatch(/0\.75|4321|1h12m1s/)
  describeSimulated({ callsPerSecond: 0.75, sweepIntervalSeconds: 4321 })
  expect(await shown()).toMatch(/0\.75/)
  expect(await shown()).toMatch(/4321|1h12m1s/)
})
