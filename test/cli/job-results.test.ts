/** What a fetch and the library report about a job's files that a sync has replaced. A folder of this machine is the box. */
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { scratchFolder } from '../support/git.ts'
import { until } from '../support/until.ts'
import { sh } from './boxes/checkout.ts'
import { localBox } from './boxes/local.ts'
import { runnerAt, standInLease } from './boxes/runner.ts'

let root, remove, there, runner
const home = (script) => sh(join(root, 'home'), script)
const inBox = (script) => sh(there, script)
const untilTestEnds = () => `while [ -d ${root} ]; do sleep 0.1; done`

beforeEach(() => {
  ;({ folder: root, remove } = scratchFolder())
  there = join(root, 'there')
  sh(root, 'git init -qb main home')
  home('echo old | tee a b results; git add .; git commit -qm one')
  runner = runnerAt(join(root, 'home'), standInLease(), localBox(there, { PATH: process.env.PATH, HOME: root }))
})
afterEach(() => remove())

describe('a fetch after the end of a job', () => {
  const untilGo = 'until [ -e ../go ]; do sleep 0.05; done'
  const ended = (job) => until(async () => !(await job.read(1)).isRunning, 'the job ends')

  it('returns the rest, and fails once for a file that another run claimed', async () => {
    const job = await runner.detach(`${untilGo}; echo job > a; until [ -e ../on ]; do sleep 0.05; done; echo job > b`)
    await runner.run('touch ../go; until grep -q job a; do sleep 0.05; done')
    await runner.run(':')
    expect((await runner.fetch()).state).toBe('saved')
    inBox('touch ../on')
    await ended(job)
    const named = expect.stringMatching(/a sync replaced a, .*replaced-1\.tar/)
    expect(await runner.fetch()).toMatchObject({ state: 'final', said: named })
    expect([home('cat a b'), runner.unsaved()]).toMatchObject(['old\njob\n', [{ paths: ['.leasehold-tree/replaced-1.tar'] }]])
    expect(await runner.fetch()).toMatchObject({ state: 'saved', said: named })
    await runner.library().download('.leasehold-tree/replaced-1.tar', join(root, 'saved'))
    expect((await runner.fetch()).said).not.toContain('replaced')
  })

  it.each([
    ['echo job > a', 'a'],
    ['rm a', 'a (deleted)'],
    ['(sleep 0.3; echo job > a) > /dev/null 2>&1 &', 'a'],
  ])('fails if a later run has undone "%s"', async (script, name) => {
    await ended(await runner.detach(script))
    await runner.run(':')
    expect(await runner.fetch()).toMatchObject({ state: 'final', said: expect.stringContaining(`a sync replaced ${name}, which`) })
  })

  const startWorker = async () => {
    const rest = `until [ -e ../on ] || [ ! -d ${root} ]; do sleep 0.05; done; echo last >&7; exec 7>&-; touch ../closed`
    const worker = `touch ../up; ${untilGo}; exec 7> a; echo row >&7; ${rest}`
    await ended(await runner.detach(`setsid sh -c '${worker}' > /dev/null 2>&1 & until [ -e ../up ]; do sleep 0.05; done`))
    inBox('sleep 0.05; touch ../go; until grep -q row a; do sleep 0.05; done; echo formatted > b')
    return () => inBox('touch ../on; until [ -e ../closed ]; do sleep 0.05; done')
  }

  it('returns all rows of a worker that has outlived the job, because no sync replaces its open file', async () => {
    const finishWorker = await startWorker()
    expect((await runner.run(':')).said).toMatch(/did not replace a, which sh \(process \d+\) has open for writing/)
    expect(inBox('cat b')).toBe('old\n')
    expect((await runner.fetch()).said).toContain('still has a open for writing')
    expect(runner.unsaved()).toHaveLength(1)
    finishWorker()
    expect([(await runner.fetch()).state, home('cat a'), runner.unsaved()]).toEqual(['saved', 'row\nlast\n', []])
  })

  it("fails if a sync has replaced a worker's file that the sync before had left", async () => {
    const finishWorker = await startWorker()
    await runner.run(':')
    finishWorker()
    await runner.run(':')
    expect(await runner.fetch()).toMatchObject({ state: 'final', said: expect.stringContaining('a sync replaced a, which') })
  })

  it('succeeds after changes from before and after the job, and after those beside a server', async () => {
    await runner.run('echo before > a; sleep 0.05')
    await ended(await runner.detach(':', { sync: null }))
    inBox('sleep 0.05; echo after > b')
    await runner.run('echo formatted > a; rm b')
    await runner.run(':')
    expect((await runner.fetch()).state).toBe('saved')
    await ended(await runner.detach('echo served > a', { purpose: { role: 'server', downloads: [] } }))
    await runner.run(':')
    expect((await runner.fetch()).state).toBe('saved')
  })
})

