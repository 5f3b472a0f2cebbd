/** The cleanup of a killed `backend test --full`, while the cloud does not show its new machine yet. */
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { expect, it } from 'vitest'
import { openCloud } from '../../src/providers/simulated/cloud.ts'
import { computerAt, newRoot, printedCleanup, slow } from './world.ts'

const sources = join(import.meta.dirname, '../../bin/leasehold')

it('names the invisible orphan if a denied read stops the cleanup, and deletes it once it is visible', slow, async (context) => {
  const { ok, cli, start, write, root, rehearsals } = computerAt(newRoot(context))
  await ok('backend add sim --provider simulated --set visibilitySeconds=1 --set createDeadlineSeconds=1200'.split(' '))
  const cloud = openCloud(join(root, 'simulated.db'))
  context.onTestFinished(() => cloud.close())
  // Kills the test at the step after the one that makes the orphan.
  write({
    'kill.cjs': `const write = process.stderr.write
      process.stderr.write = (text, ...rest) =>
        String(text).includes('checking the backstop') ? process.kill(process.pid, 'SIGKILL') : write.call(process.stderr, text, ...rest)`,
  })
  const killed = await start([sources, 'backend', 'test', 'sim', '--full'], { env: { NODE_OPTIONS: '--require ./kill.cjs' } }).ended

  using account = new DatabaseSync(join(root, 'simulated.db'), { timeout: 5000 })
  // The simulated cloud delays only listings, but a real one also misses a new resource in a read by id.
  account.exec('pragma foreign_keys = off; create table hidden as select * from resources; delete from resources')
  cloud.addFault({ operation: 'list', effect: 'denied', count: null, lengthMs: null, page: null, location: null, kind: 'disk' })
  const { status, out } = await cli(printedCleanup(killed.err))
  expect([status, out]).toEqual([1, expect.stringMatching(/machine i-00000001 in sim-a \(not found, but a new resource may be invisible/)])

  account.exec('insert into resources select * from hidden; delete from faults')
  await ok(printedCleanup(out))
  expect([cloud.all(), rehearsals()]).toEqual([[], []])
})
