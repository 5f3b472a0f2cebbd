/** Ordinary days with a detached job, through the command line. Each follows the printed advice as it is. */
import { describe, expect, it, onTestFinished } from 'vitest'
import { openWorkTree } from '../modes/work-tree-world.ts'
import { slow } from '../modes/world.ts'
import { scratchFolder } from '../support/git.ts'
import { withDocker } from '../support/services/docker-suite.ts'
import { hasSshd } from '../support/services/sshd.ts'
import { inProcess } from './boxes/box.ts'
import { sh } from './boxes/checkout.ts'
import { startSshLease } from './boxes/ssh-lease.ts'

const waitFor = (file) => `until [ -e ${file}.signal ]; do sleep 0.1; done`
const signal = (file) => `touch ${file}.signal`
const jobs = {
  declared: { run: `echo 1 >> rows; ${signal('up')}; ${waitFor('go')}; echo 2 >> rows`, download: ['rows'] },
  server: { run: 'sleep 600', watch: true },
}

/** @param open gives `cli`, which takes a line whose part after ` -- ` is a script, `home` and the lease's `id` */
const playsDays = (open) => {
  const begin = async () => {
    const { cli, home, id } = await open()
    home(
      `echo '${JSON.stringify({ jobs })}' > .leasehold.yml; echo '*.signal' > .gitignore; echo 0 > rows; echo ugly > code; git add .; git commit -qm day`,
    )
    const ok = async (line) => {
      const result = await cli(line)
      expect(result.status, `${line}: ${result.err}`).toBe(0)
      return result
    }
    const run = (rest) => ok(`run --id ${id} --trust ${rest}`)
    /** @returns the advised commands */
    const stops = async (rest = '--sync -- echo ran') => {
      const { status, out, err } = await cli(`run --id ${id} ${rest}`)
      expect([status, out, err]).toEqual([125, '', expect.stringContaining('which changed in the box, because the job')])
      return Array.from(err.matchAll(/"leasehold ([^"]+)"/g), ([, line]) => line)
    }
    return { cli, ok, run, stops, home, id, ended: () => ok(`logs ${id} --follow`) }
  }

  it.each([
    ['holds it open', `--sync -- exec 7>> rows; echo 1 >&7; echo x > log; ${signal('up')}; ${waitFor('go')}; echo 2 >&7`],
    ['declares it', '--sync --job declared'],
  ])('a test runs beside a job that grows a tracked file and %s, and all rows arrive', slow, async (_how, job) => {
    const { ok, run, stops, home, ended } = await begin()
    await run(`--detach ${job}`)
    await run(`--no-sync -- ${waitFor('up')}`)
    expect((await run(`--sync -- ${signal('go')}`)).err).toContain('did not replace rows')
    await ended()
    await ok((await stops())[0])
    expect(home('cat rows')).toBe('0\n1\n2\n')
  })

  it('an undeclared result stops a test, and its download collects the job unless another file has changed', slow, async () => {
    const { ok, run, stops, home, id } = await begin()
    await run(`--detach --sync -- ${jobs.declared.run}`)
    await run(`--no-sync -- ${waitFor('up')}`)
    const [, download] = await stops()
    await run(`--no-sync -- echo fixed > code; ${signal('go')}`)
    await ok(`${download} --download-to ../saved`)
    await stops()
    await ok(`logs ${id} --follow --download code --download-to ../saved`)
    await run('--sync -- grep ugly code')
    expect(home('cat ../saved/rows ../saved/code')).toBe('0\n1\n2\nfixed\n')
  })

  it('a second job is refused until the first is fetched, and --replace overwrites its files', slow, async () => {
    const { ok, run, stops, home, ended } = await begin()
    await run('--detach --sync -- echo 1 >> rows')
    await ended()
    await ok((await stops('--detach --sync -- echo 2 >> rows'))[0])
    await run('--detach --sync -- echo 2 >> rows')
    await ended()
    await ok((await stops())[0])
    await run('--sync -- echo 3 >> rows')
    await run('--detach --no-sync -- true')
    await ended()
    await stops()
    const { out, err } = await run('--sync --replace -- cat rows')
    expect([home('cat rows'), out, err]).toEqual(['0\n1\n2\n', '0\n1\n2\n', expect.stringContaining('replaced-1.tar')])
  })

  it("a formatter's edits return beside a job, and stop a linter until they do; a killed job's rows arrive", slow, async () => {
    const { cli, ok, run, stops, home, id } = await begin()
    await run(`--detach --sync -- ${waitFor('go')}; echo 1 >> rows; ${signal('up')}; sleep 600`)
    await run('--sync-back -- echo better > code')
    await run('--sync -- echo fixed >> code')
    await ok((await stops())[0])
    await run(`--sync -- ${signal('go')}; ${waitFor('up')}`)
    expect(await cli(`run --id ${id} --sync --replace -- true`)).toMatchObject({ status: 125, err: expect.stringContaining('is running') })
    await ok(`kill ${id}`)
    await ok((await stops())[0])
    expect(home('cat code rows')).toBe('better\nfixed\n0\n1\n')
  })

  it('a job that changes nothing and a declared server stop no run', slow, async () => {
    const { ok, run, id } = await begin()
    await run('--detach --sync -- sleep 600')
    expect((await run('--sync -- true')).err).not.toContain('warning')
    await run('--detach --replace --sync --job server')
    await run('--sync -- echo fixed > code')
    await run('--sync -- grep ugly code')
    await ok(`kill ${id}`)
  })
}

withDocker('a job in a Docker box', () =>
  playsDays(async () => {
    const tree = await openWorkTree('direct')
    await tree.ok('warmup --slug day')
    return { ...tree, id: 'day' }
  }),
)

describe.runIf(hasSshd)('a job in an SSH box', () => {
  playsDays(async () => {
    const { folder, remove } = scratchFolder()
    const lease = await startSshLease(folder)
    onTestFinished(() => lease.close().finally(remove))
    const box = inProcess(lease.machine('home'))
    const cli = (line) => {
      const [words, script] = line.split(' -- ')
      return box.cli([...words.split(' '), ...(script ? ['--', 'sh', '-c', script] : [])])
    }
    return { cli, id: box.id, home: (script) => sh(box.folder, script) }
  })
})
