/** The ways in which edits could be lost on their way home, with the real command and the library, on Docker and over a real sshd. */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { attachBox, openBox } from '../../src/library/index.ts'
import { sh } from '../cli/boxes/checkout.ts'
import { executable } from '../support/coordinator.ts'
import { dockerEngine, withDocker } from '../support/services/docker-suite.ts'
import { hasSshd } from '../support/services/sshd.ts'
import { rowsOfTier } from '../support/tiers.ts'
import { patience, until } from '../support/until.ts'
import { onDocker, onSshd, openWorld } from './world.ts'

const open = async (mode, prepare) => {
  const world = await openWorld(mode, prepare)
  const cwd = vi.spyOn(process, 'cwd').mockReturnValue(world.folder)
  const boxes = []
  onTestFinished(async () => {
    for (const box of boxes) await box.detach()
    cwd.mockRestore()
    await world.cli(['stop', '--mine', '--yes'])
    await world.close()
  })
  const home = (script) => sh(world.folder, script)
  home(`git checkout -qb main; echo sent > code; echo 1 > lock; echo deps > .gitignore; git add .; git commit -qm one`)
  const words = (flags, script) => ['run', ...flags.split(' '), ...(script ? ['--', 'sh', '-ec', script] : [])]
  const reused = (flags) => (flags.includes('--id') ? flags : `--reuse dev ${flags}`)
  return {
    ...world,
    home,
    run: (flags, script) => world.cli(words(reused(flags), script)),
    /** Resolves when the script has printed `begun`. */
    async begin(flags, script) {
      const started = world.start([executable, ...words(reused(flags), script)])
      await started.printed('begun')
      return started
    },
    /** Runs the first command that a message quotes, as a shell would. */
    follow: ({ err }) => world.start(['sh', '-ec', /"(leasehold [^"]+)"/.exec(err)[1].replaceAll('leasehold ', `${executable} `)]).ended,
    async library() {
      const box = await openBox({ ...world.options, reuse: 'dev' })
      boxes.push(box)
      return { ...box, edit: (script) => box.exec(['sh', '-ec', script]) }
    },
  }
}

const withInstall = ({ write }, run) => write({ '.leasehold.yml': JSON.stringify({ install: { run, files: ['lock'] } }) })

const anywhere = {
  async 'a command without a client cannot overwrite a newer line'({ begin, run, home, follow }) {
    const first = await begin('--sync-back', 'old=$(cat code); echo begun; until [ -e go ]; do sleep 0.1; done; echo "$old" > code')
    first.child.kill('SIGKILL')
    await first.ended
    home('echo newer >> code')
    const refused = await run('--sync-back', 'touch go; sleep 1; rm go')
    expect(refused).toMatchObject({ status: 125, err: expect.stringContaining('its client has gone') })
    expect((await follow(refused)).status).toBe(0)
    expect([(await run('--sync-back', 'echo formatted >> code')).status, home('cat code')]).toEqual([0, 'sent\nnewer\nformatted\n'])
  },
  async "the library reports edits and a base that another Box's sync has replaced"({ library, home }) {
    const [a, b] = [await library(), await library()]
    await a.sync()
    await a.edit('echo edited > code')
    await b.sync()
    const { conflicts, message, savedTo } = await a.syncBack()
    expect([conflicts, message]).toEqual([['code'], expect.stringContaining('.leasehold-tree/replaced-1.tar')])
    expect(home(`cat code; tar -xOf ${savedTo}/changed/.leasehold-tree/replaced-1.tar`)).toBe('sent\nedited\n')

    await a.sync()
    home('echo newer >> lock')
    await b.sync()
    await a.edit('echo stale > code')
    expect([(await a.syncBack()).conflicts, home('cat code')]).toEqual([['code'], 'sent\n'])
    expect((await b.syncBack()).written).toEqual(['code'])
  },
  async 'the next run settles an interrupted --sync-back'({ begin, run, home, cli }) {
    home('echo draft >> lock')
    const first = await begin('--sync-back', 'echo half | tee code made; echo begun; exec sleep 600')
    first.child.kill('SIGINT')
    await first.ended
    expect((await cli(['stop', '--reuse', 'dev'])).status).toBe(2)
    const { err } = await run('--sync', 'echo 1 > lock')
    expect(err).not.toContain('Fetch')
    expect(home(`cd ${/saved for a week in (\S+)/.exec(err)[1]}/changed; cat code made`)).toBe('half\nhalf\n')
    expect([home('git status --short'), (await cli(['stop', '--reuse', 'dev'])).status]).toEqual([' M lock\n', 0])
  },
  async 'edits do not return to another branch'({ run, home, library }) {
    home('git checkout -qb feature; git commit -qm two --allow-empty')
    const box = await library()
    await box.sync()
    await run(`--id ${box.id} --sync`, 'echo edited > code')
    home('git checkout -q main')
    const byId = await run(`--id ${box.id} --sync-back`, 'true')
    expect(byId).toMatchObject({ status: 125, err: expect.stringContaining('made on feature') })
    expect([(await box.syncBack()).conflicts, home('git status --short')]).toEqual([['code'], ''])
    home('git checkout -q feature')
    expect([(await run(`--id ${box.id} --sync-back`, 'true')).status, home('cat code')]).toEqual([0, 'edited\n'])
  },
}

