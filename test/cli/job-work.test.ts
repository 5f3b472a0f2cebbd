/** What becomes of a job's files and output under everyday commands, in a work tree's box on Docker and over SSH. */
import { rmSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { onSshd, openWorld } from '../library/world.ts'
import { openWorkTree } from '../modes/work-tree-world.ts'
import { modes, slow } from '../modes/world.ts'
import { removeJobFolders } from '../support/job-folders.ts'
import { withDocker } from '../support/services/docker-suite.ts'
import { hasSshd } from '../support/services/sshd.ts'
import { rowsOfTier, tier } from '../support/tiers.ts'
import { sh } from './boxes/checkout.ts'

const waitFor = (file) => `until [ -e ${file}.signal ]; do sleep 0.1; done`
/** Waits for the job's end without reading it. */
const untilEnded = (id) => `until [ -s /tmp/.leasehold-${id}/status ] || [ -s /.leasehold-guard/tmp/${id}/status ]; do sleep 0.1; done`
const folderIn = (err) => /is saved for a week, until \d{4}-\d\d-\d\d, in (\S+)/.exec(err)?.[1]
const advised = (err) => Array.from(err.matchAll(/"leasehold ([^"]+)"/g), ([, line]) => line)

/** @param open gives `cli`, which takes a line whose part after ` -- ` is a script, a folder below `root`, and variables */
const begin = async (open, settings = '') => {
  const world = await open()
  const { root, cli } = world
  const home = (script) => sh(join(root, 'a'), script)
  const ok = async (line, ...more) => {
    const result = await cli(line, ...more)
    expect(result.status, `${line}: ${result.err}`).toBe(0)
    return result
  }
  home(`echo '*.signal' > .gitignore; echo old | tee gone same; printf '${settings}' >> .leasehold.yml; git add .; git commit -qm day`)
  return {
    ...world,
    home,
    ok,
    job: async (script) => {
      await ok(`run --detach -- ${script}`)
      await ok('logs . --follow')
    },
    id: async () => JSON.parse((await ok('status . --json')).out).id,
    /** @returns the files of the copy, and their lines */
    stop: async (...more) => {
      const { err } = await ok('stop .', ...more)
      expect((await cli('status .')).status).toBe(4)
      return folderIn(err) ? sh(folderIn(err), 'grep -r . | sort').trimEnd().split('\n') : err
    },
  }
}

/** @param inNewBox a script that succeeds in a new box */
const playsDays = (open, inNewBox = 'test ! -e data.signal') => {
  it('"stop ." copies the edits, new files, links and deletions of a job that was read, and no other file', slow, async () => {
    const { job, home, stop } = await begin(open, 'install: {run: echo 1 > installed, files: [code]}\\n')
    await job('echo new > code; mkdir sub; echo made > sub/made; ln -s code link; rm gone; touch same; echo both > both')
    home('echo both > both')
    expect(await stop()).toEqual(['changed/code:new', 'changed/sub/made:made', 'deleted.txt:gone', 'links.txt:link -> code'])
    expect(home('git status --short')).toBe('?? both\n')
  })

  it('"stop ." copies the ignored and excluded files since the first job, but no cache or installed file', slow, async () => {
    const install = 'install: {run: mkdir -p deps.signal && cp code deps.signal, files: [code]}\\n'
    const { ok, job, home, root } = await begin(open, `exclude: [data, "*.mp4"]\\n${install}`)
    home(`printf 'node_modules\\n*.pyc\\n' >> .gitignore`)
    await ok('run -- echo earlier > earlier.signal')
    await job('mkdir -p data/deep; echo rows > data/deep/result.csv; echo film > demo.mp4; ln data/deep/result.csv data/same')
    home('echo edited > code')
    await job(`mkdir -p node_modules a/__pycache__ b/__pycache__ out.signal/target .lint; echo log > out.signal/log; echo '*' > .lint/.gitignore
      for file in node_modules/x a/__pycache__/x.pyc b/__pycache__/x.pyc out.signal/target/CACHEDIR.TAG .lint/CACHEDIR.TAG; do echo 1 > $file; done`)
    const { err } = await ok('stop .')
    expect(err).toContain('Skipped as caches: **/__pycache__, .lint, node_modules, out.signal/target. ')
    const copy = ['data/deep/result.csv:rows', 'data/same:rows', 'demo.mp4:film', 'out.signal/log:log']
    expect(sh(root, `cd ${folderIn(err)}/changed; grep -r . | sort`)).toBe(`${copy.join('\n')}\n`)
  })

  it('"stop ." copies what a job wrote into a folder that was a file, and the reverse', slow, async () => {
    const { job, home, stop } = await begin(open)
    home('mkdir folder; echo old > folder/old')
    await job('rm -r same folder; mkdir same; echo 1 > same/inner; echo 2 > folder')
    expect(await stop()).toEqual(['changed/folder:2', 'changed/same/inner:1', 'deleted.txt:folder/old', 'deleted.txt:same'])
  })

  it('"stop ." skips the versions that a download or cp has saved, and copies a later one', slow, async () => {
    const { ok, job, stop } = await begin(open)
    await job('mkdir d.signal; for name in downloaded copied rewritten; do echo 1 > d.signal/$name; done; echo 1 > plain')
    await ok('logs . --follow --download d.signal/downloaded --download plain --download-to ../one')
    await ok('cp .:d.signal/copied .:d.signal/rewritten ../two/')
    await job('cd d.signal; cp -p rewritten times; echo 2 > rewritten; touch -r times rewritten; rm times')
    expect(await stop()).toEqual(['changed/d.signal/rewritten:2'])
  })

  it('"stop ." copies a file whose copy was overwritten by another source of the same cp', slow, async () => {
    const { ok, job, stop } = await begin(open)
    await job('mkdir x y; echo x > x/model.signal; echo y > y/model.signal')
    expect((await ok('cp .:x/model.signal .:y/model.signal ../saved/')).err).toContain('may overwrite the copy of x/model.signal')
    expect(await stop()).toEqual(['changed/x/model.signal:x'])
  })

  it('the advice after a failed download keeps files of the same name apart', slow, async () => {
    const { cli, ok, root } = await begin(open)
    sh(root, 'mkdir -p saved/x/model/blocker')
    const script = 'mkdir x y; echo x > x/model; echo y > y/model'
    const { status, err } = await cli(`run --download x/model --download y/mod* --download-to ../saved -- ${script}`)
    expect(status).toBe(125)
    expect.soft(err).toMatch(/saved\/x\/model is a folder, but the box has a file of that name; move or delete/)
    const advice = advised(err).at(-1).replaceAll("'", '')
    const [, folder] = /(\S+)\/y\/$/.exec(advice)
    onTestFinished(() => rmSync(folder, { recursive: true, force: true }))
    for (const line of advice.split(' && leasehold ')) await ok(line)
    expect(sh(folder, 'grep -r . | sort')).toBe('x/model:x\ny/model:y\n')
    await ok('stop .')
  })

  it('"stop ." sends no ignored file above the limit, and its advice loses none', slow, async () => {
    const { cli, ok, job, id, root, stop } = await begin(open, 'syncLimit: 10kB\\n')
    await job('mkdir big.signal; seq 10000 > big.signal/model; echo 1 > small.signal; echo 2 > plain')
    const { status, err } = await cli('stop .')
    expect([status, err]).toEqual([2, expect.stringMatching(/lacks: plain\..*\n.*nothing was stopped.*largest are big.signal \(48.9 kB\)/)])
    const [copy, ...others] = advised(err)
    expect(others).toEqual(['stop .', `stop ${await id()}`])
    expect(copy).toContain(` ${homedir()}/leasehold-`)
    await ok(copy.replace(/\S+$/, '../rescued/'))
    expect([sh(root, 'tail -n 1 rescued/big.signal/model'), await stop()]).toEqual(['10000\n', ['changed/small.signal:1']])
  })

  it(`the advice about a job's declared download loses none of its other files`, slow, async () => {
    const { cli, ok, id, stop } = await begin(
      open,
      'jobs: {train: {run: echo 1 | tee model.signal log.signal, download: [model.signal]}}\\n',
    )
    await ok('run --detach --job train')
    await ok('logs . --follow')
    const [copy, ...others] = advised((await cli('stop .')).err)
    expect(others).toEqual(['stop .', `stop ${await id()}`])
    await ok(copy.replace(/\S+$/, '../rescued/'))
    expect(await stop()).toEqual(['changed/log.signal:1'])
  })

  it.each([
    ['ends once a copy has shown that the failed job never wrote it', 'exit 1', 0],
    ['stays if a copy came before the job wrote it', 'echo 1 > model.signal', 2],
  ])("the refusal over a job's declared download %s", slow, async (_, end, status) => {
    const { cli, ok } = await begin(open, `jobs: {train: {run: "${waitFor('go')}; ${end}", download: [model.signal]}}\\n`)
    const copy = async () => expect((await cli('cp .:model.signal ../rescued/')).err).toContain('failed to copy model.signal')
    await ok('run --detach --job train')
    await copy()
    await ok('run --no-sync -- touch go.signal')
    await cli('logs . --follow')
    expect((await cli('stop .')).status).toBe(2)
    if (status === 0) await copy()
    expect((await cli('stop .')).status).toBe(status)
  })

  it('"stop ." copies an ignored file that keeps changing', slow, async () => {
    const { ok, job, stop } = await begin(open, 'jobs: {dev: {run: "while echo line >> log.signal; do sleep 0.01; done", watch: true}}\\n')
    await job('true')
    await ok('run --detach --job dev')
    await ok(`run --no-sync -- ${waitFor('log')}`)
    expect(new Set(await stop())).toEqual(new Set(['changed/log.signal:line']))
  })

  it('"stop ." copies the files of a job in a box that was never synced', slow, async () => {
    const { ok, stop } = await begin(open)
    await ok('run --no-sync -- echo earlier > earlier')
    await ok('run --no-sync --detach -- echo made > made')
    await ok('logs . --follow')
    expect(await stop()).toEqual(['changed/made:made'])
  })

  it('"logs" says that the output is lost, and not that there was no command', slow, async () => {
    const { cli, ok, job, id } = await begin(open)
    await ok('run -- true')
    expect(await cli('logs .')).toMatchObject({ status: 4, err: expect.stringContaining('has no detached command') })
    await job('echo output')
    await ok(`run -- rm -rf ${['/tmp/.leasehold-', '/var/tmp/.leasehold-', '/.leasehold-guard/tmp/'].join(`${await id()} `)}${await id()}`)
    expect(await cli('logs .')).toMatchObject({ status: 1, err: expect.stringContaining('is lost') })
  })

  it('"stop ." copies the file of a killed job, although a run and a server have followed', slow, async () => {
    const { ok, stop } = await begin(open, 'jobs: {dev: {run: sleep 600, watch: true}}\\n')
    await ok('run --detach -- echo made > made; touch up.signal; sleep 600')
    await ok(`run --no-sync -- ${waitFor('up')}`)
    await ok('kill .')
    await ok('run -- true')
    await ok('run --detach --job dev')
    expect(await stop()).toEqual(['changed/made:made'])
  })

  it('"stop ." says nothing after a fetch, and a job that was read is replaced without a word', slow, async () => {
    const { ok, job, stop } = await begin(open)
    await job('true')
    expect((await ok('run --detach -- echo new | tee code made')).err).not.toMatch(/previous|unread/)
    await ok('logs . --follow')
    await ok('run --sync-back')
    expect(await stop()).toBe('')
  })

  it('"stop ." refuses if the copy is incomplete, and its advice saves the files', slow, async () => {
    const { cli, ok, job, home, id } = await begin(open, 'syncLimit: 10kB\\n')
    await job('seq 10000 > large; echo small > small')
    const { status, err } = await cli('stop .')
    expect([status, err]).toEqual([2, expect.stringMatching(/lacks: small\..*\n.*nothing was stopped.*large \(above the limit/)])
    expect(advised(err)).toEqual([expect.stringContaining('--sync-back'), `stop ${await id()}`])
    for (const line of advised(err)) await ok(line)
    expect(home('tail -n 1 large')).toBe('10000\n')
  })

  it('the next job saves the unread output of a failed one, or refuses if it cannot', slow, async () => {
    const { cli, ok, root, id } = await begin(open)
    await ok('run --detach -- echo broken; exit 3')
    await ok(`run --no-sync -- ${untilEnded(await id())}`)
    sh(root, 'touch replaced')
    const refused = await cli('run --detach -- echo second')
    expect([refused.status, refused.err]).toEqual([125, expect.stringMatching(/could not be saved.*"leasehold logs .*--replace/)])
    expect(refused.err).not.toContain('stop')
    sh(root, 'rm replaced')
    const { err } = await ok('run --quiet --detach -- echo second')
    expect([err, sh(root, `cat ${folderIn(err)}`)]).toEqual([expect.stringContaining('sh, exited with status 3.'), 'broken\n'])
    expect((await ok('logs . --follow')).out).toBe('second\n')
  })

  it('an ended job blocks no later run once a sync has found no edit, or after --replace', slow, async () => {
    const { cli, ok, job } = await begin(open)
    const tests = '-- echo tested >> code'
    await job('echo quiet')
    for (const line of [`run ${tests}`, `run ${tests}`]) await ok(line)
    expect((await ok('logs .')).out).toBe('quiet\n')
    await job('echo new > code')
    expect((await cli(`run ${tests}`)).status).toBe(125)
    for (const line of [`run --replace ${tests}`, `run ${tests}`]) await ok(line)
  })

  it("a job exits 125 instead of 0 if another branch changed its files, unlike a server or on the job's own branch", slow, async () => {
    const { cli, ok, home } = await begin(open)
    const waits = `${waitFor('go')}; rm go.signal`
    home(`printf 'sync: true\\nreuse: worktree\\njobs: {dev: {run: "${waits}", watch: true}}\\n' > .leasehold.yml; git commit -qam shared
      git checkout -qb fixed; echo fixed > code; git commit -qam fixed`)
    const statusAfter = async (start, change, flags = '') => {
      await ok(`run --detach ${start}`)
      home(change)
      await ok('run -- touch go.signal')
      return (await cli(`logs . --follow${flags}`)).status
    }
    expect(await statusAfter(`-- ${waits}`, 'echo edit > same; git commit -qam edit')).toBe(0)
    expect(await statusAfter(`-- ${waits}`, 'git checkout -q main', ' --download code --download-to ../saved')).toBe(125)
    expect(home('cat ../saved/code')).toBe('sent\n')
    expect(await statusAfter(`-- ${waits}; exit 3`, 'git checkout -q fixed')).toBe(3)
    expect(await statusAfter('--job dev', 'git checkout -q main')).toBe(0)
  })

  it('later runs name a file that only the box has, except with --quiet', slow, async () => {
    const { ok, stop } = await begin(open)
    expect((await ok('run -- echo made > client.sh')).err).toContain('only in the box: client.sh')
    expect((await ok('run --quiet -- true')).err).toBe('')
    expect(await ok('run -- cat client.sh')).toMatchObject({ out: 'made\n', err: expect.stringMatching(/^[^\n]*lacks: client\.sh\n$/) })
    expect(await stop(), 'the box has had no job').toBe('')
  })

  it("after a branch's rename, logs and a fetch name the old box", slow, async () => {
    const { cli, ok, job, home, id } = await begin(open)
    await job('echo output; echo new > code')
    const old = await id()
    home('git branch -m between; git branch -m renamed')
    const commands = [`logs ${old}`, `run --id ${old} --sync-back`]
    for (const line of ['logs .', 'run --sync-back']) {
      const { status, err } = await cli(line)
      expect([status === 0, advised(err)]).toEqual([false, expect.arrayContaining(commands)])
    }
    expect([(await ok(commands[0])).out, (await ok(commands[1])).status, home('cat code')]).toEqual(['output\n', 0, 'new\n'])
  })

  it('"stop ." refuses a box that cannot be copied, except in CI', slow, async () => {
    const { cli, job, root, stop } = await begin(open)
    await job('echo new > code')
    sh(root, 'touch replaced')
    expect(await cli('stop .')).toMatchObject({ status: 2, err: expect.stringContaining('nothing was stopped') })
    expect(await stop('a', { CI: 'true' })).toMatch(/warning: .*could not all be copied/)
  })

  it('a new box after a rename or a move names the old one, unlike that of a new branch or a copy', slow, async () => {
    const { cli, ok, job, home, root, id } = await begin(open)
    await job('echo row > data.signal')
    const old = await id()
    home('git branch -m renamed')
    for (const line of ['run -- true', 'logs .', 'run --sync-back']) expect(advised((await cli(line)).err)).toContain(`logs ${old}`)
    home('git checkout -qb other')
    expect((await ok('run -- true')).err).not.toContain('renamed')
    home('git checkout -q renamed; git branch -m main')
    sh(root, 'cp -a a copy; mv a moved')
    expect((await ok(`run -- ${inNewBox}`, 'copy')).err).not.toContain(old)
    expect((await ok(`run -- ${inNewBox}`, 'moved')).err).toMatch(new RegExp(`moved from ${root}/a.* ${old}.*Move the folder back`))
    sh(root, 'mv moved a')
    await ok('run -- test -e data.signal')
  })
}

const playsOnDocker = (open) => {
  it('"stop ." names an ignored folder of another user, and refuses only for one of its own', slow, async () => {
    const { cli, ok, job, json, docker } = await begin(open, 'user: 1000\\n')
    await job('mkdir -p out.signal/own; echo 1 > out.signal/own/result; chmod 0 out.signal/own')
    await docker('exec', '--user', '0', (await json('status .')).cloudID, 'mkdir', '-m', '700', 'out.signal/database')
    expect(await cli('stop .')).toMatchObject({ status: 2, err: expect.stringContaining('out.signal/own') })
    await ok('run -- chmod 700 out.signal/own')
    expect((await ok('stop .')).err).toMatch(/another user can read: out.signal\/database\n.*lacks: out.signal\/own\/result\./)
  })

  it('"stop ." copies what a job wrote during an install', slow, async () => {
    const install = `install: {run: "if grep -q edited code; then touch go.signal; ${waitFor('made')}; fi", files: [code]}\\n`
    const { ok, home, stop } = await begin(open, install)
    await ok(`run --detach -- ${waitFor('go')}; echo made > made.signal`)
    home('echo edited > code')
    await ok('run -- true')
    await ok('logs . --follow')
    expect(await stop()).toEqual(['changed/made.signal:made'])
  })

  it('"stop ." skips what was downloaded from a stopped box', slow, async () => {
    const { ok, job, reboot, stop } = await begin(open)
    await job('echo 1 | tee a.signal b.signal c.signal')
    await reboot()
    await ok('logs . --follow --download a.signal --download-to ../saved')
    await ok('cp .:b.signal ../saved')
    expect(await stop()).toEqual(['changed/c.signal:1'])
  })

  it('"stop ." starts a box that a reboot has stopped', slow, async () => {
    const { job, reboot, stop } = await begin(open)
    await job('echo new > code')
    await reboot()
    expect(await stop()).toEqual(['changed/code:new'])
  })
}

describe.each(rowsOfTier(modes))('in %s mode', (mode) => {
  withDocker('a job in a Docker box', () => {
    playsDays(() => openWorkTree(mode))
    playsOnDocker(() => openWorkTree(mode))

    it.runIf(mode === 'direct')('"stop ." starts a box that has expired', slow, async () => {
      const { job, pass, stop } = await begin(() => openWorkTree(mode))
      await job('echo new > code')
      await pass(100)
      expect(await stop()).toEqual(['changed/code:new'])
    })

    it.runIf(mode === 'direct')(`"stop ." copies a file that only another branch of a shared box ignores`, slow, async () => {
      const { job, home, stop } = await begin(() => openWorkTree(mode))
      home(`printf 'sync: true\\nreuse: worktree\\n' > .leasehold.yml; git commit -qam shared
        git checkout -qb other; echo made >> .gitignore; git commit -qam other; git checkout -q main`)
      await job('echo made | tee made x.signal')
      home('git checkout -q other')
      expect(await stop()).toEqual(['changed/made:made', 'changed/x.signal:made'])
    })
  })
})

describe.runIf(hasSshd && tier === 'release')('a job in an SSH box', () => {
  const open = async () => {
    const world = await openWorld('direct', onSshd())
    const { root, inProcess, json } = world
    onTestFinished(async () => {
      const leases = await json('list', '--all')
      await world.close()
      for (const { id } of leases) removeJobFolders(id)
    })
    sh(root, `git init -qb main a; cd a; echo sent > code; printf 'sync: true\\nreuse: true\\n' > .leasehold.yml`)
    const cli = (line, from = 'a', env = {}) => {
      const [words, script] = line.replace(/^run/, 'run --trust').split(' -- ')
      return inProcess.cli([...words.split(' '), ...(script ? ['--', 'sh', '-c', script] : [])], { cwd: join(root, from), env })
    }
    return { root, cli }
  }
  // All boxes of this server share one folder, so a new one is not empty.
  playsDays(open, 'true')
})
