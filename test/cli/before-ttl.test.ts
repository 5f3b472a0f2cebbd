/** An attached run saves its results before the TTL. A folder of this machine is the box. */
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { isHeld } from '../../src/leasing/explanation.ts'
import { losesFilesAtTtl } from '../../src/leasing/run/before-ttl.ts'
import { collectionTime } from '../../src/model/lease/collection.ts'
import { scratchFolder } from '../support/git.ts'
import { sh } from './boxes/checkout.ts'
import { localBox } from './boxes/local.ts'
import { runnerAt, standInLease } from './boxes/runner.ts'

const minutes = (count) => count * 60_000

it.each([
  [90, 0, 88],
  [4, 0, 3],
  [90, 89, 89.75],
])('under a TTL of %i minutes, a command that starts at minute %i ends at minute %f', (ttl, start, end) => {
  expect(collectionTime({ endsAt: minutes(ttl), ttlMs: minutes(ttl), startedAt: minutes(start) })).toBe(minutes(end))
})

/** The time to end the command comes just after its start. */
const runNearTtl = async (lease, { extendsBy = 0, changes = {}, ...options } = {}) => {
  const { folder: root, remove } = scratchFolder()
  onTestFinished(remove)
  sh(root, 'git init -q home; echo old > home/code')
  const known = { ...standInLease(), provider: 'aws', ttlSeconds: 3600, ...lease }
  const latest = { ...known, ttlSeconds: known.ttlSeconds + extendsBy, ...changes }
  let createdAt = Date.now()
  const handle = {
    lease: known,
    endsByItself: () => true,
    endsAt() {
      return createdAt + this.lease.ttlSeconds * 1000
    },
  }
  const runner = runnerAt(join(root, 'home'), latest, localBox(join(root, 'there'), { PATH: process.env.PATH, HOME: root }))
  const during = () => {
    createdAt = Date.now() - minutes(58) + 1200
  }
  const download = { paths: ['model'], to: join(root, 'saved'), isNewFolder: true }
  const script = `trap 'exit 0' TERM; echo new | tee code model; sleep ${options.sleeps ?? 3}`
  const { endedBy, said } = await runner.run(script, { handle, during, download, ...options })
  return { endedBy, said, hasModel: existsSync(join(root, 'saved/model')), code: sh(root, 'cat home/code') }
}

it('ends the command, and saves its download and its edits', async () => {
  const ran = await runNearTtl({}, { sync: { back: true }, sleeps: 600 })
  expect(ran).toEqual({ endedBy: 'ttl', hasModel: true, code: 'new\n', said: expect.stringMatching(/is ended at 2\S+Z to save/) })
})

it('ends a command whose hold was lifted since its last heartbeat', async () => {
  expect(await runNearTtl({ held: true }, { changes: { held: undefined }, sleeps: 600 })).toMatchObject({ endedBy: 'ttl', hasModel: true })
})

it.each([
  ['has no results to save', {}, { download: null }],
  ['is in a box that the TTL only stops', { provider: 'docker' }, {}],
  ['is in a held box', { held: true }, {}],
  ['is held while it runs', {}, { changes: { held: true } }],
  ['has been given more time by another command', {}, { extendsBy: 3600 }],
])('lets a command finish that %s', async (_case, lease, options) => {
  expect((await runNearTtl(lease, options)).endedBy).toBeNull()
})

it.each([
  ['docker', 'true', true],
  ['docker', undefined, false],
  ['process', 'true', false],
])('in direct mode, the TTL of a %s box with CI=%s loses its files: %s', (provider, CI, loses) => {
  expect(losesFilesAtTtl({ lease: { provider }, holder: { direct: {}, environment: { CI } } })).toBe(loses)
})

it.each([
  [{ kind: 'sign', until: null }, true],
  [{ kind: 'hold', until: new Date(minutes(61)).toISOString() }, true],
  [{ kind: 'hold', until: new Date(minutes(59)).toISOString() }, false],
])('%j keeps a box beyond a TTL of an hour: %s', async (block, keeps) => {
  const client = { get: async () => ({ explanation: { heldBack: [block] } }) }
  expect(await isHeld({ client }, 'lh_0123456789ab', minutes(60))).toBe(keeps)
})
