/** `logs --follow --download --stop` on local boxes. `system/aws-guest` repeats its main cases over SSH. */
import { closeSync, openSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { openWorkTree } from '../modes/work-tree-world.ts'
import { modes, openComputer, slow } from '../modes/world.ts'
import { withDocker } from '../support/services/docker-suite.ts'
import { rowsOfTier, tier } from '../support/tiers.ts'
import { boxAt, inProcess } from './boxes/box.ts'
import { backgroundServer, backgroundWriter, detachJob, instantFailure, mishaps } from './boxes/long-job.ts'

describe.each(rowsOfTier(modes))('a job in a process box, in %s mode', slow, (mode) => {
  const open = async () => {
    const { root, environment } = await openComputer(mode, { provider: 'process' })
    return inProcess(boxAt(root, null, environment))
  }

  it('is released after an instant failure', async () => instantFailure(await open(), []))
  it('stays while a process that it has started runs', async () => backgroundWriter(await open(), []))
  it('admits no second job until such a process is killed', async () => backgroundServer(await open(), []))

  it('is released in spite of a process that has left its session and keeps its output open', async () => {
    const job = await detachJob(await open(), [], `setsid sh -c 'touch left; exec sleep 600' & until [ -e left ]; do sleep 0.1; done`)
    expect(await job.collect()).toMatchObject({ status: 0, err: expect.stringContaining('released lease') })
  })

  it.each(['namespace', 'session'])("stays while a worker in a %s box writes its download, but not for the host's", async (boxMode) => {
    const { root, environment, ok } = await openComputer(mode, { provider: 'process' })
    await ok(`backend update boxes --set mode=${boxMode}`)
    const box = inProcess(boxAt(root, null, environment))
    const worker =
      'exec 7> out/rows; touch open; until [ -e go ]; do sleep 0.1; done; echo last >&7; exec 7>&-; touch closed; while [ -e go ]; do sleep 0.1; done'
    const job = await detachJob(
      box,
      [],
      `mkdir out; ln -s out link; setsid sh -c '${worker}' > /dev/null 2>&1 & until [ -e open ]; do sleep 0.1; done`,
    )
    const warning = new RegExp(String.raw`not released, because .*sh \(process \d+\).* still had out/rows open.*"leasehold stop ${job.id}"`)
    for (const path of ['out/r*', 'link']) expect(await job.collect(path)).toMatchObject({ status: 0, err: expect.stringMatching(warning) })
    await job.ok(`run --id ${job.id} -- sh -c`, 'touch go; until [ -e closed ]; do sleep 0.1; done')
    const editor = openSync(join(box.folder, 'out/rows'), 'a')
    onTestFinished(() => closeSync(editor))
    await job.collect('out')
    expect([job.read('out/rows'), await job.state()]).toEqual(['last\n', 'released'])
  })

  it.each([0, 3])('stays if the advice after --detach is typed as printed, and the job exits %i', async (status) => {
    const box = await open()
    const job = await detachJob(box, [], `echo 1 > model; exit ${status}`)
    const advice = /"leasehold (logs .*?)"/.exec(job.started.err)[1]
    expect([advice, (await box.cli(advice.split(' '))).status]).toEqual([`logs ${job.id} --follow --download PATH --stop`, status || 125])
    expect(await job.state()).toBe('active')
    expect((await box.cli(advice.replace('PATH', 'model').split(' '))).status).toBe(status)
    expect(await job.state()).toBe('released')
  })

  it('neither counts nor signals a later session that has the id of its own', async () => {
    const box = await open()
    const job = await detachJob(box, [], 'true')
    await job.ok(`logs ${job.id} --follow`)
    const findPidFile = `export file=$(find ${box.root} -path '*/.leasehold-${job.id}/pid'); [ -s "$file" ] || exit`
    const later = 'sleep 600 & read -r _ boot < $file; echo "$$ $boot" > $file; touch reused; wait'
    const script = `${findPidFile}; setsid sh -c '${later}' > /dev/null 2>&1 & until [ -e reused ]; do sleep 0.1; done`
    await job.ok(`run --id ${job.id} -- sh -c`, script)
    expect((await job.ok(`kill ${job.id}`)).out).toContain('had already ended')
    expect(await job.collect()).toMatchObject({ status: 0, err: expect.stringContaining('released lease') })
  })

  it('warns of a download that an earlier job wrote, and advises no stop of a reused box', async () => {
    const box = await open()
    const first = await detachJob(box, ['--reuse=dev'], 'echo 1 > model; sleep 0.1')
    expect(first.started.err).toContain(`"leasehold kill ${first.id}"`)
    expect(first.started.err).not.toMatch(/release the lease with/)
    const download = () => first.ok(`logs ${first.id} --follow --download model --download-to ${first.saved}`)
    expect((await download()).err).not.toContain('did not write')
    await detachJob(box, ['--reuse=dev'], 'true')
    expect((await download()).err).toContain('did not write')
    for (const line of [`logs ${first.id} --follow --download typo --stop`, 'run --reuse=dev --download typo -- true'])
      expect(await box.cli(line.split(' '))).toMatchObject({ status: 125, err: expect.not.stringContaining('leasehold stop') })
  })

  it.runIf(tier === 'release')('is released only after its end, with all results saved', async () => mishaps(await open(), []))

  it('stays after a success without the path, and is released by the printed advice', async () => {
    const box = await open()
    box.write({ '.leasehold.yml': JSON.stringify({ jobs: { train: { run: 'echo 1 > model', download: ['model'] } } }), 'sub/file': '' })
    const job = await detachJob(box, ['--job', 'train', '--trust'])
    expect(await job.collect('typo')).toMatchObject({ status: 125, err: expect.stringContaining('was not released') })
    const advice = /"leasehold (logs .*)"/.exec(job.started.err)[1].split(' ')
    expect(await box.cli(advice, { cwd: join(box.root, 'b') })).toMatchObject({ status: 2, err: expect.stringContaining('claimed') })
    expect(await box.cli([...advice, '--download-to', job.saved], { cwd: join(box.folder, 'sub') })).toMatchObject({ status: 0 })
    expect([job.read('model'), await job.state()]).toEqual(['1\n', 'released'])
  })

  it.each([
    ['--reuse=dev', 'reuse name'],
    ['--keep', 'marked keep'],
  ])('stays with %s', async (flag, why) => {
    const job = await detachJob(await open(), [flag], 'true')
    expect(job.started.err).not.toContain('--stop')
    expect(await job.collect()).toMatchObject({ status: 0, err: expect.stringContaining(why) })
    expect(await job.state()).toBe('active')
  })

  it('stays while another command runs, and once it is retained', async () => {
    const box = await open()
    const job = await detachJob(box, [], 'true')
    const other = box.start([...box.prefix.with(4, job.id), 'sh', '-c', 'echo up; cat'])
    await other.printed('up')
    expect(await job.collect()).toMatchObject({ status: 0, err: expect.stringContaining('still using') })
    other.child.stdin.end()
    expect(await other.ended).toMatchObject({ status: 0 })
    await job.ok(`stop ${job.id} --retain`)
    expect(await job.collect()).toMatchObject({ status: 0, err: expect.stringMatching(/is retained|marked keep/) })
  })
})

withDocker('a job in a Docker box', () => {
  it('stays for its declared download', slow, async () => {
    const { ok, home, boxes } = await openWorkTree('direct')
    home(`echo 'jobs: {train: {run: "touch other", download: other}}' >> .leasehold.yml`)
    await ok('run --detach --no-reuse --slug job --trust --job train')
    expect((await ok('logs job --follow --stop')).err).toContain('the download of other')
    await ok('logs job --follow --download other --stop')
    expect(await boxes()).toEqual({})
  })

  it.each(['logs . --follow --download code --download-to ../saved', 'run --sync-back'])(
    'blocks "stop ." for its declared download until "%s"',
    slow,
    async (collect) => {
      const { ok, cli, home, boxes } = await openWorkTree('direct')
      home(`echo 'jobs: {train: {run: "echo result > code", download: code}}' >> .leasehold.yml`)
      await ok('run --detach --job train')
      await ok('logs . --follow')
      expect(await cli('stop .')).toMatchObject({ status: 2, err: expect.stringMatching(/leasehold cp \S+:code/) })
      await ok(collect)
      await ok('stop .')
      expect([home('cat ../saved/code 2> /dev/null || cat code'), await boxes()]).toEqual(['result\n', {}])
    },
  )

  it('blocks "stop ." while a process of its session runs, unlike a server or --retain', slow, async () => {
    const { ok, cli, home, boxes, begin } = await openWorkTree('direct')
    await ok('run --detach -- sleep 600 > /dev/null 2>&1 &')
    expect((await ok('logs . --follow')).err).toContain('a process that it started is still running')
    expect(await cli('stop .')).toMatchObject({ status: 2, err: expect.stringContaining('job that is running or unread') })
    const attached = await begin('--no-sync')
    expect(await cli('stop . --retain')).toMatchObject({ status: 2, err: expect.stringContaining('is in use') })
    await attached.end()
    await ok('stop . --retain')
    home(`git checkout -qb other; echo 'jobs: {dev: {run: sleep 600, watch: true, download: log}}' >> .leasehold.yml`)
    await ok('run --detach --job dev')
    await ok('stop .')
    expect(Object.keys(await boxes())).toHaveLength(1)
  })

  it.each(['download', 'fetch'])('is collected by a %s after its box has stopped', slow, async (how) => {
    const { ok, cli, home, pass } = await openWorkTree('direct')
    const id = (await ok('run --detach -- echo result > code')).out.trim()
    await ok('logs . --follow')
    await pass(100)
    expect((await ok('kill .')).out).toContain('its box has stopped')
    const expired = await cli(`run --id ${id} --sync-back`)
    expect(expired).toMatchObject({ status: 125, err: expect.not.stringContaining('repeat your run') })
    await ok(how === 'fetch' ? /"leasehold (run .*?)"/.exec(expired.err)[1] : 'logs . --follow --download code --download-to ../saved')
    await ok('run -- echo formatted > code')
    await ok('run -- true')
    expect(home(how === 'fetch' ? 'cat code' : 'cat ../saved/code')).toBe('result\n')
  })

  it.runIf(tier === 'release').each([
    ['echo 1 > a.csv', 0, {}],
    ['sleep 600', 125, { job: 'stopped' }],
  ])('is collected after its TTL only if "%s" had ended', slow, async (script, status, left) => {
    const { root, home, ok, cli, pass, boxes } = await openWorkTree('direct')
    home('mkdir sub; touch sub/file')
    await ok(`run --detach --no-reuse --slug job -- ${script}`, 'a/sub')
    if (status === 0) await ok('logs job --follow')
    await pass(100)
    expect(await cli('logs job --follow --download *.csv --download-to saved --stop')).toMatchObject({ status })
    expect(await boxes()).toEqual(left)
    if (status === 0) expect(readFileSync(join(root, 'a/saved/a.csv'), 'utf8')).toBe('1\n')
  })
})
