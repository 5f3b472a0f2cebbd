/** `run --watch`, with the real scripts and file events. A folder of this machine is the box. */
import * as fs from 'node:fs'
import { dirname, join } from 'node:path'
import fc from 'fast-check'
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest'
import { watchFolders } from '../../src/box/watch/folders.ts'
import { ApiError } from '../../src/client/errors.ts'
import { forAllBranches, treeName } from '../../src/model/lease/tree-name.ts'
import { scratchFolder } from '../support/git.ts'
import { patience, until } from '../support/until.ts'
import { filesIn, sh } from './boxes/checkout.ts'
import { localBox } from './boxes/local.ts'
import { interrupted, runnerAt, standInLease, syncSeeds } from './boxes/runner.ts'

let root, remove, folder, there, box, lease
const home = (script) => sh(folder, script)
const inBox = (script) => sh(there, script)
const noScans = { scanMs: 3_600_000 }
const has = (path, text) => until(() => inBox(`cat '${path}' || echo missing`) === `${text}\n`, `the box has ${text} in ${path}`)
const branchName = treeName('place', {})

/** Calls `during` once the watch has sent a first file, and then ends the command. */
const watch = async (during, { tuning, script = ':', ...options } = {}) => {
  const lines = []
  const says = (text) => until(() => lines.join('\n').includes(text), `it says ${text}`)
  const begin = async () => {
    home('echo yes > ready')
    await has('ready', 'yes')
    await during({ lines, says })
  }
  const onSaid = (text) => lines.push(text)
  return runnerAt(folder, lease, box).run(script, { watch: { tuning: { ...noScans, ...tuning } }, onSaid, during: begin, ...options })
}
/** For a watch that ends its command. */
const untilStopped = () => until(() => !fs.existsSync(`/proc/${inBox('cat ../pid').trim()}/fd/1`), 'the command is stopped')
const stoppable = { script: 'echo $$ > ../pid' }

beforeEach(() => {
  ;({ folder: root, remove } = scratchFolder())
  ;[folder, there] = [join(root, 'home'), join(root, 'there')]
  sh(root, 'git init -qb main home')
  home(`mkdir src out; echo a > a; echo b > src/b; echo 1 | tee lock out/tracked; echo out > .gitignore; git add -f .; git commit -qm one
    git checkout -qb other; echo other > a; git commit -qam two; git checkout -q main`)
  box = localBox(there, { PATH: `${root}:${process.env.PATH}`, HOME: root })
  lease = standInLease()
})
afterEach(() => remove())

it('sends only what changed at home, in silence, and leaves nothing for the next sync', async () => {
  const ran = await watch(async () => {
    inBox('echo rewritten > lock')
    home('echo built > out/new; echo 2 > out/tracked; git init -q nested; echo n > nested/n; echo edited > a')
    await Promise.all([has('a', 'edited'), has('out/tracked', '2'), has('nested/n', 'n')])
    home('echo again > nested/n')
    await has('nested/n', 'again')
    expect(inBox('cat lock; ls out; echo 1 > lock')).toBe('rewritten\ntracked\n')
  })
  expect([ran.status, ran.said]).toEqual([0, expect.stringMatching(/^synced 5 files[^\n]*\n$/)])
  expect(inBox('ls .leasehold-tree')).toBe('history\nlist\n')
  expect((await runnerAt(folder, lease, box).run(':')).said).toMatch(/^synced 1 file [^\n]*\n$/)
})

it('sends a file of an ignored folder as soon as git tracks it', async () => {
  await watch(async () => {
    home('mkdir out/deep; echo tracked > out/deep/new; echo later > a')
    await has('a', 'later')
    expect(inBox('ls out')).toBe('tracked\n')
    home('git add -f out/deep/new')
    await has('out/deep/new', 'tracked')
  })
})

it("archives the box's version of a file that both sides changed, and names a changed install file and a large file once", async () => {
  const options = { install: { run: ':', files: ['lo*'] }, sync: { limitBytes: 1000 } }
  const { said } = await watch(async ({ says }) => {
    inBox('echo box > a')
    home('echo home > a; echo 2 | tee lock .leasehold.yml; seq 999 > large')
    await Promise.all([says('made in the box: a.'), says('lock changed'), says('.leasehold.yml changed'), says('skipped large')])
    home('seq 998 > large; echo last > src/b')
    await has('src/b', 'last')
  }, options)
  expect([said.match(/skipped large/g).length, inBox('ls; tar -xOf .leasehold-tree/*.tar')]).toEqual([1, 'a\nlock\nout\nready\nsrc\nbox\n'])
})

