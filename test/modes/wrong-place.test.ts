/** Runs that would pass on other files than the user means, or run in another place. */
import { expect, it } from 'vitest'
import { sh } from '../cli/boxes/checkout.ts'
import { withDocker } from '../support/services/docker-suite.ts'
import { openWorkTree } from './work-tree-world.ts'
import { modes, slow } from './world.ts'

withDocker('a run', () => {
  it("exits 125 instead of 0 after another branch's sync, unless it is a server", slow, async () => {
    const { ok, home, begin } = await openWorkTree('direct')
    home('sed -i s/reuse:.*/"reuse: worktree"/ .leasehold.yml; git commit -qam shared')
    const [test, server] = [await begin('--sync'), await begin('--port auto')]
    home('git checkout -qb other; echo other > code')
    await ok('run -- true')
    expect([(await test.end()).status, (await server.end()).status]).toEqual([125, 0])
  })

  it('falls back to this computer only in a repository that has had no real box', slow, async () => {
    const { ok, cli, home, sql, root } = await openWorkTree('direct')
    await ok('run --no-reuse -- true')
    sql("update backends set is_default = name = 'local'")
    home('git worktree add -q ../second; rm ../second/.leasehold.yml')
    expect(await cli('run -- rm code', 'second')).toMatchObject({ status: 2, err: expect.stringContaining('--provider process') })
    sh(root, 'echo "provider: process" > second/.leasehold.yml')
    expect(await cli('run -- rm code', 'second')).toMatchObject({ status: 2, err: expect.stringContaining('chooses a process backend') })
    for (const flags of ['--trust', '--no-defaults --provider process']) await ok(`run ${flags} -- test -e code`, 'second')
    expect((await ok('run -- true', 'b')).err.split('\n')[0]).toContain(`runs on this computer, in ${root}/b`)
    await ok('backend update local --default')
    await ok('run --no-defaults -- true', 'second')
  })

  it("uses the rebased branch's box, gives ssh the file's env, and gives a named job its own box", slow, async () => {
    const { ok, home, boxes } = await openWorkTree('direct')
    home('echo "env: {MODE: test}" >> .leasehold.yml; git commit -qam env; git branch base')
    home('git checkout -q base; echo theirs > code; git commit -qam theirs; git checkout -q main; echo mine > code; git commit -qam mine')
    await ok('run -- echo rows > /database')
    home('git rebase base || :')
    expect(await ok('run -- cat /database')).toMatchObject({ out: 'rows\n', err: '' })
    expect(await ok('ssh . -- echo $MODE')).toMatchObject({ out: 'test\n', err: expect.stringContaining('nothing was synced') })
    await ok('run --detach --slug train -- true')
    await ok('logs train --follow --stop')
    expect(Object.keys(await boxes())).toHaveLength(1)
  })

  it('sends an untracked secret to Docker on a Unix socket, which is on this computer', slow, async () => {
    const { ok, home } = await openWorkTree('direct')
    home('echo planted > .env')
    expect((await ok('run -- cat .env')).out).toBe('planted\n')
  })

  it("saves its download before a coordinator's TTL deletes the box", slow, async () => {
    const { cli, home, boxes } = await openWorkTree('coordinator')
    const { status, err } = await cli('run --no-reuse --ttl 40s --download model --download-to saved -- echo weights > model; sleep 600')
    expect([status, err]).toEqual([125, expect.stringMatching(/is ended at .*longer --ttl/s)])
    expect([home('cat saved/model'), await boxes()]).toEqual(['weights\n', {}])
  })

  it.each(modes)("needs --reclaim to change another repository's box, in mode %s", slow, async (mode) => {
    const { ok, cli, root } = await openWorkTree(mode)
    const id = (await ok('run --detach -- sleep 600')).out.trim()
    await ok(`cp ${id}:code copy`, 'b')
    for (const line of [`cp copy ${id}:`, `kill ${id}`])
      expect(await cli(line, 'b')).toMatchObject({ status: 2, err: expect.stringContaining('add --reclaim') })
    await ok(`cp copy ${id}: --reclaim`, 'b')
    await ok(`kill ${id}`, 'b')
    sh(root, 'rm -r b')
    expect(await cli('stop .')).toMatchObject({ status: 2, err: expect.stringContaining('no longer exists') })
  })
})
