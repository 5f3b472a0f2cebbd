/** A run returns its own command's edits, and names what stays behind. A folder of this machine is the box. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { scratchFolder } from '../support/git.ts'
import { filesIn, sh } from './boxes/checkout.ts'
import { localBox } from './boxes/local.ts'
import { runnerAt, standInLease } from './boxes/runner.ts'

let root, remove, run, back, fetch, unsaved, backups
const home = (script) => sh(join(root, 'home'), script)
const status = () => home('git status --short --ignored')
const copyIn = ({ said }) => filesIn(/A copy is saved for a week in ([^\s,]+)/.exec(said)[1])
/** Makes the box's program fail if it gets this argument. */
const failOn = (program, argument) => {
  const check = `case "$*" in *'${argument}'*) echo 'Input/output error' >&2; exit 1 ;; esac`
  writeFileSync(join(root, program), `#!/bin/sh\n${check}\nPATH=\${PATH#*:}\nexec ${program} "$@"`, { mode: 0o755 })
}

beforeEach(() => {
  ;({ folder: root, remove } = scratchFolder())
  sh(root, 'git init -qb main home')
  home('echo a > a; echo b > b; touch -r a b; printf "out/\\n*.gen\\n" > .gitignore; git add .; git commit -qm one')
  ;({ run, back, fetch, unsaved, backups } = runnerAt(
    join(root, 'home'),
    standInLease(),
    localBox(join(root, 'there'), { PATH: `${root}:${process.env.PATH}`, HOME: root }),
  ))
})
afterEach(() => remove())

it("leaves an earlier command's deletions, links and growing log in the box", async () => {
  await run('rm -rf *; ln -s a link; echo same | tee log again > made')
  const watcher = spawn('sh', ['-c', 'while echo; do :; done >> there/log'], { cwd: root })
  const ran = await back('echo same > again', { sync: { limitBytes: 1000 } }).finally(() => watcher.kill())
  await once(watcher, 'close')
  expect([ran.syncedBack.state, status()]).toEqual(['saved', '?? again\n'])
  expect(ran.said).toMatch(
    /did not return log .*\n.*exist only in the box: link, made\. Fetch them with "leasehold cp box:made \S+"\. Links/,
  )
})

it('returns earlier edits by id, and lists them apart', async () => {
  await run('echo early > a')
  expect((await back('echo late > b', { origin: 'attached' })).said).toMatch(/1 earlier edit: a\n.*1 file: b\n/s)
})

it('takes another branch for a conflict, also in a retry, which the next sync ends', async () => {
  home('git branch other')
  const ran = await back('rm a; touch new', { during: () => void home('git checkout -q other; git commit -q --allow-empty -m other') })
  for (const { said } of [ran, await fetch()]) expect(said).toContain('made on main, which is no longer checked out')
  expect([status(), unsaved().length > 0]).toEqual(['', true])
  await run(':')
  expect(unsaved()).toEqual([])
})

it('makes a fetch wait for a running --sync-back, which waits for no plain run and warns of it', async () => {
  const waiting = Promise.withResolvers()
  let fetching = Promise.resolve({ said: '' })
  const fetchMeanwhile = async () => {
    fetching = fetch({ onSaid: waiting.resolve })
    expect([await waiting.promise, status()]).toEqual([expect.stringContaining(`(sh, process ${process.pid})`), ''])
  }
  await run(':', {
    during: async () => expect((await back('rm a', { during: fetchMeanwhile })).said).toContain('another command ran'),
  })
  expect((await fetching).said).toContain('no edits')
})

it("names and saves the install's files", async () => {
  const ran = await back(':', { install: { run: 'echo new | tee a lock', files: ['b'] } })
  expect([ran.syncedBack.state, status(), copyIn(ran)]).toEqual(['saved', '', { 'changed/a': 'new\n', 'changed/lock': 'new\n' }])
})

it('names and saves moved and no longer ignored files within the limit, but no other ignored file', async () => {
  const script = 'mkdir out; mv a out; echo edit >> out/a; touch out/built x.gen; seq 999 > large.gen; echo out/ > .gitignore'
  const ran = await back(script, { sync: { limitBytes: 1000 } })
  expect([status(), copyIn(ran)]).toEqual([' M .gitignore\n D a\n', { 'changed/out/a': 'a\nedit\n', 'changed/x.gen': '' }])
  expect(ran.said).toContain('large.gen (above the limit')
})

it('warns if the search for moved files is incomplete', async () => {
  expect((await back('rm b')).said).not.toContain('could not check')
  failOn('find', '-type f -print0')
  expect((await back('mkdir out; mv a out')).said).toMatch(/could not check every ignored folder.*Input\/output error/)
})

it('keeps its other warnings if the files that stay behind cannot be saved', async () => {
  failOn('find', '-type f -print0')
  const blockBackups = () => writeFileSync(backups, '')
  const ran = await back('rm b', { install: { run: 'touch lock', files: ['a'] }, during: blockBackups })
  expect(ran.said).toMatch(/could not check every ignored folder.*did not return lock .*could not save the files.*EEXIST/s)
  expect(status()).toBe(' D b\n')
})

it.each(['readable', 'unreadable'])('notices a replacement of the same size and time, if its change time was %s', async (times) => {
  if (times === 'unreadable') failOn('stat', '%z %n')
  const replace = 'touch -r b a; mv a b'
  await run(replace)
  expect((await run(':')).said).toContain('made in the box: b.')
  await back(replace)
  expect([status(), home('cat b')]).toEqual([' D a\n M b\n', 'a\n'])
})

it("does not return a file that the box's git restored without its filter", async () => {
  home(
    `git config filter.up.clean 'tr a-z A-Z'; echo '? filter=up' > .gitattributes; git add --renormalize .; git add .; git commit -qm two`,
  )
  expect((await back('git checkout -q .; echo edit > b', { sync: { git: true } })).said).toContain('a (restored without')
  expect(home('cat a b')).toBe('a\nedit\n')
})
