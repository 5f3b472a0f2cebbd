/** A stopped direct machine accepts only the labels that retain it. */
import { expect, it } from 'vitest'
import { directBoxes } from '../../../src/plugin/conformance/direct-boxes.ts'
import { context } from '../../../src/plugin/conformance/request.ts'
import { azureDirect, azureWorld } from '../azure/support.ts'
import { testWorld } from '../gcp/support.ts'

it('retains a stopped Azure VM, which a heartbeat cannot renew', async () => {
  const azure = await azureWorld()
  azure.fake.lag = 0
  const cli = await azureDirect(azure)
  await cli('warmup --backend azure --slug box')
  const vm = () => [...azure.fake.resources.values()].find(({ power }) => power !== undefined)
  vm().power = 'stopped'
  expect(await cli('heartbeat box')).toMatchObject({ status: 1 })
  expect(await cli('stop box --retain')).toMatchObject({ status: 0 })
  expect(vm().tags).toMatchObject({ keep: 'true' })
})

it.each([
  ['TERMINATED', true, 'moved'],
  ['TERMINATED', false, 'ended'],
  ['DELETING', true, 'ended'],
])('a GCP instance that is %s, with evenIfStopped %s, answers %s', async (status, evenIfStopped, kind) => {
  const world = await testWorld()
  const resource = await directBoxes(world).make()
  world.gcp.instances.get(resource.immutableId).status = status
  const request = { labels: { keep: 'true' }, nowMs: Date.now(), evenIfStopped }
  expect(await world.provider.relabel(resource, request, world.config, context())).toMatchObject({ kind })
})
