/** The parts of `run`'s transfers that need no real box. `boxes/` has the rest. */
import { randomBytes } from 'node:crypto'
import { execFileSync, spawn } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, renameSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { create, WriteEntry } from 'tar'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { download } from '../../src/box/transfer/download.ts'
import { readWorkTree } from '../../src/box/transfer/work-tree.ts'
import { openClaims } from '../../src/store/claims.ts'
import { localBox } from './boxes/local.ts'
import { startCoordinator } from './coordinator.ts'
import { sandbox } from './run-cli.ts'

let coordinator, box, folder
beforeEach(async () => {
  coordinator = await startCoordinator()
  box = sandbox(coordinator.url)
  folder = join(box.root, 'repository')
})
afterEach(async () => {
  box.remove()
  await coordinator.close()
})

const git = (cwd, ...words) => execFileSync('git', words, { cwd })
const releases = () => coordinator.calls('POST', /\/release$/).length
const door = async () => ({
  spawnInBox: (_access, [program, ...words], { stdio, cwd }) => spawn(program, words, { cwd, stdio: stdio === 'pipe' ? stdio : 'ignore' }),
})

describe('bad input creates no lease', () => {
  it.each([
    [['--sync'], 'needs a git work tree'],
    [['--sync-limit', '1GB'], 'requires --sync'],
    [['--sync', '--sync-limit', '5'], 'such as 200MB'],
    [['--env', 'UNSET'], 'not set here'],
    [['--env', 'a b=canary'], 'needs NAME or NAME=VALUE'],
    [['--env', 'LEASEHOLD_LEASE_TOKEN=canary'], 'sets this variable itself'],
    [['--env', `BIG=${'canary'.repeat(22_000)}`], '--env BIG: its 132 kB are above the limit of 131 kB'],
    [['A', 'B', 'C', 'D'].flatMap((name) => ['--env', `${name}=${'canary'.repeat(20_000)}`]), 'above the limit of 450 kB'],
    [['--download', 'out', '--download-to', '/dev/null/out'], '/dev/null is not a folder'],
    [['--download', '../up'], 'below the command'],
    [['--download', '/etc'], 'below the command'],
    [['--download-to', 'out'], 'requires --download'],
  ])('case %#', async (flags, message) => {
    const { status, err } = await box.run(['run', ...flags, '--', 'true'])
    expect([status, err, coordinator.seen]).toEqual([2, expect.stringContaining(message), []])
    expect(err).not.toContain('canary')
  })

  it('a work tree above the limit', async () => {
    git(folder, 'init', '-q')
    writeFileSync(join(folder, 'big'), Buffer.alloc(2000))
    const { status, err } = await box.run(['run', '--sync', '--sync-limit', '1.5kB', '--', 'true'])
    expect([status, err, coordinator.seen]).toEqual([2, expect.stringMatching(/limit of 1.5 kB.*big \(2 kB\)/), []])
    expect((await box.run(['run', '--sync', '--sync-limit', '2kB', '--', 'true'])).status).toBe(0)
  })

  it('a .git above the limit', async () => {
    git(folder, 'init', '-q')
    writeFileSync(join(folder, 'big'), randomBytes(20_000))
    git(folder, 'add', 'big')
    const { status, err } = await box.run(['run', '--sync-git', '--sync-limit', '30kB', '--', 'true'])
    expect([status, err, coordinator.seen]).toEqual([2, expect.stringMatching(/limit of 30 kB.*\.git\/objects/), []])
    expect((await box.run(['run', '--sync-git', '--sync-limit', '50kB', '--', 'true'])).status).toBe(0)
  })
})

