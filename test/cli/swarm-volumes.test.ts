/** `prune volumes` and `prune acknowledge`, over a real API. */
import { expect, it, onTestFinished } from 'vitest'
import { sealAll } from '../../src/engine/background/seal.ts'
import { makeBench } from '../api/support.ts'
import { mentions } from '../support/mentions.ts'
import { playedNode, volumeWorld } from '../support/prune-volumes.ts'
import { eachStore } from '../support/stores.ts'
import { sandbox } from './run-cli.ts'

eachStore('the commands of volumes', (open) => {
  it('show a replaced node as pending until an operator acknowledges it', async () => {
    const w = await volumeWorld({ store: await open() })
    const bench = await makeBench(w.store, { start: false, prune: w.prune() })
    const box = sandbox(await bench.api.listen({ host: '127.0.0.1', port: 0 }))
    box.environment['LEASEHOLD_TOKEN'] = bench.admin
    onTestFinished(() => box.remove())
    const run = (words: string) => box.run(words.split(' '))
    try {
      expect((await run('swarm volumes')).out).toEqual(mentions('no removal', 'volume'))
      // The node count is unchanged, and no task refers to the old node any more.
      const fresh = playedNode('node4')
      fresh.listed.Spec.Availability = 'drain'
      w.wire.nodes[2] = fresh.listed
      w.fake.nodes = 2
      w.engines.delete('c')
      await w.depart()
      expect((await run('swarm volumes')).out).toMatch(
        /volumes may remain.*host-node3 \(node3\): left.*not deleted: db_data.*swarm acknowledge db node3/s,
      )
      for (const [words, why] of [
        ['db node3', '--reason'],
        ['db node4 --reason x', 'has not left the Swarm'],
        ['db nobody --reason x', 'waiting for host-node4, host-node3'],
      ] as const) {
        const { status, err } = await run(`swarm acknowledge ${words}`)
        expect([status === 0, err]).toEqual([false, expect.stringContaining(why)])
      }
      w.engines.set('d', fresh.engine)
      await w.pass()
      expect([await w.rows(), await w.stages()]).toEqual([['done', 'done', 'nothing', 'left'], ['db residual']])

      expect((await run('swarm acknowledge db host-node3 --reason shredded')).out).toMatch(/skipped by .*: shredded/)
      await w.pass()
      expect([w.left(), w.records()]).toEqual([['', '', 'db_data'], []])
      expect(JSON.parse((await run('swarm volumes db --json')).out)).toMatchObject([{ release: 'db', complete: true }])
      expect((await run('swarm explain db')).out).not.toContain('all nodes')
      expect((await run('admin audit list')).out).toMatch(/volumes-acknowledge.*shredded/)
      await sealAll(w.store, 'test')
      const verified = await run('admin audit verify')
      expect(verified.status, verified.out).toBe(0)
    } finally {
      await bench.close()
    }
  })
})