it('skips an untracked secret, and names it once', async () => {
  const { said } = await watch(async ({ says }) => {
    home('echo planted > .env; echo sample > .env.example')
    await Promise.all([says('skipped the untracked .env,'), has('.env.example', 'sample')])
    home('echo planted again > .env; echo last > src/b')
    await has('src/b', 'last')
  })
  expect([said.match(/skipped the untracked/g).length, inBox('grep -rl planted . || :')]).toEqual([1, ''])
})

it('follows a changed .gitignore', async () => {
  const ran = await watch(async () => {
    home('mkdir out/deep; echo x > out/deep/x; echo ready > .gitignore')
    await Promise.all([has('out/deep/x', 'x'), has('ready', 'missing')])
    home('echo y > out/deep/x')
    await has('out/deep/x', 'y')
  })
  expect(ran.status).toBe(0)
})

it("shows each edit to a watcher of a file's first inode, also in another run's sync, and bounds its links", async () => {
  const ran = await watch(async () => {
    const seen = []
    const watcher = fs.watch(join(there, 'a'), () => seen.push(fs.readFileSync(join(there, 'a'), 'utf8')))
    for (const text of ['first', 'the second', 'and a third one']) {
      home(`echo ${text} > a; for n in $(seq 60); do echo ${text} > src/$n; done`)
      await Promise.all([has('src/60', text), until(() => seen.includes(`${text}\n`), `the watcher sees ${text}`)])
    }
    home('mkdir .git/rebase-merge; echo paused > a; for n in $(seq 400); do echo > src/$n; done')
    await runnerAt(folder, lease, box).run(':')
    await until(() => seen.includes('paused\n'), 'the watcher sees the sync')
    watcher.close()
    expect(fs.readdirSync(join(there, '.leasehold-tree/watched/node_modules')).length).toBeLessThanOrEqual(100)
  })
  expect(ran.status).toBe(0)
})

it('shows each edit to a recursive watcher, and pauses between link and rename only for a watched file', async () => {
  const logPause = `[ "$1" != 0.15 ] || echo $(stat -c %h src/b) $(cat src/b) >> ${root}/pauses`
  fs.writeFileSync(join(root, 'sleep'), `#!/bin/sh\n${logPause}\nPATH=\${PATH#*:}\nexec sleep "$@"`, { mode: 0o755 })
  const ran = await watch(async () => {
    home('echo unwatched > src/b')
    await has('src/b', 'unwatched')
    const seen = []
    const watcher = fs.watch(join(there, 'src'), { recursive: true }, () => seen.push(inBox('cat src/b')))
    onTestFinished(() => watcher.close())
    for (const text of ['first', 'the second']) {
      home(`echo ${text} > src/b`)
      await until(() => seen.includes(`${text}\n`), `the watcher sees ${text}`)
    }
  })
  expect([ran.status, sh(root, 'head -n 1 pauses')]).toEqual([0, '2 unwatched\n'])
})

describe('a switch of branch', () => {
  it.each([
    [branchName, 'other'],
    [forAllBranches(branchName), '--detach other'],
  ])('ends the run in the box %s, which gets no file of "%s"', async (reuse, target) => {
    lease.reuse = reuse
    const ran = await watch(() => Promise.resolve(home(`git checkout -q ${target}`)).then(untilStopped), { ...stoppable, job: 'dev' })
    expect([ran.status, ran.said, inBox('cat a')]).toEqual([
      125,
      expect.stringMatching(/another box. Run "leasehold run --job dev"/),
      'a\n',
    ])
  })

  it('is followed in a box that all branches share, whose edits then return to the new branch', async () => {
    lease.reuse = forAllBranches(branchName)
    const runner = runnerAt(folder, lease, box)
    const ran = await watch(async () => {
      home('git checkout -q other')
      await has('a', 'other')
      await runner.run('echo edited > src/b')
      await runner.fetch()
    })
    expect([ran.status, ran.said, home('cat src/b')]).toEqual([0, expect.stringContaining('last served the branch main'), 'edited\n'])
  })

  it("leaves an unfinished --sync-back's edits with their branch, in a box that all branches share", async () => {
    lease.reuse = forAllBranches(branchName)
    const runner = runnerAt(folder, lease, box)
    await watch(async () => {
      await runner.back('echo edited > src/b; echo new > made', { during: () => interrupted })
      home('git checkout -q other')
      await has('a', 'other')
      expect((await runner.fetch()).said).toContain('made, src/b were made on main')
      home('git checkout -q main')
      await has('a', 'a')
      await runner.fetch()
    })
    expect(home('cat src/b made')).toBe('edited\nnew\n')
  })
})

