/** When a job counts as collected, and what a sync does until then. A folder of this machine is the box. */
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { scratchFolder } from '../support/git.ts'
import { until } from '../support/until.ts'
import { filesIn, sh } from './boxes/checkout.ts'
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

const ended = (job) => until(async () => !(await job.read(1)).isRunning, 'the job ends')
const server = { purpose: { role: 'server', downloads: [] } }
const expectStop = async (names, syncing = () => runner.run(':')) => {
  const before = filesIn(there)
  await expect(syncing()).rejects.toThrow(`cannot replace ${names}, which changed in the box, because the job sh`)
  expect(filesIn(there)).toEqual(before)
}

describe('after the end of a job', () => {
  it.each([
    ['echo job > a', 'a', ' M a\n'],
    ['rm a', 'a (deleted)', ' D a\n'],
  ])('a sync stops at "%s" until a fetch, and then archives edits again', async (script, name, status) => {
    await ended(await runner.detach(script))
    await expectStop(name)
    expect([(await runner.fetch()).state, home('git status --short')]).toEqual(['saved', status])
    await runner.run('echo formatted > b')
    expect((await runner.run(':')).said).toContain('replaced edits that were made in the box: b.')
  })

  it('a sync stops at commits until a fetch has saved them', async () => {
    const sync = { git: true }
    await ended(await runner.detach('git -c user.name=job -c user.email=job@example.com commit -qm job --allow-empty', { sync }))
    home('git commit -qm mine --allow-empty')
    await expectStop('.git', () => runner.run(':', { sync }))
    await runner.fetch({ sync })
    await runner.run(':', { sync })
  })

  it('a fetch does not collect it while a worker has a synced file open', async () => {
    const rest = `until [ -e ../on ] || [ ! -d ${root} ]; do sleep 0.05; done; echo last >&7; exec 7>&-; touch ../closed`
    const worker = `exec 7> a; echo row >&7; touch ../up; ${rest}`
    await ended(await runner.detach(`setsid sh -c '${worker}' > /dev/null 2>&1 & until [ -e ../up ]; do sleep 0.05; done`))
    expect((await runner.run(':')).said).toMatch(/did not replace a, which .*sh \(process \d+\).* has open for writing/)
    expect((await runner.fetch()).said).toContain('still has a open for writing')
    await runner.fetch()
    inBox('touch ../on; until [ -e ../closed ]; do sleep 0.05; done')
    await expectStop('a')
    expect([(await runner.fetch()).state, home('cat a'), runner.unsaved()]).toEqual(['saved', 'row\nlast\n', []])
  })

  it('a server takes over its protection only if it starts without a sync', async () => {
    await ended(await runner.detach('echo job > a'))
    await runner.detach(untilTestEnds(), { ...server, sync: null })
    await runner.detach(untilTestEnds(), { ...server, sync: null, ifRunning: 'replace' })
    await expectStop('a')
    await runner.fetch()
    await runner.run('echo formatted > b')
    await runner.run(':')
    await runner.detach(':', { ifRunning: 'replace' }).then(ended)
    await runner.detach(untilTestEnds(), server)
    await runner.run('echo formatted > b')
    await runner.run(':')
    expect(inBox('cat a b')).toBe('job\nold\n')
  })

  it("another checkout's sync stops too, and is not advised to fetch", async () => {
    const [lease, box] = [standInLease(), localBox(there, { PATH: process.env.PATH, HOME: root })]
    sh(root, 'git clone -q home second')
    await ended(await runnerAt(join(root, 'home'), lease, box).detach('echo job > a'))
    const other = runnerAt(join(root, 'second'), lease, box)
    await expect(other.run(':')).rejects.toThrow(/A fetch is not possible.*leasehold cp box:a .*add --replace/)
    await other.run(':', { replacesEdits: true })
    expect(inBox('cat a; tar -xOf .leasehold-tree/replaced-1.tar')).toBe('old\njob\n')
  })
})

describe('beside a running job', () => {
  it('a conflict lets the next sync replace only the content that it has copied', async () => {
    await runner.detach(untilTestEnds())
    inBox('echo box > a')
    home('echo mine > a')
    expect((await runner.fetch()).edits).toBe('conflict')
    inBox('echo later >> a')
    await expectStop('a')
    await runner.fetch()
    await runner.run(':')
    expect([inBox('cat a'), sh(runner.backups, 'grep -rh later')]).toEqual(['mine\n', 'later\n'])
  })

  it("a fetch copies the job's new files without returning them, so that their growth stops no sync", async () => {
    await runner.detach(untilTestEnds())
    inBox('echo line > log; echo fixed > a')
    expect((await runner.fetch()).said).toContain('did not return log (left for a running command)')
    expect([home('git status --short'), sh(runner.backups, 'cat */changed/log')]).toEqual([' M a\n', 'line\n'])
    inBox('echo more >> log')
    await runner.run(':')
  })

  it('a watch skips its files until a fetch, and sends the others', async () => {
    await runner.detach(untilTestEnds())
    const has = (path, text) => until(() => inBox(`cat ${path}`) === `${text}\n`, `the box has ${text} in ${path}`)
    const during = async () => {
      inBox('echo job > a')
      home('echo mine > a; echo one > b')
      await has('b', 'one')
      expect(inBox('cat a')).toBe('job\n')
      await runner.fetch()
      await has('a', 'mine')
    }
    const { said } = await runner.run(':', { watch: { tuning: { scanMs: 50 } }, during })
    expect([said.match(/--watch skipped a,/g).length, sh(runner.backups, 'cat */changed/a')]).toEqual([1, 'job\n'])
  })

  it('a sync stops at an open file that the box does not show', async () => {
    const box = localBox(there, { PATH: process.env.PATH, HOME: root })
    const withoutProc = { ...box, open: (words) => box.open(words.map((word) => word.replaceAll('/proc/[0-9]*', '/no-proc/[0-9]*'))) }
    runner = runnerAt(join(root, 'home'), standInLease(), box, () => withoutProc)
    await runner.detach(`exec 7>> a; echo row >&7; touch ../up; ${untilTestEnds()}`)
    inBox('until [ -e ../up ]; do sleep 0.05; done')
    await expectStop('a')
  })
})

describe('the library', () => {
  it('replaces an edit beside a declared server', async () => {
    const box = runner.library()
    await box.sync()
    await box.startDetached(untilTestEnds(), { server: true })
    await box.writeFile('a', 'fixed\n')
    expect([await box.sync({ replace: true }), inBox('cat a')]).toEqual([{ left: [] }, 'old\n'])
  })

  it('throws beside an undeclared one, and replaces the edit only on request and after its end', async () => {
    const box = runner.library()
    await box.sync()
    await box.startDetached(untilTestEnds())
    await box.writeFile('a', 'fixed\n')
    await expect(box.sync()).rejects.toThrow(/syncBack\(\).*"server: true"/)
    await expect(box.sync({ replace: true })).rejects.toThrow('while it is running')
    expect(await box.killDetached()).toBe(true)
    await expectStop('a', () => box.sync())
    await box.sync({ replace: true })
    expect(inBox('cat a; tar -xOf .leasehold-tree/replaced-1.tar')).toBe('old\nfixed\n')
  })
})
