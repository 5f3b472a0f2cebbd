/** `--sync` with the real scripts, into a folder of this machine. `boxes/` tests it over each kind of connection. */
import { execFileSync } from 'node:child_process'
import * as fs from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import fc from 'fast-check'
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { readSyncTree } from '../../src/box/transfer/sync-options.ts'
import { syncTree } from '../../src/box/tree/sync.ts'
import { planSync } from '../../src/model/repo/sync.ts'
import { busyBox, localBox, pairingAt } from './boxes/local.ts'

let root, here, there, box
const environment = { PATH: process.env.PATH, GIT_CONFIG_GLOBAL: '/dev/null' }
const sh = (cwd, script) =>
  execFileSync('sh', ['-ec', `git() { command git -c user.name=t -c user.email=t@example.test "$@"; }\n${script}`], {
    cwd,
    env: environment,
    encoding: 'utf8',
    stdio: 'pipe',
  })
const sync = (flags = { sync: true }, more = {}) =>
  syncTree(
    box,
    () => readSyncTree({ folder: here, environment: { ...environment, ...more } }, { git: flags.syncGit }, join(root, 'git')),
    pairingAt(root),
  )
const read = (path) => fs.readFileSync(join(there, path), 'utf8')

beforeEach(() => {
  root = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), 'lh-sync-')))
  ;[here, there] = [join(root, 'here'), join(root, 'there')]
  sh(root, 'git init -q -b main here')
  box = localBox(there)
})
afterEach(() => fs.rmSync(root, { recursive: true }))

describe('make in the box', () => {
  const make = () => sh(there, 'make -s').trim()
  beforeEach(async () => {
    sh(here, `printf 'out: in\\n\\t@cp in out; cat out\\n' > Makefile; echo one > in; echo other > old; touch -d 2001-01-01 old`)
    await sync()
    make()
  })

  it.each([
    ['an edit with an old time', 'echo second > in; touch -d 2001-01-01 in', 'second'],
    ['an old file renamed over the source', 'mv old in', 'other'],
    ['a link to an unchanged file', 'ln -sf old in', 'other'],
  ])('rebuilds after %s', async (_, change, built) => {
    sh(here, change)
    await sync()
    expect(make()).toBe(built)
  })

  it('rebuilds once if a source or an earlier build is from the future', async () => {
    sh(there, 'touch -d tomorrow out')
    sh(here, 'echo second > in; touch -d "2 days" in')
    await sync()
    expect(make()).toBe('second')
    await sync()
    expect(make()).toBe('')
  })

  it('searches the box for files from the future once, and again only if it finds one', async () => {
    sh(
      root,
      `mkdir bin; printf '#!/bin/sh\\nsleep 0.05; echo >> ${root}/searches; exec %s "$@"' "$(command -v find)" > bin/find; chmod +x bin/find`,
    )
    box = localBox(there, { PATH: `${root}/bin:${process.env.PATH}` })
    const searches = async (edit) => {
      sh(root, `: > searches; echo ${edit} > here/in`)
      await sync()
      return fs.readFileSync(join(root, 'searches')).length
    }
    expect(await searches('second')).toBe(1)
    sh(there, 'touch -d tomorrow out')
    expect(await searches('the third')).toBe(3)
  })

  it('rebuilds from a file that was written again with the same content, without sending it', async () => {
    sh(here, 'rm in; echo one > in')
    expect([(await sync()).summary, make()]).toEqual([expect.stringContaining('synced 0 files'), 'one'])
  })

  it('gets the local file back after an edit in the box that kept its size', async () => {
    sh(there, 'echo box > in')
    await sync()
    expect(read('in')).toBe('one\n')
  })
})

it.each([
  ['the same size in the same second', '81a4 4 2030-01-01 00:00:05.1', true],
  ['another size', '81a4 44 2030-01-01 00:00:05.1', false],
  ['an earlier second', '81a4 4 2030-01-01 00:00:04.9', false],
])('waits for the next second before it replaces a file of %s: %s', (_, signature, waitsForNextSecond) => {
  const facts = { local: new Map([['a', { size: 4 }]]), changed: new Set(['a']), sent: new Map(), boxTime: '2030-01-01 00:00:05' }
  expect(planSync({ ...facts, onBox: new Map([['a', signature]]) })).toMatchObject({ send: ['a'], waitsForNextSecond })
})

it('reads the record of an earlier version', async () => {
  sh(root, 'mkdir there; touch there/sent there/made here/kept there/kept')
  fs.writeFileSync(join(root, 'record'), '[["sent","1 2"],["kept","3 4"]]')
  await sync()
  expect(fs.readdirSync(there)).toEqual(['.leasehold-tree', 'kept', 'made'])
})