it('pauses during a rebase, and says so', async () => {
  lease.reuse = branchName
  const ran = await watch(async ({ says }) => {
    home('git add .; git commit -qm ready; echo mine > a; git commit -qam mine')
    await has('a', 'mine')
    home('git rebase other || :')
    await says('while a rebase is in progress')
    expect(inBox('cat a')).toBe('mine\n')
    home('echo merged > a; git add a; GIT_EDITOR=: git rebase --continue')
    await has('a', 'merged')
  })
  expect(ran.status).toBe(0)
})

it('waits for a --sync-back, and leaves an unfinished one to the next whole sync', async () => {
  const { back, unsaved } = runnerAt(folder, lease, box)
  await watch(async ({ says }) => {
    const editAtHome = () => Promise.resolve(home('echo home > src/b')).then(() => says('waiting for the running --sync-back'))
    await back('echo formatted > a', { during: editAtHome })
    await has('src/b', 'home')
    await back('echo half > a', { during: () => interrupted })
    home('echo later > src/b')
    await has('src/b', 'later')
  })
  expect([home('cat a'), unsaved()]).toMatchObject(['formatted\n', [{ state: 'unfinished' }]])
})

it.each([
  ['No space left', () => fs.writeFileSync(join(root, 'full'), ''), 'echo 2 > a'],
  ["another checkout's sync", () => runnerAt(join(root, 'clone'), lease, box).run(':', { origin: 'attached' }), ':'],
])('ends the run with 125 after: %s', async (why, cause, edit) => {
  sh(root, 'git clone -qb other home clone')
  // A waiting session has looked up its programs already, so this one must be there from the start.
  const tar = `#!/bin/sh\n[ -e ${root}/full ] || exec /bin/tar "$@"\necho No space left >&2; exit 2`
  fs.writeFileSync(join(root, 'tar'), tar, { mode: 0o755 })
  const fail = async () => {
    await Promise.resolve(cause())
    home(edit)
    await untilStopped()
  }
  const ran = await watch(fail, { ...stoppable, tuning: { retryMs: [1, 1] } })
  expect([ran.status, ran.said]).toEqual([125, expect.stringContaining(why)])
})

it('refreshes no watch during a pause, and afterwards watches the folders made meanwhile', async () => {
  const refreshed = []
  const counting = (tree, events) => {
    const folders = watchFolders(tree, events)
    return { ...folders, refresh: (paths) => folders.refresh(paths).then(() => refreshed.push(...paths)) }
  }
  const pause = async ({ says }) => {
    home('mkdir .git/rebase-merge; echo paused > a')
    await says('while a rebase is in progress')
    expect(refreshed.filter((path) => path === 'a')).toHaveLength(1)
    home('mkdir empty; rmdir .git/rebase-merge')
    await has('a', 'paused')
    home('echo new > empty/file')
    await has('empty/file', 'new')
  }
  expect((await watch(pause, { tuning: { watchFolders: counting } })).status).toBe(0)
})

it("drops the events of ignored folders in macOS's recursive watch", async () => {
  home('mkdir out/deep')
  const seen = []
  const events = { onChange: (path) => seen.push(path), onProblem: (error) => seen.push(error) }
  const folders = watchFolders({ root: folder, environment: process.env, excludes: [] }, events, 'darwin')
  onTestFinished(() => folders.close())
  await folders.refresh([''])
  home('touch out/deep/x .git/x; echo edited > src/b')
  await until(() => seen.includes('src/b'), 'the edit is announced')
  expect(new Set(seen)).toEqual(new Set(['src/b']))
})

it.each([
  ['no', 1, () => ({ refresh: async () => {}, include() {}, close() {} })],
  ['all', 0, watchFolders],
])('with %s file events, warns %i times of the edits that scans find', async (_events, warnings, watcher) => {
  const edit = async () => {
    for (const text of ['one', 'second', 'the third']) {
      home(`echo ${text} > a`)
      await has('a', text)
    }
  }
  const { said } = await watch(edit, { tuning: { watchFolders: watcher, scanMs: 10, unwatchedScanMs: 10 } })
  expect(said.split('gets no file events').length - 1).toBe(warnings)
})

it('sends a steady file before one that is being written, and that one in the end', async () => {
  const ran = await watch(async () => {
    const grow = () => fs.appendFileSync(join(folder, 'log'), 'x')
    const writer = setInterval(grow, 1)
    onTestFinished(() => clearInterval(writer))
    grow()
    home('echo steady > a')
    await until(() => fs.existsSync(join(there, 'log')), 'the growing file arrives')
    clearInterval(writer)
    const entries = inBox('cat .leasehold-tree/list').split('\0')
    expect([inBox('cat a'), entries.findLast((entry) => entry.includes('./a//'))]).toEqual([
      'steady\n',
      expect.not.stringContaining('./log//'),
    ])
  })
  expect(ran.status).toBe(0)
})

