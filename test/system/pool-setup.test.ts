/** A pool's new box is ready only once its setup script has succeeded. */
import { writeFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { classifySetup } from '../../src/model/provision/setup.ts'
import { openWorkTree } from '../modes/work-tree-world.ts'
import { slow } from '../modes/world.ts'
import { withDocker } from '../support/services/docker-suite.ts'

it.each([
  ['waiting\n', 3_600_000, 'wait'],
  [undefined, 5000, 'wait'],
  [undefined, 130_000, 'ready'],
  ['ended killed\n', 5000, 'failed'],
])('takes the result %j after %i ms for %s', (output, ageMs, kind) => {
  expect(classifySetup(output, ageMs).kind).toBe(kind)
})

it("hides a secret that is longer than the log's excerpt", () => {
  expect(classifySetup(`ended 1\ntoken=${'x'.repeat(400)} was refused`, 0).why).toMatch(/: token=\*\*\* was refused$/)
})

it('keeps the end of a long log', () => {
  expect(classifySetup(`ended 1\n${'.'.repeat(3000)}\ndisk full`, 0).why).toMatch(/disk full$/)
})

withDocker('a Docker pool', () =>
  it('keeps its box while the setup script fails on a new image', slow, async () => {
    const { root, ok, json, docker } = await openWorkTree('coordinator')
    const boxes = () => json('fleet boxes pool')
    writeFileSync(`${root}/a/setup.sh`, 'until [ -e /status ]; do sleep 0.1; done; echo no such package; exit $(cat /status)')
    const finishSetup = async (status) => {
      await expect.poll(boxes).toContainEqual(expect.objectContaining({ state: 'pending', cloudID: expect.any(String) }))
      const box = (await boxes()).find(({ state }) => state === 'pending')
      expect((await ok(`explain ${box.cloudID}`)).out).not.toContain('is ready')
      await docker('exec', box.cloudID, 'sh', '-c', `echo ${status} > /next; mv /next /status`)
      return box.cloudID
    }
    await ok('fleet create pool --size 1 --setup-file setup.sh')
    const cloudID = await finishSetup(0)
    await expect.poll(boxes).toMatchObject([{ state: 'ready' }])
    await ok(`backend update boxes --set image=${(await docker('inspect', '--format', '{{.Image}}', cloudID)).slice(7, 19)}`)
    await finishSetup(100)
    await expect.poll(boxes).toMatchObject([{ cloudID, state: 'outdated' }])
    expect((await ok('explain default/pool')).out).toContain('exited with status 100: no such package')
  }),
)