describe('the library', () => {
  it.each([false, true])('replaces the edits of exec beside a detached command (server: %s), and returns what it left', async (server) => {
    const box = runner.library()
    await box.sync()
    await box.startDetached(untilTestEnds(), { server })
    inBox('echo first > results')
    await box.exec('echo fixed > a; echo more >> results')
    await box.exec('echo fixed > b')
    home('echo mine > b')
    expect(await box.sync()).toEqual({ left: server ? [] : ['results'] })
    expect([inBox('cat a b'), box.lines.join().includes('"server: true"')]).toEqual(['old\nmine\n', !server])
  })

  it.each([undefined, 'dev'])('reports the download of a replaced result, and fails after the job unless reused (%s)', async (reuse) => {
    const local = localBox(there, { PATH: process.env.PATH, HOME: root })
    const box = runnerAt(join(root, 'home'), { ...standInLease(), reuse }, local).library()
    const download = (path) => box.download(path, join(root, 'saved'))
    const warnings = () => box.lines.filter((line) => line.includes('a sync replaced results')).length
    await box.sync()
    await box.startDetached(untilTestEnds())
    await box.exec('echo rows > results')
    await box.sync()
    await download('results')
    expect(warnings()).toBe(1)
    await box.killDetached()
    await download('a')
    if (reuse) await download('res*')
    else await expect(download('res*')).rejects.toThrow(/a sync replaced results, .*replaced-1\.tar/)
    expect([warnings(), box.unsaved()]).toEqual(reuse ? [2, []] : [1, ['.leasehold-tree/replaced-1.tar']])
    await download('.leasehold-tree/replaced-1.tar')
    expect(box.unsaved()).toEqual([])
  })

  it("fails a download, and keeps it unsaved, while the job's list of replaced files cannot be read", async () => {
    const lease = { ...standInLease(), reuse: undefined }
    const box = runnerAt(join(root, 'home'), lease, localBox(there, { PATH: process.env.PATH, HOME: root })).library()
    await box.sync()
    await box.startDetached(untilTestEnds())
    await box.killDetached()
    const list = `/tmp/.leasehold-${lease.id}/overwritten`
    inBox(`mkdir ${list}`)
    await expect(box.download('a', join(root, 'saved'))).rejects.toThrow(/were downloaded, but the check .* has failed/)
    expect(box.unsaved()).toEqual(['a'])
    inBox(`rmdir ${list}`)
    await box.download('a', join(root, 'saved'))
    expect(box.unsaved()).toEqual([])
  })

  it('opens a session around exec only while a job is running', async () => {
    const local = localBox(there, { PATH: process.env.PATH, HOME: root })
    let sessions = 0
    const counting = () => {
      sessions += 1
      return local
    }
    const box = runnerAt(join(root, 'home'), standInLease(), local, counting).library()
    const sessionsOfExec = async () => {
      sessions = 0
      await box.exec(':')
      return sessions
    }
    await box.sync()
    expect(await sessionsOfExec()).toBe(0)
    await box.startDetached(untilTestEnds())
    expect(await sessionsOfExec()).toBe(2)
    await box.killDetached()
    expect([await sessionsOfExec(), await sessionsOfExec()]).toEqual([1, 0])
  })
})
