/** `explain` and `hold` by the names that a provider shows, and suggestions that work as printed. */
import { expect, it } from 'vitest'
import { advise } from '../../src/cli/support/advice.ts'
import { openComputer, slow } from '../modes/world.ts'
import { tier } from '../support/tiers.ts'
import { directWorld } from './direct-world.ts'

it('finds any resource by its bare id, and says what it could not read', slow, async () => {
  const { cli, ok, json } = await openComputer('coordinator', { provider: 'simulated' })
  const fault = (words) => ok(`admin simulate fault ${words}`)
  await ok('warmup --slug twice')
  await ok('admin simulate launch --kind machine --location sim-a --name unmanaged')
  for (const { id } of await json('admin simulate list')) expect((await json(`explain ${id}`)).subject).toContain(id)
  expect((await cli('explain i-missing')).status).toBe(4)

  await fault('add --op list --effect denied')
  for (const name of ['i-missing', 'simulated/sim-a/i-missing'])
    expect(await cli(`explain ${name}`)).toMatchObject({ status: 1, err: expect.stringContaining('is missing') })

  await fault('clear')
  const direct = await json('warmup --direct --provider simulated')
  for (const line of [`explain ${direct.slug}`, `hold add ${direct.cloudID} --reason evidence`])
    expect(await cli(line)).toMatchObject({ status: 4, err: expect.stringContaining('add --direct') })
  expect((await cli('explain twice --direct')).err).toContain('use --url')
  expect(await json('hold list')).toEqual([])
})

it.runIf(tier === 'release')("gives one answer about the tour's orphan, before a sweep and under a hold too", slow, async () => {
  const { ok, json } = await openComputer('coordinator', { provider: 'simulated' }, { LEASEHOLD_ORPHAN_CLEANUP_MODE: 'delete' })
  const fault = (words) => ok(`admin simulate fault ${words}`)
  await ok('backend add sim --provider simulated --set group=machine --set createDeadlineSeconds=1')
  await fault('add --op create --effect error-after --count 1')
  await fault('add --op list --effect lag --for 1h')
  await ok('warmup --backend sim --slug twice')
  await fault('clear')
  await ok('explain i-00000001')
  const orphans = () => ok('sweep --backend sim').then(() => json('findings --code orphan'))
  await expect.poll(orphans, { interval: 1000 }).toHaveLength(1)
  const [{ cloudID, forecast }] = await json('machines --kind orphan')
  expect(forecast.ends).toEqual((await json(`explain ${cloudID}`)).forecast.ends)
  expect(forecast.ends[0].by).toBe('sweep')
  await ok(`hold add ${cloudID} --reason evidence --for 2h`)
  const { out } = await ok(`explain ${cloudID}`)
  expect([out.match(/by its backstop/g).length, out]).toEqual([1, expect.not.stringContaining('hold add')])
})

it('suggests a command with the data folder that the user gave', async () => {
  const { run, elsewhere } = directWorld()
  const { err } = await run(`warmup --provider simulated --data ${elsewhere}/data`)
  expect(await run(/"leasehold (stop.*)"/.exec(err)[1])).toMatchObject({ status: 0, out: expect.stringContaining('Deletion verified') })
})

it.each([
  ['use "leasehold run --id a -- COMMAND"', `use "leasehold run --id a --url http://x --data 'a, b' -- COMMAND"`],
  ['Sweep now:  leasehold sweep', `Sweep now:  leasehold sweep --url http://x --data 'a, b'`],
  ['run leasehold discard a --reason TEXT now', `run leasehold discard a --reason TEXT --url http://x --data 'a, b' now`],
  ['"leasehold serve" or "leasehold list --direct"', `"leasehold serve --data 'a, b'" or "leasehold list --direct --data 'a, b'"`],
])('adds the flags once to %s', (text, expected) => {
  const once = (one) => advise(one, { url: 'http://x', data: 'a, b' })
  expect([once(text), once(once(text))]).toEqual([expected, expected])
})
