/** A stopped direct machine accepts only the labels that retain it. */
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { expect, it } from 'vitest'
import { directBoxes } from '../../../src/plugin/conformance/direct-boxes.ts'
import { context } from '../../../src/plugin/conformance/request.ts'
import { openClaims } from '../../../src/store/claims.ts'
import { detachedRecord } from '../../../src/store/detached.ts'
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

it("gives both times of an Azure VM's results, and the start that a copy needs", async () => {
  const azure = await azureWorld()
  azure.fake.lag = 0
  const cli = await azureDirect(azure)
  const { id, cloudID } = JSON.parse((await cli('warmup --backend azure --json')).out)
  detachedRecord(openClaims(cli.data).privateFiles(id).folder).write({ id: 'job', state: 'unread' })
  using database = new DatabaseSync(join(cli.data, 'direct/leasehold.db'))
  database.exec('update clock set offset_ms = offset_ms + 3600000')
  const advice = `--retain", then "az vm start --name ${cloudID} .*", then "leasehold cp"`
  const [{ message }] = JSON.parse((await cli('status --json')).out).review.items
  expect(message).toMatch(new RegExp(`deleted as of \\S+Z: its guard stops it at \\S+Z, and it stays billed.*${advice}`))
  expect(JSON.parse((await cli(`explain ${id} --json`)).out).forecast.summary.join(' ')).toMatch(new RegExp(advice))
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
