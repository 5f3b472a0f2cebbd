/** Installs, overlapping jobs and interrupted returns, with the real command and a Docker box. */
import { mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { makeBusybox } from '../../library/world.ts'
import { executable } from '../../support/coordinator.ts'
import { scratchFolder } from '../../support/git.ts'
import { dockerEngine, withDocker } from '../../support/services/docker-suite.ts'
import { boxAt } from './box.ts'

withDocker('checkouts and a Docker box', () => {
  const image = 'leasehold-test-checkouts:1'
  let scratch, one, two
  const words = (flags, script) => ['run', '--provider', 'docker', '--image', image, ...flags.split(' '), '--', 'sh', '-ec', script]
  const reused = (checkout, script, flags = '--sync') => checkout.cli(words(`--reuse ci --reclaim ${flags}`, script))
  const read = (path) => readFileSync(join(one.folder, path), 'utf8')
  beforeAll(async () => {
    scratch = scratchFolder()
    const { host } = await dockerEngine()
    makeBusybox(scratch.folder, host, image)
    ;[one, two] = ['one', 'two'].map((name) => {
      mkdirSync(join(scratch.folder, name))
      const checkout = boxAt(join(scratch.folder, name), 'shared', { LEASEHOLD_DATA: scratch.folder, LEASEHOLD_DOCKER_HOST: host })
      checkout.write({ code: `${name}\n` })
      return checkout
    })
    await reused(one, 'true', '--sync --slug shared')
  })
  afterAll(async () => {
    await one.cli(['stop', '--mine', '--yes', '--reclaim'])
    scratch.remove()
  })

  it('runs overlapping jobs on their own files, and reports a sync by id that does not wait', async () => {
    const first = one.start([executable, ...words('--reuse ci --sync', 'echo started; read go; cat code')])
    await first.printed('started')
    const second = two.start([executable, ...words('--reuse ci --reclaim --sync', 'cat code; read go')])
    await expect.poll(() => second.said.err).toMatch(/waiting for the run of \S+one\/repository/)
    first.child.stdin.end('\n')
    expect(await first.ended).toMatchObject({ status: 0, out: 'started\none\n', err: expect.not.stringContaining('warning') })
    await second.printed('two')
    await one.sh('sleep 600', ['--sync', '--reclaim', '--detach'])
    second.child.stdin.end('\n')
    expect(await second.ended).toMatchObject({ status: 125, err: expect.stringContaining('another checkout or branch replaced files') })

    expect((await one.cli(['logs', 'shared'])).err).not.toContain('replaced')
    await reused(two, 'true')
    expect(JSON.parse((await one.cli(['logs', 'shared', '--json'])).out).filesReplaced).toBe(true)
    expect(await one.cli(['kill', 'shared', '--reclaim'])).toMatchObject({ status: 0 })
  })

  it.each([
    ['--sync-back', 'has no active lease'],
    ['--sync-back --reuse .', 'edits that --sync-back did not bring home'],
  ])('keeps the lease of %s after an interrupt, and its advice brings the edits', async (flags, notStopped) => {
    one.write({ code: 'one\n' })
    const run = one.start([executable, ...words(flags, 'echo edited > code; echo started; sleep 600')])
    await run.printed('started')
    run.child.kill('SIGINT')
    const { err } = await run.ended
    expect(read('code')).toBe('one\n')
    expect((await one.cli(['stop', '--reuse', '.'])).err).toContain(notStopped)
    expect(await one.cli(/Retry with "leasehold ([^"]+)"/.exec(err)[1].split(' '))).toMatchObject({ status: 0 })
    expect(read('code')).toBe('edited\n')
  })

  it("keeps the install's changes, and installs on clean files once a patched file or the lockfile changes", async () => {
    const run = 'for file in a b lock; do printf + >> $file; done; rm c; printf i >> /installs'
    one.write({ a: 'a', b: 'b', c: '', lock: '', more: '', '.leasehold.yml': `install: { run: '${run}', files: [lock, more] }` })
    const state = async (flags) => {
      const { status, out, err } = await reused(one, 'test ! -e c; cat a b /installs', flags)
      return status === 0 && !/warning(?!.*written by the install)/.test(err) ? out : err
    }
    expect([await state(), await state('--sync-back'), read('a')]).toEqual(['a+b+i', 'a+b+i', 'a'])
    one.write({ a: 'A' })
    expect(await state()).toBe('A+b+ii')
    one.write({ more: 'changed' })
    expect(await state()).toBe('A+b+iii')
    const { err } = await reused(one, 'printf edit >> b', '--sync-back --download . --download-to .')
    expect([read('a'), read('b'), err]).toEqual(['A', 'b+edit', expect.stringContaining('the install had also changed b')])
  })
})
