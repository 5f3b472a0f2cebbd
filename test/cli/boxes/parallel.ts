/** Several clients at once, and ending commands, for every kind of remote box. */
import { randomBytes } from 'node:crypto'
import { readFileSync, readlinkSync, rmSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { executable } from '../../support/coordinator.ts'

export const worksInParallel = (get) => {
  it('sends an edit once when six runs start together, and no command reads a part of it', async () => {
    const box = get()
    onTestFinished(() => rmSync(join(box.folder, 'large')))
    const version = () => `${randomBytes(1_000_000).toString('hex')}\nend\n`
    box.write({ large: version() })
    await box.sh('true', ['--sync'])
    box.write({ large: version() })
    const read = 'for n in 1 2 3 4 5 6 7 8; do [ "$(tail -n 1 large)" = end ] || exit 9; sleep 0.1; done; ls -i large >&2; head -c 20 large'
    const runs = await Promise.all([1, 2, 3, 4, 5, 6].map(() => box.sh(read, ['--sync'])))
    const start = readFileSync(join(box.folder, 'large'), 'latin1').slice(0, 20)
    expect(runs).toMatchObject(runs.map(() => ({ status: 0, out: start })))
    // A sync replaces a file by renaming, so a second one would show as another inode.
    expect(new Set(runs.map(({ err }) => /(\d+) large$/m.exec(err)[1])).size).toBe(1)
  })

  it('copies through a link that is the destination, in both directions, and takes an existing name literally', async () => {
    const box = get()
    onTestFinished(() => rmSync(join(box.folder, 'cp'), { recursive: true }))
    box.write({ 'cp/new': 'new', 'cp/real': 'old' })
    symlinkSync('real', join(box.folder, 'cp/link'))
    await box.sh("mkdir -p 'cp/[id]'; echo old > 'cp/[id]/page'; ln -s '[id]/page' cp/conf")
    expect(await box.cli(['cp', 'cp/new', `${box.id}:cp/conf`])).toMatchObject({ status: 0 })
    expect(await box.cli(['cp', `${box.id}:cp/[id]/page`, 'cp/link'])).toMatchObject({ status: 0 })
    expect([readlinkSync(join(box.folder, 'cp/link')), readFileSync(join(box.folder, 'cp/real'), 'utf8')]).toEqual(['real', 'new'])
  })

  it('advises a command that fetches the downloads of a run in a subfolder', async () => {
    const box = get()
    onTestFinished(() => rmSync(join(box.folder, 'pkg'), { recursive: true }))
    box.write({ 'pkg/api/file': '' })
    const cwd = join(box.folder, 'pkg/api')
    const { err } = await box.sh('echo result > report', ['--sync', '--download', 'report', '--download', 'missing'], { cwd })
    const advice = /download with "leasehold ([^"]+)"/.exec(err)[1].split(' ')
    expect(await box.cli(advice, { cwd })).toMatchObject({ status: 0 })
    expect(readFileSync(join(cwd, advice.at(-1), 'report'), 'utf8')).toBe('result\n')
  })
}

export const endsCommands = (get) => {
  /** The child shows that it was alive by leaving a file when it is terminated. */
  const withChild = (name) => `sh -c 'trap "echo ended > ${name}; exit" TERM; touch ${name}; while :; do sleep 0.1; done' & `

  it("ends a command's whole process group at --timeout, still downloads, and exits 124", async () => {
    const box = get()
    const to = join(box.root, 'timed-out')
    const ran = await box.sh(`${withChild('child')} wait`, ['--timeout', '5s', '--download', 'child', '--download-to', to])
    expect(ran).toMatchObject({ status: 124, err: expect.stringContaining('timed out') })
    expect(readFileSync(join(to, 'child'), 'utf8')).toBe('ended\n')
    expect((await box.sh('rm child; exit 3', ['--timeout', '1h'])).status).toBe(3)
  })

  it('ends a command at --timeout although nothing reads its output', async () => {
    const box = get()
    const { child, said, ended } = box.start([executable, 'run', '--id', box.id, '--timeout', '3s', '--', 'yes'])
    child.stdout.pause()
    await expect.poll(() => said.err, { timeout: 90_000 }).toContain('timed out')
    child.stdout.resume()
    expect((await ended).status).toBe(124)
  })

  it('replaces and kills a detached command, and passes its output on as bytes', async () => {
    const box = get()
    await box.sh(`${withChild('first')} wait`, ['--detach'])
    expect(await box.sh('true', ['--detach'])).toMatchObject({ status: 2, err: expect.stringMatching(/--replace.*leasehold kill/) })
    expect(await box.sh("cat first; rm first; printf '\\377\\376'; exec sleep 600", ['--detach', '--replace'])).toMatchObject({ status: 0 })
    expect(JSON.parse((await box.cli(['kill', box.id, '--json'])).out)).toMatchObject({ killed: true, exitStatus: 143 })
    expect((await box.cli(['logs', box.id])).out).toMatch(/^ended\n\xff\xfe/)
  })
}