describe('a folder that becomes a link', () => {
  beforeEach(async () => {
    sh(here, 'mkdir pkg; touch pkg/m.py other')
    await sync()
  })

  it('keeps the files that the box made in it', async () => {
    sh(there, 'mkdir pkg/__pycache__; echo made > pkg/__pycache__/m.pyc')
    sh(here, 'rm -r pkg; ln -s elsewhere pkg')
    const [, to] = /^pkg is no longer a folder.* moved to (\S+)$/.exec((await sync()).warnings.join())
    expect([fs.readlinkSync(join(there, 'pkg')), read(`${to}/pkg/__pycache__/m.pyc`)]).toEqual(['elsewhere', 'made\n'])
  })

  it('changes nothing if a folder of the box is in the way', async () => {
    sh(there, 'mkdir build')
    sh(here, 'rm other; touch build')
    await expect(sync()).rejects.toThrow('build is a link or a file here, but a folder on the box')
    expect(read('other')).toBe('')
  })
})

it('warns once, at every sync, of a sparse checkout, a missing submodule and an LFS pointer', async () => {
  sh(here, 'mkdir a b; touch a/x b/y deleted; git add .; git commit -qm one; rm deleted')
  expect((await sync()).warnings).toEqual([])
  sh(
    here,
    `git sparse-checkout set a lib; mkdir lib; touch .gitmodules; git update-index --add --cacheinfo 160000,$(git rev-parse HEAD),lib
    printf 'version https://git-lfs.github.com/spec/v1\\noid sha256:0\\nsize 9\\n' > a/model.bin`,
  )
  for (const _ of [1, 2])
    expect((await sync()).warnings).toEqual([
      expect.stringMatching(/: b\/y \(outside the sparse.*; lib \(submodule.*; a\/model.bin \(only a Git LFS/),
    ])
})

it.runIf(process.getuid() === 0)("passes on git's remedy for a checkout of another user, which only the Action trusts", async () => {
  sh(here, 'touch a; chown -R 65534 .')
  await expect(sync()).rejects.toThrow(/dubious ownership.*safe\.directory/)
  await expect(sync({ sync: true }, { _lh_workspace: `${here}-other` })).rejects.toThrow('dubious ownership')
  expect((await sync({ syncGit: true }, { _lh_workspace: here })).summary).toContain('synced')
})

describe('--sync-git', () => {
  const report = 'git status --short --branch; git diff; git diff --cached; git describe --dirty; git describe --tags; git log -1'
  const sameReport = async (script = report) => {
    await sync({ syncGit: true })
    expect(sh(there, script)).toBe(sh(here, script))
  }

  it('shows the same status, diff, description and commit, also after changes on both sides', async () => {
    sh(here, 'echo 1 > a; git add a')
    await sameReport('git status --short --branch')
    sh(
      here,
      'git commit -qm one; git tag -am v1 v1; git commit -qm two --allow-empty; git tag light; echo 2 > b; git add b; echo 3 > a; touch c',
    )
    await sameReport()
    sh(there, 'git commit -qam box')
    sh(here, 'git commit -qam three')
    await sameReport()
    sh(here, 'git checkout -q --detach HEAD~')
    await sameReport()
  })

  it('sends no credential, hook, setting, other branch or deleted file', async () => {
    sh(
      here,
      `echo canary > secret; git add .; git commit -qm one; git rm -q secret; touch a; git add a; git commit -qm two
      git checkout -qb canary; git commit -qm canary --allow-empty; git tag canary-tag; git checkout -q main
      git remote add origin https://user:canary@example.test/r; git config http.extraheader canary; git config core.untrackedCache true
      mkdir -p .git/hooks; echo canary > .git/hooks/pre-commit`,
    )
    await sameReport('git log -1; git status --short')
    const everything = sh(there, 'find .git; find .git -type f -exec cat {} +; git cat-file --batch-all-objects --batch')
    expect(everything).toContain('two')
    expect(everything).not.toMatch(/canary|lh-sync-/)
  })

  it('works from a shallow, sparse, linked work tree', async () => {
    sh(here, 'mkdir a b; touch a/x b/y; git add .; git commit -qm one; git commit -qm two --allow-empty')
    sh(root, 'git clone -q --depth 1 file://$PWD/here clone; git -C clone worktree add -q ../linked; git -C linked sparse-checkout set a')
    here = join(root, 'linked')
    await sameReport('git status --short; git diff HEAD; git log --format=%H')
  })
})

describe.each([
  ['GNU tools', () => localBox(there), true],
  ['BusyBox', () => busyBox(there, root), fs.existsSync('/bin/busybox')],
])('with %s', (_, open, possible) => {
  const contents = (folder, below = '') =>
    fs.readdirSync(join(folder, below), { withFileTypes: true }).flatMap((entry) => {
      const [path, file] = [join(below, entry.name), join(folder, below, entry.name)]
      if (entry.isDirectory()) return ['.git', '.leasehold-tree'].includes(path) ? [] : contents(folder, path)
      return [[path, entry.isFile() ? `${fs.statSync(file).mode & 0o100} ${fs.readFileSync(file, 'utf8')}` : fs.readlinkSync(file)]]
    })
  /** Replaces whatever is in the way. */
  const clear = (path) => {
    const names = path.split('/')
    for (let depth = 1; depth <= names.length; depth += 1) {
      const file = join(here, ...names.slice(0, depth))
      const found = fs.lstatSync(file, { throwIfNoEntry: false })
      if (found && !found.isDirectory()) fs.unlinkSync(file)
      else if (depth === names.length) fs.rmSync(file, { recursive: true, force: true })
    }
    fs.mkdirSync(dirname(join(here, path)), { recursive: true })
    return join(here, path)
  }
  const edits = {
    write: (path, other) => fs.writeFileSync(clear(path), other),
    link: (path, other) => fs.symlinkSync(other, clear(path)),
    remove: clear,
    append: (_path, other, file) => file && !fs.lstatSync(file).isSymbolicLink() && fs.appendFileSync(file, other),
    chmod: (_path, _other, file) => file && !fs.lstatSync(file).isSymbolicLink() && fs.chmodSync(file, 0o755),
    rename: (path, _other, file) => file && (fs.renameSync(file, join(root, 'moving')), fs.renameSync(join(root, 'moving'), clear(path))),
    track: () => sh(here, 'git add -A'),
  }
  const path = fc.array(fc.constantFrom('a', 'b', '-c d\n', 'é'.repeat(60)), { minLength: 1, maxLength: 3 }).map((names) => names.join('/'))
  const round = fc.array(fc.tuple(fc.constantFrom('write', ...Object.keys(edits)), path, path, fc.nat()), { minLength: 1, maxLength: 6 })

  it.runIf(possible)('replaces more files than one xargs batch holds', async () => {
    box = open()
    for (const text of ['first', 'the second']) {
      sh(here, `for n in $(seq 400); do echo ${text} > ${'long'.repeat(50)}$n; done`)
      await sync()
    }
    expect(contents(there)).toEqual(contents(here))
  })

  it.runIf(possible)('the box equals the work tree after each round of random edits, renames, deletions and changes of type', async () => {
    box = open()
    const property = fc.asyncProperty(fc.array(round, { minLength: 5, maxLength: 5 }), async (rounds) => {
      sh(root, 'rm -rf here there record; git init -q here')
      for (const steps of rounds) {
        for (const [edit, first, second, pick] of steps) {
          const files = contents(here)
          edits[edit](first, second, files.length > 0 && join(here, files[pick % files.length][0]))
        }
        expect((await sync()).warnings).toEqual([])
        expect(Object.fromEntries(contents(there))).toEqual(Object.fromEntries(contents(here)))
      }
    })
    await fc.assert(property, { seed: 35, numRuns: Number(process.env.LEASEHOLD_SYNC_RUNS ?? 4), endOnFailure: true })
  })
})

it("keeps the order of files' times, also where only a time has changed, and their modes under any umask", async () => {
  const umask = process.umask(0o077)
  onTestFinished(() => void process.umask(umask))
  const sameOrder = async () => {
    const { summary } = await sync()
    expect(sh(there, 'ls -t | xargs stat -c "%n %a"')).toBe(sh(here, 'ls -t | xargs stat -c "%n %a"'))
    return summary
  }
  sh(here, 'day=10; for name in c a e b d; do day=$((day + 1)); touch -d 2001-01-$day $name; done; chmod 775 a')
  await sameOrder()
  sh(here, 'echo new > a; touch -d 2002-01-01 a; touch c')
  expect([await sameOrder(), await sameOrder()]).toEqual([expect.stringContaining('synced 1 file'), expect.stringContaining('synced 0')])
})

it('only deletes in a box whose xargs runs nothing for empty input', async () => {
  sh(root, `mkdir bin; printf '#!/bin/sh\\nexec %s -r "$@"' "$(command -v xargs)" > bin/xargs; chmod +x bin/xargs; touch here/a here/b`)
  vi.stubEnv('PATH', `${root}/bin:${process.env.PATH}`)
  box = localBox(there)
  await sync()
  sh(here, 'rm a')
  expect((await sync()).summary).toContain('1 deleted')
})