it('scans more often if it cannot watch, and says so', async () => {
  const blind = (_tree, { onProblem }) => ({ refresh: async () => onProblem(new Error('ENOSPC')), include() {}, close() {} })
  const editLater = () => Promise.resolve(home('echo scanned > a')).then(() => has('a', 'scanned'))
  const { said } = await watch(editLater, { tuning: { watchFolders: blind, unwatchedScanMs: 10 } })
  expect(said.match(/scans the work tree more often: ENOSPC/g)).toHaveLength(1)
})

it.each([
  ['reused', 1000, [4400, 2200, 1100]],
  ['reused', 3000, []],
  ['attached', 1000, []],
])('renews the TTL of a box that was %s, with %i s left, by %j within its cap', async (origin, left, wanted) => {
  let leftMs = left * 1000
  const asked = []
  const extend = async ({ bySeconds }) => {
    asked.push(Math.floor(bySeconds / 100) * 100)
    if (bySeconds > 2000) throw new ApiError(409, { error: 'cannot_extend', message: 'capped' })
    leftMs = Infinity
  }
  const handle = { extend, endsAt: () => Date.now() + leftMs, endsByItself: () => true }
  await watch(() => Promise.resolve(home('echo more > a')).then(() => has('a', 'more')), { origin, handle })
  expect(asked).toEqual(wanted)
})

it("reports an install's latest line while it runs", async () => {
  const seen = []
  const during = async (step, work, detail) => {
    if (step !== 'install') return work
    seen.push(await until(() => detail() === 'second' && detail(), 'the line arrives'))
    inBox('touch ../go')
    return work
  }
  const install = { run: String.raw`printf 'first\n\033[1msecond\r\n'; until [ -e ../go ]; do sleep 0.1; done`, files: ['lock'] }
  await runnerAt(folder, lease, box).run(':', { install, onStep: during })
  expect(seen).toEqual(['second'])
})

describe('random edits, renames and deletions', () => {
  const path = fc.constantFrom('a', 'x', 'src', 'src/b', 'src/x', 'src/x/y', 'lib', 'lib/deep', 'lib/deep/er/f', 'lib/g h')
  const step = fc.record({
    kind: fc.constantFrom('write', 'write', 'write', 'rename', 'delete', 'remake'),
    path,
    to: path,
    waits: fc.boolean(),
  })
  const actions = {
    write(file, _to, text) {
      fs.mkdirSync(dirname(file), { recursive: true })
      fs.writeFileSync(file, text)
    },
    rename: (file, to) => fs.renameSync(file, to),
    delete: (file) => fs.rmSync(file, { recursive: true }),
    remake(file) {
      fs.rmSync(file, { recursive: true })
      fs.mkdirSync(file)
    },
  }
  /** @returns the files that differ once the watch has sent a last one */
  const play = async (seed, tuning) => {
    let found
    const edit = async () => {
      for (const [at, next] of fc.sample(step, { seed, numRuns: 150, unbiased: true }).entries()) {
        try {
          actions[next.kind](join(folder, next.path), join(folder, next.to), 'x'.repeat(at + 1))
        } catch {
          // The path is missing, or of another type.
        }
        if (next.waits && at % 5 === 0)
          await Promise.resolve(home(`seq ${at + 2} | xargs > mark`)).then(() => has('mark', home('cat mark').trim()))
        else await new Promise(setImmediate)
      }
      const wanted = filesIn(folder)
      home('echo last > ready')
      await has('ready', 'last')
      expect(filesIn(folder)).toEqual({ ...wanted, ready: 'last\n' })
      const [here, inTheBox] = [filesIn(folder), filesIn(there)]
      found = Object.keys({ ...here, ...inTheBox }).filter((name) => here[name] !== inTheBox[name])
    }
    const ran = await watch(edit, { tuning })
    expect([ran.status, ran.said]).toEqual([0, expect.not.stringContaining('in the box')])
    return found
  }

  it.each(syncSeeds)('leave the box equal to home (seed %i)', { timeout: 120_000 * patience }, async (seed) => {
    expect(await play(seed)).toEqual([])
  })

  it('leave a difference if events are lost', { timeout: 120_000 * patience }, async () => {
    const deaf = (tree, events) => watchFolders(tree, { ...events, onChange: (name) => name.startsWith('src') || events.onChange(name) })
    expect(await play(1, { watchFolders: deaf })).not.toEqual([])
  })
})
