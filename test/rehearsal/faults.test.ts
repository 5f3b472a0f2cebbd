/** Faults planted in Leasehold's own source must fail `backend test --full`. */
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { describe, expect, it } from 'vitest'
import { openCloud } from '../../src/providers/simulated/cloud.ts'
import { checksWith, computerAt, expectPass, newRoot, printedCleanup, slow } from './world.ts'

const sources = join(import.meta.dirname, '../../bin/leasehold')

const simulated = async (context) => {
  const computer = computerAt(newRoot(context))
  await computer.ok('backend add sim --provider simulated'.split(' '))
  const cloud = openCloud(join(computer.root, 'simulated.db'))
  context.onTestFinished(() => cloud.close())
  const withFault = (...change) => {
    const hook = `const [file, before, after] = ${JSON.stringify(change)}
      require('node:module').registerHooks({ load(url, context, next) {
        const loaded = next(url, context)
        return url.endsWith(file) ? { ...loaded, source: String(loaded.source).replace(before, after) } : loaded
      } })`
    computer.write({ 'fault.cjs': hook })
    return computer.start([sources, 'backend', 'test', 'sim', '--full'], { env: { NODE_OPTIONS: '--require ./fault.cjs' } }).ended
  }
  return { ...computer, cloud, withFault }
}

describe.concurrent('a planted fault', slow, () => {
  it('fails if sweeps delete nothing, and names the remains until a later run has deleted them', async (context) => {
    const { withFault, cloud, cli, ok, rehearsals, root } = await simulated(context)
    const { status, out } = await withFault('engine/sweep/plan.ts', 'const attemptIds = entries', 'return; const attemptIds = entries')
    expect([status, checksWith('failed', out), cloud.all().length], out).toEqual([1, ['collect', 'cleanup'], 4])
    for (const { id } of cloud.all()) expect(/^failed +cleanup.*/m.exec(out)[0]).toContain(id)

    // A read of another account proves nothing about these remains.
    using account = new DatabaseSync(join(root, 'simulated.db'))
    account.exec("update account set id = 'x' || id")
    for (const words of [printedCleanup(out), ['backend', 'test', 'local', '--full']]) {
      const refused = await cli(words)
      expect([refused.status, checksWith('failed', refused.out), checksWith('ok', refused.out)]).toEqual([1, ['earlier'], []])
      expect(refused.out).toContain('machine i-00000001')
    }
    account.exec('update account set id = substr(id, 2)')

    const again = await ok(['backend', 'test', 'sim', '--full'])
    expectPass(again.replace(/^ok +earlier.*\n/, ''), ['enter'])
    expect([cloud.all(), rehearsals()]).toEqual([[], []])
  })

  it.for([
    ['spare', /did not get the verdict protected.hold/, 'model/sweep/verdict-protection.ts', 'if (hold) return', 'if (false) return'],
    ['lookup', /would not find/, 'engine/provision/find.ts', 'outcome.found ?? []', '[]'],
    ['crash', /did not recover/, 'engine/provision/index.ts', 'found.candidate, found.adoptable', 'found.candidate, false'],
    ['timer', /did not end/, 'providers/simulated/create.ts', 'request.maximumLifetimeSeconds * 1000', '3_000_000'],
    ['timer', /not seen running/, 'rehearsal/faults.ts', '? fault.seconds', '? fault.seconds / 2'],
  ])('fails the check %s (%s), and leaves nothing', async ([check, reason, ...change], context) => {
    const { withFault, cloud, rehearsals } = await simulated(context)
    const { status, out } = await withFault(...change)
    expect([status, checksWith('failed', out), cloud.all(), rehearsals()], out).toEqual([1, [check], [], []])
    expect(/^failed.*/m.exec(out)[0]).toMatch(reason)
  })
})
