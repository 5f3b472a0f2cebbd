/** Prune from the command line, over a real API: from the preview to the receipt. */
import { expect, it, onTestFinished } from 'vitest'
import type { PlanAnswerView } from '../../src/swarm/wire.ts'
import { makeBench } from '../api/support.ts'
import { pruneWorld } from '../support/prune-sweeps.ts'
import { sandbox } from './run-cli.ts'

it('shows a plan, takes a hold and an approval, and explains what became of each release', { timeout: 120_000 }, async () => {
  const w = await pruneWorld()
  const bench = await makeBench(w.store, { start: false, prune: w.prune() })
  const box = sandbox(await bench.api.listen({ host: '127.0.0.1', port: 0 }))
  box.environment['LEASEHOLD_TOKEN'] = bench.admin
  onTestFinished(async () => {
    box.remove()
    await bench.close()
  })
  const run = (line: string) => box.run(line.split(' '))
  const out = async (line: string): Promise<string> => {
    const result = await run(line)
    expect(result, line).toMatchObject({ status: 0 })
    expect(result.out).not.toContain('hunter2')
    return result.out
  }
  const kinds = async (line: string) => (JSON.parse(await out(line)) as PlanAnswerView[]).map((one) => one.kind)

  w.declare({ name: 'broken' })
  await w.pass()
  expect(await out('swarm status')).toContain('blocked: broken: it has not been planned yet')
  expect(await out('swarm override broken --reason new')).toContain('broken does not block prune until')
  w.declare()
  await w.pass()
  expect(await kinds('swarm plan --json')).toEqual(['plan', 'prune'])
  expect(await kinds('swarm plan keep --json')).toEqual(['plan'])
  expect(await out('swarm explain shop_key')).toContain('release shop of application shop (departed): in quarantine until')
  expect(await out(`swarm explain swarm/${w.fake.clusterId}/keep`)).toContain('keep declares the release')
  expect(await out(`explain ${(await w.sweep()).items[0]?.finding}`)).toContain('left the app set')
  expect((await run('swarm explain nothing')).err).toContain('no record of "nothing"')

  w.scratch.appSet()
  await w.pass()
  const [, command = '', id = ''] = /^leasehold (swarm apply --approve (pl_\w+))/m.exec(await out('swarm plan')) ?? []
  expect(await out(`plans ${id}`)).toContain('claim secret shop_key')
  expect(await out(`plans ${id}`)).toMatch(/Deletes service shop_.*because its application left the app set/)
  expect(await out('findings')).toContain('plan-waiting')
  expect(await out('status')).toContain('1 finding about 2 resources')
  expect(await out('plans')).toMatch(/waiting +default@/)
  expect(await out('swarm explain keep')).toContain('leasehold hold add')
  await out(`hold add swarm/${w.fake.clusterId}/keep --reason needed`)
  expect(await out(command)).toContain('Approved 1 removal.')
  await w.pass()
  expect(await out('admin removals')).toMatch(/SWARM RELEASE.*\n.* shop /)
  expect(await out('receipt shop')).toContain('leasehold swarm explain')
  await w.pass(2)
  expect(await out('admin removals')).not.toContain('shop')
  expect([w.names(), w.replicas('keep_app')]).toEqual([[], 1])
  expect(await out('swarm status')).toMatch(/blocked by hold[^]*pruned: shop/)
  const held = await out('swarm explain keep')
  expect(held).toContain('blocked by hold')
  expect(held).not.toContain('leasehold hold add')
  expect([await out('explain shop'), (await run('explain nothing')).status]).toEqual([await out('swarm explain shop'), 4])
  expect(await out('receipt shop --verbose')).toMatch(/approved by [^]*Verified .* secret shop_key/)

  for (const line of ['swarm apply', 'swarm override keep', 'swarm apply keep --reason x']) expect((await run(line)).status, line).toBe(2)
  const half = await run(`swarm controller --appset-file ${w.scratch.appSetPath} --prune-volumes`)
  expect([half.status, half.err]).toEqual([2, expect.stringContaining('requires --prune')])
})
