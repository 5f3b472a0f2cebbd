/** Syncs beside a job that is writing a tracked file. A folder of this machine is the box. */
import { existsSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { scratchFolder } from '../support/git.ts'
import { tier } from '../support/tiers.ts'
import { until } from '../support/until.ts'
import { filesIn, sh } from './boxes/checkout.ts'
import { startJob } from './boxes/job.ts'
import { localBox } from './boxes/local.ts'
import { interrupted, runnerAt, standInLease } from './boxes/runner.ts'

let root, remove, there, runner
const home = (script) => sh(join(root, 'home'), script)
const inBox = (script) => sh(there, script)
const start = (kind = 'detached', options = {}) => startJob(runner, { root, there }, kind, options)
const untilTestEnds = () => `while [ -d ${root} ]; do sleep 0.1; done`
const expectWhole = async (job, wasWarned = false) => expect(await job.finish()).toEqual({ rows: job.rows, wasWarned })

beforeEach(() => {
  ;({ folder: root, remove } = scratchFolder())
  there = join(root, 'there')
  sh(root, 'git init -qb main home')
  home(`echo old | tee a b lock results; git add .; git commit -qm one
    git checkout -qb other; echo other > a; git commit -qam two; git checkout -q main`)
  runner = runnerAt(join(root, 'home'), standInLease(), localBox(there, { PATH: process.env.PATH, HOME: root }))
})
afterEach(() => remove())

describe.each([
  ['detached', 'the detached command sh'],
  ['download', 'sh with --download'],
])('beside a %s job, a sync', (kind, name) => {
  it('leaves and names its files until it has ended, and sends the others', async () => {
    const job = await start(kind)
    home('echo new > a')
    expect((await runner.run(':')).said).toContain(`did not replace results, which changed in the box while ${name} was`)
    expect(inBox('cat a')).toBe('new\n')
    await expectWhole(job)
    const after = await runner.run(':').catch((error) => error)
    expect([after instanceof Error, inBox('cat results')]).toEqual(kind === 'detached' ? [true, job.rows] : [false, 'old\n'])
  })

  it('changes nothing if its file was edited or deleted at home, but leaves one that is only excluded', async () => {
    const job = await start(kind)
    const before = filesIn(there)
    for (const change of ['echo new | tee a results', 'rm results']) {
      home(change)
      await expect(runner.run(':')).rejects.toThrow(new RegExp(`cannot replace results, .* while ${name} was running`))
      expect(filesIn(there)).toEqual(before)
    }
    home('git checkout -q results')
    await runner.run(':', { sync: { excludes: ['results'] } })
    await expectWhole(job)
  })

  it.runIf(kind === 'download')('replaces a file that is older than the job', async () => {
    await runner.run('echo earlier > new; sleep 0.05')
    const job = await start(kind)
    home('echo home > new')
    expect((await runner.run(':')).said).toContain('replaced edits that were made in the box: new.')
    await expectWhole(job)
  })

  it('of another branch makes the job warn, even after a switch back', async () => {
    const job = await start(kind)
    for (const change of ['git checkout -q other', 'git checkout -q main', 'echo new > a']) {
      home(change)
      expect((await runner.run(':')).said).not.toContain('your code')
    }
    await expectWhole(job, true)
  })

  it('leaves the file of a job that did not sync', async () => {
    await runner.run(':')
    const job = await start(kind, { sync: null })
    await runner.run(':')
    await expectWhole(job)
  })
})

describe('beside a server', () => {
  const serve = (script = ':', downloads = []) => runner.detach(`${script}; ${untilTestEnds()}`, { purpose: { role: 'server', downloads } })

  it("a run does not see an earlier run's edits or deletions, and --sync-back returns its own", async () => {
    await serve()
    await runner.run('echo fixed > a; rm b')
    expect((await runner.run(':')).said).toContain('replaced edits that were made in the box')
    expect(inBox('cat a b')).toBe('old\nold\n')
    await runner.run('echo fixed > a')
    await runner.back('echo fixed > a')
    await runner.run('echo again > a')
    expect(home('cat a; echo mine > a')).toBe('fixed\n')
    await runner.run(':')
    expect(inBox('cat a')).toBe('mine\n')
  })

  it('a sync leaves an open file and a download that changed during another run, but not a file that is only read', async () => {
    await serve('exec 3>> a 4< lock; touch ../up', ['res*'])
    await until(() => inBox('ls ..').includes('up'), 'the files are open')
    await runner.run('echo box | tee -a a b lock results')
    expect((await runner.run(':')).said).toContain('did not replace a, results,')
    expect(inBox('grep -l box a b lock results')).toBe('a\nresults\n')
  })

  it.runIf(tier === 'release')('"npm install PACKAGE" leaves a manifest and a lockfile that agree', { timeout: 120_000 }, async () => {
    home(`echo '{}' > package.json; echo node_modules > .gitignore; npm install --offline --no-audit`)
    sh(root, `mkdir dep; echo '{"name": "dep", "version": "1.0.0"}' > dep/package.json`)
    const install = { run: 'npm ci --offline --no-audit', files: ['package-lock.json'] }
    await serve()
    await runner.run('npm install --offline --no-audit ../dep > /dev/null', { install })
    expect((await runner.run('npm ci --offline --no-audit > /dev/null', { install })).status).toBe(0)
    expect(inBox('cat package.json')).toBe('{}\n')
  })

  it('--sync-back warns only of a returned file that the command may have written', async () => {
    await serve(':', ['results'])
    const warnings = async (script) => (await runner.back(script)).said.split('\n').filter((line) => !/^(synced|$)/.test(line))
    expect(await warnings('echo fixed > a')).toEqual([])
    expect(await warnings('echo fixed > results')).toEqual([expect.stringContaining('If it wrote results,')])
  })

  it('a closed file that changed between runs is replaced', async () => {
    await serve()
    inBox('echo box > a')
    expect([(await runner.back(':')).said, inBox('cat a')]).toEqual([expect.stringContaining('no edits'), 'old\n'])
  })
})

it('counts a job that has left a process in the background as running', async () => {
  await (await runner.detach(`${untilTestEnds()} > /dev/null 2>&1 &`)).read(60)
  inBox('echo box > a')
  await expect(runner.run(':')).rejects.toThrow('the job sh is still running')
})

it('warns before a download if the command has left a process, even outside its process group', async () => {
  const download = { paths: ['results'], to: join(root, 'saved'), isNewFolder: true }
  expect((await runner.run(':', { download })).said).not.toContain('incomplete')
  const { said } = await runner.run(`timeout 600 sh -c '${untilTestEnds()}' > /dev/null 2>&1 &`, { download })
  expect(said).toMatch(/has left .*timeout \(process \d+\).* running, so the downloaded files may be incomplete/)
})

it('restores a file beside an attached command without a download', async () => {
  await runner.run('echo box > results', { during: () => runner.run(':') })
  expect(inBox('cat results')).toBe('old\n')
})

it('leaves the file between the end of its command and the download', async () => {
  const download = { paths: ['results'], to: join(root, 'saved'), isNewFolder: true }
  const onStep = async (step, work) => {
    if (step === 'download') await runner.run(':')
    return work
  }
  await runner.run('echo box > results', { download, onStep })
  expect(inBox('cat results')).toBe('box\n')
})

it("returns a job's file with no other run, and with a fetch only after its end", async () => {
  const job = await start()
  for (const origin of ['attached', 'reused']) {
    const { said } = await runner.back('echo more >> a', { origin })
    expect(said.match(/^.*results.*$/gm)).toEqual([expect.stringMatching(/did not replace results.*--sync-back only copies/)])
  }
  expect((await runner.fetch()).said).toContain('did not return results (left for a running command)')
  expect(home('cat a results')).toBe('old\nmore\nmore\nold\n')
  await expectWhole(job)
  await runner.fetch()
  expect(home('cat results')).toBe(job.rows)
})

it("returns a job's new file before no other run, but returns one that is older than the job", async () => {
  await runner.run('echo earlier > older; sleep 0.05')
  const job = await start()
  inBox('echo weights > model')
  await runner.back(':', { origin: 'attached' })
  expect(home('git clean -f')).toBe('Removing older\n')
  await runner.run(':')
  await expectWhole(job)
  await runner.fetch()
  expect(home('cat model')).toBe('weights\n')
})

it("withholds a job's new file that changes during another run", async () => {
  await start()
  inBox('echo half > model')
  const { said } = await runner.back('echo more >> model; echo own > made')
  expect([home('git status --short'), said]).toEqual(['?? made\n', expect.stringContaining('model (left for a running command)')])
})

it('warns against reverting a returned file only while a job may be writing it', async () => {
  const job = await start()
  expect((await runner.back('echo one > a')).said).toContain('If it wrote a, do not revert')
  await expectWhole(job)
  await runner.fetch()
  expect((await runner.back('echo two > a')).said).not.toContain('do not revert')
})

it('warns if a job has ended during a --sync-back, whose files may have returned', async () => {
  const job = await start()
  expect((await runner.back('echo one > a', { during: () => expectWhole(job) })).said).toContain('another command ran in the box')
})

it('keeps the open file if home has a copy of it, and sends an edit to a file that was only touched', async () => {
  const job = await start()
  inBox('touch a')
  home('cp ../there/results .; echo new > a')
  expect((await runner.run(':')).said).toMatch(/^synced 1 file [^\n]*\n$/)
  await expectWhole(job)
})

it("does not take the job's file for the install's", async () => {
  const install = { run: 'echo ran >> ../installs; echo patch >> b', files: ['lock'] }
  const job = await start('detached', { install })
  home('echo new > lock')
  await runner.run(':', { install })
  expect(inBox('cat lock ../installs')).toBe('new\nran\nran\n')
  await expectWhole(job)
})

it('copies the edits of an unfinished --sync-back that it leaves', async () => {
  const job = await start('download')
  await runner.back('echo edit > a', { during: () => interrupted })
  await runner.run(':')
  expect([sh(runner.backups, 'cat */changed/a'), runner.unsaved().filter(({ kind }) => kind === 'edits')]).toEqual(['edit\n', []])
  await expectWhole(job)
})

it('leaves nothing for the command that --replace stops', async () => {
  await start()
  home('echo new > results')
  await (await runner.detach(':', { ifRunning: 'replace' })).read(60)
  expect(inBox('cat results')).toBe('new\n')
})

describe("when the previous command's output arrives while its folder is deleted", () => {
  /** The box's `rm` finds a new file in the emptied folder while the file `late` exists. */
  const startSecond = async (afterWriting) => {
    const rm = `[ -e ${root}/late ] && [ -e "$2/out.0" ] || exec /bin/rm "$@"; /bin/rm -r "$2"/*; : > "$2/out.0"; ${afterWriting}; rmdir "$2"`
    mkdirSync(join(root, 'bin'))
    writeFileSync(join(root, 'bin/rm'), `#!/bin/sh\n${rm}`, { mode: 0o755 })
    const racing = runnerAt(join(root, 'home'), standInLease(), localBox(there, { PATH: `${root}/bin:${process.env.PATH}`, HOME: root }))
    await (await racing.detach(':')).read(60)
    sh(root, 'touch late')
    return racing.detach('exit 7')
  }

  it('the next command starts', async () => {
    const second = await startSecond(`/bin/rm ${root}/late`)
    expect([(await second.read(60)).ended.exitStatus, existsSync(join(root, 'late'))]).toEqual([7, false])
  })

  it('the next command is refused if the folder stays', async () => {
    await expect(startSecond(':')).rejects.toThrow(/the command was not started: .*not empty/)
  })
})

it('skips the file in a watch with one warning, sends it after the job, and follows a branch without a warning', async () => {
  const job = await start('download')
  const has = (path, text) => until(() => inBox(`cat ${path}`) === `${text}\n`, `the box has ${text} in ${path}`)
  const during = async () => {
    home('echo new > results')
    for (const text of ['one', 'two']) {
      home(`echo ${text} > b`)
      await has('b', text)
    }
    home('git checkout -q other')
    await has('a', 'other')
    await expectWhole(job, true)
    await has('results', 'new')
  }
  const { said } = await runner.run(':', { watch: { tuning: { scanMs: 50 } }, during })
  expect([said.match(/--watch skipped results/g).length, said.includes('your code')]).toEqual([1, false])
})

it('leaves a file that a process outside the session has open', async () => {
  const worker = `until [ -e ../open ]; do sleep 0.05; done; exec 7> a; echo first >&7; ${untilTestEnds()}`
  await runner.detach(`setsid sh -c '${worker}'`)
  await runner.run('touch ../open; until grep -q first a; do sleep 0.05; done')
  await runner.run(':')
  expect(inBox('cat a b')).toBe('first\nold\n')
})

it('refuses to replace a file that a job has opened and not written yet, but replaces one that it only reads', async () => {
  await runner.detach(`exec 3>> a 4< b; touch ../up; ${untilTestEnds()}`)
  await until(() => inBox('ls ..').includes('up'), 'the files are open')
  home('echo mine > b')
  await runner.run(':')
  home('echo mine > a')
  await expect(runner.run(':')).rejects.toThrow(/cannot replace a, which .* has open for writing/)
  expect(inBox('cat a b')).toBe('old\nmine\n')
})

it.runIf(existsSync('/bin/busybox'))('replaces nothing after a job while the box cannot list its open files', async () => {
  // BusyBox's own shell would find its readlink without the link.
  sh(root, 'mkdir busybox; /bin/busybox --install -s busybox')
  const minimal = runnerAt(join(root, 'home'), standInLease(), localBox(there, { PATH: join(root, 'busybox') }))
  await (await minimal.detach(':')).read(60)
  home('echo mine > a')
  sh(root, 'mv busybox/readlink .')
  await expect(minimal.run(':')).rejects.toThrow(/cannot check which files are open for writing .*: the box has no readlink/)
  expect(inBox('cat a')).toBe('old\n')
  sh(root, 'mv readlink busybox')
  await minimal.run(':')
  expect(inBox('cat a')).toBe('mine\n')
})

it("leaves only the download's paths for an attached run with a watch", async () => {
  const download = { paths: ['results'], to: join(root, 'saved'), isNewFolder: true }
  const during = async () => {
    await runner.run(':')
    expect(inBox('cat a results')).toBe('old\nbox\n')
  }
  await runner.run('echo box | tee a results > /dev/null', { download, watch: {}, during })
})

it.each([
  ['job', 'final'],
  ['server', 'saved'],
])('a fetch after a switch of branch beside a detached %s is %s', async (role, state) => {
  await runner.detach(untilTestEnds(), { purpose: { role, downloads: [] } })
  home('git checkout -q other')
  await runner.run('echo generated > b')
  const fetched = await runner.fetch()
  expect([fetched.state, /saved for a week in .*watch: true/.test(fetched.said)]).toEqual([state, role === 'job'])
})
