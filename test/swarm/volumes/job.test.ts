/** The job's program as a process of its own, with the command line that a node would give it. */
import { execFile } from 'node:child_process'
import { createServer } from 'node:http'
import { promisify } from 'node:util'
import { expect, it, onTestFinished } from 'vitest'
import { freshSigningKey, signerOf } from '../../../src/swarm/records/keys.ts'
import { jobSpec, replyIn } from '../../../src/swarm/volumes/job-spec.ts'
import type { JobOrder } from '../../../src/swarm/volumes/on-node.ts'
import { scratchFolder } from '../../support/git.ts'
import { playedNode } from '../../support/prune-volumes.ts'

const play = async ({ validMs = 600_000, runsOn = 'n1', nodeId = 'n1', createdAt = 'then', forge = (text: string) => text }) => {
  const node = playedNode('n1')
  node.add('data', { uid: 'u' })
  // Enough for a reply of several lines.
  for (let number = 0; number < 100; number++) node.add(`other${number}`, { uid: 'u' })
  const { folder, remove } = scratchFolder()
  const server = createServer(({ method, url = '' }, answer) => {
    const call = { method: method as 'GET', path: url.replace(/\?.*/, ''), signal: new AbortController().signal }
    void node.engine.call(call).then(({ body }) => answer.end(JSON.stringify(body)))
  }).listen(`${folder}/s`)
  onTestFinished(() => {
    server.close()
    remove()
  })
  const request = { uid: ['uid', 'u'], stack: ['stack', 'db'], names: [], doomed: [{ nodeId, name: 'data', createdAt }] } as const
  const order: JobOrder = { type: 'volume-job', clusterId: 'c', nonce: 'abc', notAfter: Date.now() + validMs, request }
  const task = jobSpec(order, signerOf(freshSigningKey()), 'node', [])['TaskTemplate'] as {
    ContainerSpec: Record<'Command' | 'Args', string[]>
  }
  const args = [...task.ContainerSpec.Command.slice(1), `${folder}/s`, ...task.ContainerSpec.Args.slice(1).map(forge)]
  const { stdout } = await promisify(execFile)(process.execPath, args, { env: { NODE_ID: runsOn } })
  return { stdout, names: node.names() }
}

it('deletes exactly what the signed request names; only its complete reply counts, and only for that request', async () => {
  const { stdout, names } = await play({})
  expect([names.length, names.includes('data')]).toEqual([100, false])
  expect(replyIn(stdout, 'abc')).toMatchObject({ report: { deletions: [{ name: 'data', outcome: { kind: 'accepted' } }] } })
  expect([replyIn(stdout, 'def'), replyIn(stdout.slice(0, -9), 'abc'), replyIn('', 'abc')]).toEqual([null, null, null])
})

it.each([
  ['was altered', { forge: (text: string) => text.replace('"data"', '"other1"') }, 'does not match the controller'],
  ['request expired', { validMs: -1 }, 'request expired'],
  ['is for another node', { nodeId: 'n2' }, '"deletions":[]'],
  ['meets the Engine of another node', { nodeId: 'n2', runsOn: 'n2' }, 'does not belong to node n2'],
  ['is about an earlier volume of the name', { createdAt: 'before' }, 'was replaced'],
])('deletes nothing where the request %s', async (_what, options, why) => {
  const { stdout, names } = await play(options)
  expect(names).toHaveLength(101)
  expect(JSON.stringify(replyIn(stdout, 'abc'))).toContain(why)
})