describe('the work tree', () => {
  const files = async () => [...(await readWorkTree({ folder, environment: box.environment }, 1e6)).files.keys()].toSorted()
  beforeEach(() => {
    git(folder, 'init', '-q')
    mkdirSync(join(folder, 'a'))
    writeFileSync(join(folder, 'a/file'), '')
  })

  it('does not follow a link that replaced a tracked folder', async () => {
    git(folder, 'add', '.')
    expect(await files()).toEqual(['a/file'])
    renameSync(join(folder, 'a'), join(box.root, 'outside'))
    symlinkSync('../outside', join(folder, 'a'))
    expect(await files()).toEqual(['a'])
  })

  it('includes a nested repository by its own ignore rules', async () => {
    git(join(folder, 'a'), 'init', '-q')
    writeFileSync(join(folder, 'a/.gitignore'), 'file\n')
    expect(await files()).toEqual(['a/.gitignore'])
  })
})

describe('the release after a run', () => {
  it.each([
    [['--keep-on-failure'], 'exit 3', 3, 0],
    [['--keep-on-failure'], 'true', 0, 1],
    [['--download', 'made'], 'true', 125, 0],
    [['--download', 'made'], 'exit 3', 3, 0],
    [['--download', 'made'], 'touch made; exit 3', 3, 1],
  ])('with %j and "%s": exit %i, %i releases', async (flags, script, status, count) => {
    const ran = await box.run(['run', '-q', ...flags, '--', 'sh', '-c', script], { door })
    expect([ran.status, releases(), ran.err.includes('"leasehold ssh brave-otter"')]).toEqual([status, count, count === 0])
    expect([...coordinator.leases.values()]).toMatchObject([{ keep: false }])
  })

  it.each([
    ['aws', ['gone']],
    ['docker', []],
  ])('on %s leaves these states of the deletion unread: %j', async (provider, unread) => {
    coordinator.removal = ['removing', 'verifying', 'verifying', 'gone']
    coordinator.override = ({ path }) => {
      if (path.endsWith('/access')) for (const lease of coordinator.leases.values()) lease.provider = provider
      return null
    }
    expect(await box.run(['run', '-q', '--', 'true'])).toEqual({ status: 0, out: '', err: '' })
    expect([coordinator.removal, openClaims(box.data).ids()]).toEqual([unread, []])
  })
})

describe('a download from a box that sends a crafted archive', () => {
  const fetch = async (...entries) => {
    const archive = join(box.root, 'archive.tar')
    await create(
      { file: archive, preservePaths: true },
      entries.map((fields) => new WriteEntry(fields, fields.type ? undefined : 'x')),
    )
    // The box's own tar sends that archive.
    mkdirSync(join(folder, 'out'))
    writeFileSync(join(box.root, 'tar'), `#!/bin/sh\nexec cat ${archive}\n`, { mode: 0o755 })
    return download(localBox(folder, { PATH: `${box.root}:${process.env.PATH}` }), ['out'], join(box.root, 'to'))
  }

  it('accepts a requested file', async () => {
    expect((await fetch({ path: './out/file' })).summary).toContain('downloaded 1 file')
  })

  it.each(['../escaped', 'out/../../escaped', 'escaped'])('refuses %s', async (path) => {
    await expect(fetch({ path })).rejects.toThrow('not requested')
    expect([existsSync(join(box.root, 'escaped')), readdirSync(join(box.root, 'to'))]).toEqual([false, []])
  })

  it('creates no link to write through', async () => {
    const links = [
      { path: 'out/soft', type: 'SymbolicLink', linkpath: box.root },
      { path: 'out/hard', type: 'Link', linkpath: '../archive.tar' },
    ]
    expect((await fetch(...links, { path: 'out/soft/escaped' })).warnings).toEqual([expect.stringMatching(/out.soft.*out.hard/)])
    expect(existsSync(join(box.root, 'escaped'))).toBe(false)
  })
})

it.each([
  ['.', 'downloaded 0 files'],
  ['copy', 'downloaded 1 file'],
])('skips a file only if it would be downloaded onto itself: to %s', async (to, summary) => {
  mkdirSync(join(folder, 'out'), { recursive: true })
  writeFileSync(join(folder, 'out/result'), '')
  const result = await download(localBox(folder), ['out'], join(folder, to), { sharesFiles: true })
  expect(result).toMatchObject({ summary: expect.stringContaining(summary), missing: [] })
})
