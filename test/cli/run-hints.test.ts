/** What a run says about the files that stay at home or in a work tree's box. A folder of this machine is the box. */
import { join } from 'node:path'
import { beforeEach, expect, it } from 'vitest'
import { treeName } from '../../src/model/lease/tree-name.ts'
import { scratchFolder } from '../support/git.ts'
import { sh } from './boxes/checkout.ts'
import { localBox } from './boxes/local.ts'
import { runnerAt, standInLease } from './boxes/runner.ts'

let home, lease, runner
beforeEach(() => {
  const { folder, remove } = scratchFolder()
  home = join(folder, 'home')
  sh(folder, "git init -q home; cd home; mkdir app; echo a > app/a; echo A=1 > .env; printf '.env\nout\n' > .gitignore")
  lease = { ...standInLease(), reuse: treeName('place', {}) }
  runner = runnerAt(home, lease, localBox(join(folder, 'there')))
  return remove
})
const said = async (script, options) => (await runner.run(script, options)).said
const named = async (script, options) => /only in the box: (.*)\. Fetch/.exec(await said(script, options))?.[1]

it('names each new unignored file once, with the command that fetches it', async () => {
  expect(await said('touch app/one; mkdir out empty cache; touch out/x; echo "*" > cache/.gitignore')).toContain(
    `only in the box: app/one. Fetch them with "leasehold run --id box --sync-back", which also applies the box's edits and deletions`,
  )
  expect(await named('echo again > app/one; touch cache/y')).toBeUndefined()
  expect(await named('mkdir empty/deep; touch -t 200001010000 empty/deep/two; exit 1')).toBe('empty/deep/two')
  expect(await named('mv empty/deep/two empty/deep/three')).toBe('empty/deep/three')
  expect(await named(':')).toBeUndefined()
})

it('repeats up to three names in later runs, until each file is home, ignored or deleted', async () => {
  const repeated = (text) => /your checkout lacks: (.*)/.exec(text)?.[1]
  expect(repeated(await said('touch a b c d e; mkdir out; touch out/x'))).toBeUndefined()
  expect(repeated(await said(':'))).toBe('a, b, c and 2 more')
  expect(repeated(await said('rm a'))).toBe('b, c, d and 1 more')
  sh(home, 'touch b; echo c >> .gitignore')
  const { said: detached, read } = await runner.detach(':')
  await read(60)
  expect(repeated(detached)).toBe('d, e')
  expect(repeated(await said(':', { sync: { excludes: ['d'] } }))).toBe('e')
  await runner.back('echo changed > e')
  expect(await said('rm d')).not.toMatch(/lacks|only in/)
})

it('warns again of the files that version 0.10 has recorded', async () => {
  await said('touch one')
  sh(`${home}.data`, `echo '{"paths":["one"],"folders":[]}' > "$(find . -name unsent.json)"`)
  expect(await named(':')).toBe('one')
})

it("advises a fetch that brings a generator's new file and its edit of a tracked one", async () => {
  expect(await said('touch app/new; echo new >> app/a')).toContain('--sync-back')
  await runner.fetch()
  expect(sh(home, 'cat app/a app/new')).toBe('a\nnew\n')
})

it('names no file of an install, a download or a --sync-back, and none in another kind of box', async () => {
  const download = { paths: ['*.xml'], to: join(home, 'out'), missing: 'fail' }
  expect(await named('touch a.xml own', { download, install: { run: 'touch lock', files: ['app/a'] } })).toBe('own')
  await runner.back('touch returned')
  expect(await named(':')).toBeUndefined()
  lease.reuse = 'dev'
  expect(await named('touch other')).toBeUndefined()
})

it.each([false, true])('names an ignored .env at the first sync only, unless a file of variables is given: %s', async (hasEnvFile) => {
  expect((await said(':', { hasEnvFile })).includes('ignored .env')).toBe(!hasEnvFile)
  expect(await said(':')).not.toContain('.env')
})

it('warns of an install only if it runs under another command', async () => {
  const warns = async (run) => (await said(':', { install: { run, files: ['app/a'] } })).includes('may break it')
  const alone = await warns(': one')
  const { results } = await runner.run(':', { during: async () => ({ results: [await warns(': one'), await warns(': two')] }) })
  expect([alone, ...results]).toEqual([false, false, true])
})
