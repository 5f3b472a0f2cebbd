/** The history in the `.git` that `--sync-git` builds. */
import { execFileSync } from 'node:child_process'
import { cpSync, existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { checkSync, readSyncTree } from '../../src/box/transfer/sync-options.ts'

let root
const environment = { PATH: process.env.PATH, GIT_CONFIG_GLOBAL: '/dev/null' }
const helpers = `git() { command git -c user.name=t -c user.email=t@example.test "$@"; }
commit() { mkdir -p src; echo "content $2" > "src/$1"; git add .; git commit -qm "$2"; }`
const sh = (folder, script) =>
  execFileSync('sh', ['-ec', `${helpers}\n${script}`], { cwd: join(root, folder), env: environment, encoding: 'utf8', stdio: 'pipe' })

/** Replaces the folder `box` with what a sync would send. */
const send = async (clone, limitBytes?, cache = join(root, `${clone}.cache`), excludes = []) => {
  const { files, warnings } = await readSyncTree({ folder: join(root, clone), environment }, { git: true, limitBytes, excludes }, cache)
  sh('', 'rm -rf box')
  for (const [path, { source }] of files) cpSync(source ?? join(root, clone, path), join(root, 'box', path))
  expect(sh('box', 'git fsck --no-dangling 2>&1')).toBe('')
  return { warnings, size: [...files.values()].reduce((sum, { size }) => sum + size, 0) }
}
const expectSame = (clone, script) => expect(sh('box', script)).toBe(sh(clone, script))

beforeAll(() => {
  root = mkdtempSync(join(tmpdir(), 'lh-sync-git-'))
  sh('', 'git init -qb trunk remote; cd remote; git config uploadpack.allowFilter true; commit first 0; git tag -am v1 v1')
  sh('remote', 'for n in $(seq 24); do commit a $n; done')
})
afterAll(() => rmSync(root, { recursive: true }))

it("compares any commits and the remote's default branch by name, and fails aloud for old content", async () => {
  sh('', 'git clone -q remote full; cd full; git checkout -qb topic HEAD~2')
  for (const round of [1, 2]) {
    sh('full', `commit b draft${round}; commit b ${round}00`)
    expect((await send('full')).warnings).toEqual([])
    expectSame('full', 'git describe; git log --name-status --no-renames; git diff --name-only --no-renames origin/HEAD HEAD')
  }
  expectSame('full', 'git diff --name-only origin/trunk...; git log -1 -- src/first')
  expect(() => sh('box', 'git diff HEAD~')).toThrow('not-sent-by-leasehold')
  expect(sh('box', 'git cat-file --batch-all-objects --batch; cat .git/config')).not.toMatch(/content (draft|23)|lh-sync-git/)
  sh('box', 'commit c 1; git gc -q; git fsck')
})

it('finds the changed files with default flags, against the local and the remote default branch', async () => {
  sh(
    '',
    'git clone -q remote changed; cd changed; commit local 1; git checkout -qb topic HEAD~3; git rm -q src/first; commit a edit; commit new 2x',
  )
  sh('changed', 'echo uncommitted >> src/a')
  await send('changed')
  for (const base of ['trunk', 'origin/trunk'])
    for (const range of [`${base}...HEAD`, base, `$(git merge-base ${base} HEAD)`]) expectSame('changed', `git diff --name-only ${range}`)
  expect(sh('box', 'git cat-file --batch-all-objects --batch')).not.toMatch(/content 23\n/)
})

it('diffs, merges and rebases against a default branch with files that the branch lacks', async () => {
  sh(
    '',
    'git clone -q remote behind; cd behind; git branch topic; commit added 1x; git checkout -q topic; git rm -q src/first; commit own 2x',
  )
  expect((await send('behind')).warnings).toEqual([])
  expectSame('behind', 'git diff --no-renames trunk')
  for (const command of ['merge --no-edit', 'rebase']) {
    await send('behind')
    expect(sh('box', `git ${command} -q trunk > /dev/null; ls src`)).toBe('a\nadded\nown\n')
  }
})

it("leaves out the default branch's files that are excluded, also after they were packed, or exceed the limit", async () => {
  sh(
    '',
    'git clone -q remote private; cd private; git branch topic; mkdir keys; echo content key > keys/id; seq 99999 > large; commit added 1x',
  )
  sh('private', 'git checkout -q topic')
  const objects = () => sh('box', 'git cat-file --batch-all-objects --batch')
  const { size } = await send('private')
  expect(objects()).toContain('content key')
  expect((await send('private', undefined, undefined, ['keys/'])).warnings).toEqual([])
  expect(objects()).toContain('content 1x')
  expect(objects()).not.toContain('content key')
  expect((await send('private', size - 50_000)).warnings).toEqual([expect.stringContaining('files that your tree lacks')])
  expectSame('private', 'git diff --name-only trunk; git log --name-only')
})

it('leaves out the history that exceeds the limit, the oldest first, and says so', async () => {
  sh('', 'git clone -q remote large')
  const recent = await send('large', (await send('large')).size - 1)
  expect(recent.warnings).toEqual([expect.stringContaining('before the last 20 commits')])
  expectSame('large', 'git diff --name-only origin/trunk~19 HEAD')
  const least = await send('large', recent.size - 1)
  expect(least.warnings).toEqual([expect.stringContaining('default branch')])
  expectSame('large', 'git describe; git log')
  await checkSync({ folder: join(root, 'large'), environment }, { git: true, limitBytes: least.size })
  await expect(send('large', least.size - 1)).rejects.toThrow('above the limit')
})

it('follows a clone that is deepened, and fetches nothing into a partial one', async () => {
  sh('', 'git clone -q --depth 1 file://$PWD/remote shallow; git clone -q --filter=tree:0 file://$PWD/remote treeless')
  await send('shallow')
  sh('shallow', 'git fetch -q --unshallow')
  await send('shallow')
  expectSame('shallow', 'git log --name-only')
  expect((await send('treeless')).warnings).toEqual([expect.stringContaining('partial clone')])
  sh('treeless', 'git fetch --refetch --filter=blob:none')
  expect((await send('treeless')).warnings).toEqual([])
  sh('treeless', 'git update-ref refs/remotes/origin/trunk HEAD~5')
  sh('treeless', `${/run "(.*)"/.exec((await send('treeless')).warnings[0])[1]}; git update-ref refs/remotes/origin/trunk HEAD~5`)
  expect((await send('treeless')).warnings).toEqual([])
})

it.runIf(existsSync('/dev/shm'))('keeps its packs on another file system than the repository', async () => {
  const cache = mkdtempSync(`${root.startsWith('/dev/shm/') ? '/tmp' : '/dev/shm'}/lh-sync-git-`)
  onTestFinished(() => rmSync(cache, { recursive: true }))
  expect((await send('remote', undefined, cache)).warnings).toEqual([])
})

it("leaves out the content of excluded files in HEAD and the index, also after it was packed, and git's commands still work", async () => {
  sh('', 'git clone -q remote secret; cd secret; git checkout -qb topic; mkdir keys')
  sh('secret', "for name in prod.key keys/old '#notes'; do echo planted $name > $name; done; commit a committed")
  sh('secret', 'echo planted edit >> prod.key; echo planted new > new.key; git add .; git rm -q --cached keys/old; echo edit >> src/a')
  const everything = 'git cat-file --batch-all-objects --batch; grep -ra planted . || true'
  await send('secret')
  expect(sh('box', 'git cat-file --batch-all-objects --batch')).toContain('planted prod.key')

  await send('secret', undefined, undefined, ['*.key', 'keys/', '#notes'])
  expect(sh('box', everything)).not.toContain('planted')
  expect(sh('box', 'git status --porcelain')).toBe(' M src/a\n')
  expect(sh('box', 'git diff HEAD')).toContain('+edit')
  expect(sh('box', 'git stash -q; git status --porcelain; git stash pop -q; git commit -qam box; git ls-tree --name-only HEAD')).toBe(
    '#notes\nkeys\nprod.key\nsrc\n',
  )
})