const onDockerOnly = {
  async 'await using leaves the only copy of a failed download'({ options, json, home, follow, root }) {
    const warnings = []
    const useBox = async (work) => {
      const box = await openBox({ ...options, onWarning: (warning) => warnings.push(String(warning)) })
      await box.exec(['sh', '-ec', 'mkdir out; echo rows > out/result'])
      await work(box)
      await box[Symbol.asyncDispose]()
      return (await json('status', box.id)).state
    }
    const fail = (box) => expect(box.download('out/result', 'code/below')).rejects.toMatchObject({ code: 'transfer_failed' })
    const retry = async (box) => {
      await expect(box.download('missing')).rejects.toMatchObject({ code: 'file_not_found' })
      await fail(box)
      await box.download('out', root)
    }
    expect([await useBox(retry), warnings]).toEqual(['released', []])
    expect(await useBox(fail)).toBe('active')
    expect((await follow({ err: warnings.at(-1) })).status).toBe(0)
    expect(home(`find ${/ ([^ ]+)"$/.exec(warnings.at(-1))[1]} -name result -exec cat {} +`)).toBe('rows\n')
    // A full disk also prevents the record of the failure.
    const failUnrecorded = (box) => {
      sh(options.environment.LEASEHOLD_DATA, `mkdir -p claim-files/${box.id}; touch claim-files/${box.id}/unsaved`)
      return fail(box)
    }
    expect([await useBox(failUnrecorded), warnings.at(-2)]).toEqual(['active', expect.stringContaining('could not record')])
    expect(await useBox((box) => fail(box).then(() => box.release()))).toBe('released')
  },
  async 'await using leaves a box whose syncBack failed, and release() warns of its edits'({ options, write, json }) {
    write({ '.leasehold.yml': 'syncLimit: 1KB' })
    const warnings = []
    const onWarning = (warning) => warnings.push(String(warning))
    const useBox = async (script, signal) => {
      const box = await openBox({ ...options, onWarning })
      await box.sync()
      await box.exec(['sh', '-ec', script])
      await box.syncBack({ signal }).catch(() => {})
      await box[Symbol.asyncDispose]()
      return box.id
    }
    const [saved, failed] = [await useBox('touch small'), await useBox('seq 999 > large')]
    expect([(await json('status', saved)).state, (await json('status', failed)).state]).toEqual(['released', 'active'])
    await (await attachBox(failed, { ...options, onWarning })).release()
    expect(warnings).toEqual([expect.stringContaining('may have unsaved edits'), expect.stringContaining('has unsaved results')])
    expect((await json('status', await useBox('touch small', AbortSignal.abort()))).state).toBe('active')
  },
  async 'await using leaves a box with the edits of an unfinished --sync-back, until a sync has copied them'({
    options,
    run,
    write,
    json,
  }) {
    write({ '.leasehold.yml': 'syncLimit: 1KB' })
    const warnings = []
    const useBox = async (finish) => {
      const box = await openBox({ ...options, onWarning: (warning) => warnings.push(String(warning)) })
      expect((await run(`--id ${box.id} --sync-back`, 'seq 999 > large')).status).toBe(125)
      await finish(box)
      await box[Symbol.asyncDispose]()
      return (await json('status', box.id)).state
    }
    expect(await useBox((box) => box.sync())).toBe('active')
    expect(warnings.at(-1)).toMatch(/was not released.*leasehold cp \S+:large /)
    const copyAll = (box) => {
      write({ '.leasehold.yml': 'syncLimit: 1MB' })
      return box.sync()
    }
    expect(await useBox(copyAll)).toBe('released')
  },
  async 'a quiet --sync-back names the files that only the box has, except those of cp'({ run, home, follow, cli, root }) {
    await run('--sync', 'mkdir -p snapshots/deep; touch snapshots/deep/one "snapshots/t w o" top')
    sh(root, 'echo data > input')
    await cli(['cp', join(root, 'input'), 'dev:snapshots/'])
    const ran = await run('--sync-back -q', 'true')
    expect([ran.status, ran.err]).toEqual([0, expect.stringContaining('only in the box: snapshots/deep/one, snapshots/t w o, top.')])
    await follow(ran)
    expect(home('git ls-files --others')).toBe('snapshots/deep/one\nsnapshots/t w o\ntop\n')
    expect((await run('--sync-back -q', 'true')).err).toBe('')
  },
  async 'a lockfile that goes back is installed again'(world) {
    withInstall(world, 'mkdir -p deps; cp lock deps')
    await world.run('--sync-back', 'echo 2 | tee lock deps/lock')
    world.home('git checkout -q .')
    expect((await world.run('--sync', 'cat deps/lock')).out).toBe('1\n')
  },
  async 'a due install waits for a --sync-back'(world) {
    withInstall(world, 'mkdir -p deps; cp lock deps')
    const first = await world.begin('--sync-back --no-install', 'echo begun; read -r _; test ! -e deps; echo edited > code')
    const second = world.start([executable, 'run', '--reuse', 'dev', '--sync', '--', 'cat', 'deps/lock'])
    await until(() => second.said.err.includes('waiting for the running --sync-back'), 'the install waits')
    first.child.stdin.end('\n')
    expect([(await first.ended).status, (await second.ended).out, world.home('cat code')]).toEqual([0, '1\n', 'edited\n'])
  },
  async 'a replacement of equal size and time returns after git clean'({ run, home }) {
    home('echo p > p; echo q > q; touch -r p q')
    const { status } = await run('--sync-back', 'rm -r .leasehold-tree; touch -r q p; mv p q')
    expect([status, home('ls; cat q')]).toEqual([0, 'code\nlock\nq\np\n'])
  },
  async 'a fetch after a cut link says first that the command still runs'({ begin, cut, follow, folder }) {
    const first = await begin('--sync-back', 'echo half > code; echo begun; exec sleep 600')
    cut()
    const lost = await first.ended
    expect(lost.err).toContain('only what it has written so far')
    const { err } = await follow({ err: lost.err.slice(lost.err.indexOf('Retry with')) })
    expect([err, readFileSync(join(folder, 'code'), 'utf8')]).toEqual([
      expect.stringMatching(/still running.*so far.*synced back 1/s),
      'half\n',
    ])
  },
}

const play = (cases, mode, prepare) =>
  it.each(rowsOfTier(Object.entries(cases)))('%s', { timeout: 60_000 * patience }, async (_name, test) => test(await open(mode, prepare)))

withDocker('edits in a Docker box', () => play({ ...anywhere, ...onDockerOnly }, 'direct', onDocker(dockerEngine)))
describe.runIf(hasSshd)('edits over SSH', () => {
  play(anywhere, 'brokered', onSshd())
})
