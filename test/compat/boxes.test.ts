/** Boxes that earlier releases created, from its sources in git history. */
import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, it, onTestFinished } from 'vitest'
import { unpackBefore } from '../chaos/before.ts'
import { boxAt } from '../cli/boxes/box.ts'
import { makeBusybox } from '../library/world.ts'
import { openWorkTree } from '../modes/work-tree-world.ts'
import { slow } from '../modes/world.ts'
import { scratchFolder } from '../support/git.ts'
import { dockerEngine, withOwnDocker } from '../support/services/docker-suite.ts'

/** Runs a release's CLI in a work tree. */
const releaseIn = ({ root, environment, sql }, commit) => {
  // The work tree's database is already migrated, and an earlier release must create the box in it.
  sql('update schema_version set oldest_binary = 0')
  const old = unpackBefore({ commit })
  onTestFinished(() => old.remove())
  return (...words) => promisify(execFile)(old.program, words, { cwd: `${root}/a`, env: environment })
}

withOwnDocker('a box of an earlier version', () => {
  const cases = ['1adfa845', '19407c6b', 'b56a9557', '331abfa1'].flatMap((commit) => [
    [commit, 'process'],
    [commit, 'docker'],
  ])
  it.each(cases)('from %s can be entered and deleted on %s', async (commit, provider) => {
    const [{ host }, image] = [await dockerEngine(), 'leasehold-test-compat:1']
    const [old, data] = [unpackBefore({ commit }), scratchFolder()]
    onTestFinished(() => [old, data].forEach((one) => one.remove()))
    makeBusybox(data.folder, host, image)
    const box = boxAt(data.folder, 'old', { LEASEHOLD_DATA: data.folder, LEASEHOLD_DOCKER_HOST: host })
    const machine = ['--provider', provider, ...(provider === 'docker' ? ['--image', image] : [])]
    const created = await box.start([old.program, 'run', '--detach', '--slug', 'old', ...machine, '--', 'sleep', '600']).ended
    expect(await box.sh('echo $LEASEHOLD_LEASE_ID; exit 3')).toMatchObject({ status: 3, out: created.out })
    expect((await box.cli(['kill', 'old'])).out).toBe('Stopped sleep (exit status 143).\n')
    expect((await box.cli(['stop', 'old'])).out).toContain('Deletion verified')
  })

  it('from b56a9557 keeps its unsaved results, wakes, and can then still be renewed by 0.9', async () => {
    const tree = await openWorkTree('direct')
    const { ok, json, pass, home, unsaved } = tree
    const [before, previous] = [releaseIn(tree, 'b56a9557'), releaseIn(tree, '05a51cc5')]
    const running = before('run', '--sync-back', '--', 'sh', '-c', 'echo edited > code; echo begun; sleep 600')
    running.child.stdout.once('data', () => running.child.kill('SIGINT'))
    await expect(running).rejects.toMatchObject({ stderr: expect.stringContaining('interrupted') })
    expect(unsaved()).toMatchObject([{ kind: 'unknown' }, { kind: 'edits' }])
    await pass(5 * 24 * 60)
    expect((await json('cleanup --yes')).decisions).toContainEqual(expect.objectContaining({ reason: 'unsaved' }))
    await ok('run --sync-back')
    expect(home('cat code')).toBe('edited\n')
    expect((await previous('heartbeat', '.')).stdout).toContain('Renewed')
  })

  it('from 32af7504 gets a new network but no new container, and 0.9 uses and deletes a repaired box', slow, async () => {
    const tree = await openWorkTree('direct')
    const { docker, ok, json, pass, boxes } = tree
    const [before, previous] = [releaseIn(tree, '32af7504'), releaseIn(tree, '05a51cc5')]
    const sleepAndPrune = async (what) => {
      await pass(40)
      await docker(what, 'prune', '--force')
    }
    await before('run', '--', 'sh', '-c', 'echo old > notes')
    const first = await json('status .')
    await sleepAndPrune('network')
    expect((await ok('run -- cat notes')).out).toBe('old\n')
    await sleepAndPrune('system')
    expect((await ok('run -- echo new > notes')).err).toContain('did not record its image')
    await ok(`stop ${first.id}`)

    await sleepAndPrune('system')
    await ok('run -- true')
    await pass(40)
    expect((await previous('run', '--', 'cat', 'notes')).stdout).toBe('new\n')
    expect((await previous('stop', (await json('status .')).id)).stdout).toContain('Deletion verified')
    expect(await boxes()).toEqual({})
  })
})
