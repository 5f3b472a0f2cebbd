/** `--download` with the real scripts, on what real tools leave behind. `boxes/` tests it over each kind of connection. */
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, realpathSync, statSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest'
import { download } from '../../src/box/transfer/download.ts'
import { nameChecker } from '../../src/box/transfer/stage.ts'
import { busyBox, localBox } from './boxes/local.ts'

let root, work, to, box
beforeEach(() => {
  root = realpathSync(mkdtempSync(join(tmpdir(), 'lh-download-')))
  ;[work, to] = [join(root, 'work'), join(root, 'to')]
  mkdirSync(work)
})
afterEach(() => execFileSync('sh', ['-c', 'chmod -R u+w "$0"; rm -r "$0"', root]))

const fetch = async (script, ...requests) => {
  execFileSync('sh', ['-ec', script], { cwd: work })
  const { warnings, missing } = await download(box, requests, to)
  const files = readdirSync(to, { recursive: true, withFileTypes: true }).filter((entry) => !entry.isDirectory())
  return {
    files: files.map((entry) => join(entry.parentPath, entry.name).slice(to.length + 1)).toSorted(),
    warning: warnings.join(),
    missing,
  }
}

describe.each([
  ['GNU tools', () => localBox(work), true],
  ['BusyBox', () => busyBox(work, root), existsSync('/bin/busybox')],
])('with %s', (_, open, possible) => {
  beforeEach(({ skip }) => {
    if (!possible) skip()
    box = open()
  })

  it("follows Bazel's output link and its links to files, and can replace its read-only files", async () => {
    const bazel = `mkdir -p ../cache/bin/app.runfiles; echo app > ../cache/bin/app; ln -s "$PWD/../cache/bin/app" ../cache/bin/app.runfiles/app
      chmod -R a-w ../cache/bin; ln -s ../cache/bin bazel-bin`
    const saved = { files: ['bazel-bin/app', 'bazel-bin/app.runfiles/app'], warning: '', missing: [] }
    expect([await fetch(bazel, 'bazel-bin'), await fetch(':', 'bazel-bin')]).toEqual([saved, saved])
    expect([readFileSync(join(to, saved.files[1]), 'utf8'), statSync(join(to, 'bazel-bin')).mode & 0o200]).toEqual(['app\n', 0o200])
  })

  it('saves checkpoints behind links once, and names every link that it does not follow', async () => {
    const { files, warning, missing } = await fetch(
      `mkdir -p ckpt/step-2 runs/best; touch ckpt/step-2/w runs/best/w; cd ckpt
      ln -s step-2 latest; ln -s ../runs/best best; ln -s .. up; ln -s /etc system; ln -s step-1 pruned; ln -s ../../ckpt ../runs/best/back`,
      'ckpt',
    )
    expect([files, missing]).toEqual([['ckpt/best/w', 'ckpt/step-2/w'], []])
    for (const name of ['latest', 'up', 'system', 'pruned', 'best/back']) expect(warning).toContain(`ckpt/${name} (a link`)
  })

  it("saves a server's logs beside its socket and pipe", async () => {
    mkdirSync(join(work, 'logs'))
    const server = createServer().listen(join(work, 'logs/socket'))
    onTestFinished(() => server.close())
    await once(server, 'listening')
    expect(await fetch('mkfifo logs/pipe; touch logs/log', 'logs')).toEqual({
      files: ['logs/log'],
      warning: expect.stringMatching(/logs\/pipe .*logs\/socket /),
      missing: [],
    })
  })

  it('saves the rest, and reports each request of which nothing was saved', async () => {
    const script = 'mkdir empty links; touch file; ln -s nowhere dangling; ln -s /etc links/etc'
    const { files, missing } = await fetch(script, 'file', 'empty', 'links', 'dangling', 'absent', '*.xml')
    expect([files, missing.map((text) => text.split(':')[0])]).toEqual([['file'], ['links', 'dangling', 'absent', '*.xml']])
  })

  it.each([
    ['*.xml', ['a b.xml']],
    ['r/**/*.xml', ['r/1.xml', 'r/deep/2.xml']],
    ['**/2.*', ['r/deep/2.xml']],
    ['r/deep/**', ['r/deep/2.xml']],
    ['.*', ['.hidden/2.xml']],
    ['[id]', ['[id]']],
    ['[i]', ['i']],
  ])('%s gives %j', async (pattern, files) => {
    const script = "mkdir -p r/deep .hidden; touch 'a b.xml' r/1.xml r/deep/2.xml .hidden/2.xml '[id]' i ../outside"
    expect(await fetch(script, pattern)).toEqual({ files, warning: '', missing: [] })
  })
})

describe('while tar reads', () => {
  /** Runs `action` when the real tar has begun with the big file. */
  const during = (action) => {
    const script = `#!/bin/sh\n${execFileSync('which', ['tar'], { encoding: 'utf8' }).trim()} --checkpoint=20 --checkpoint-action=exec='${action}' "$@"`
    writeFileSync(join(root, 'tar'), script, { mode: 0o755 })
    box = localBox(work, { PATH: `${root}:${process.env.PATH}` })
    return fetch('mkdir -p logs; head -c 300000 /dev/zero > logs/big', 'logs')
  }

  it.each(['echo more >> logs/big; touch logs/new', ': > logs/big'])('"%s" is a warning', async (action) => {
    expect(await during(action)).toMatchObject({
      warning: expect.stringMatching(/: logs\/big \(changed while it was read\)$/),
      missing: [],
    })
  })

  it('a warning without a line break does not hide the status', async () => {
    expect(await during('printf "a warning" >&2')).toMatchObject({ files: ['logs/big'], missing: [] })
  })

  it('any other error fails the download', async () => {
    await expect(during('echo more >> logs/big; echo "tar: ./logs/x: Cannot open: Permission denied" >&2')).rejects.toThrow(
      'Permission denied',
    )
  })
})

it('refuses a match that the pattern does not allow', async () => {
  const liar = localBox(work)
  box = { ...liar, open: (words) => liar.open(words.map((word) => word.replace('for match in $pattern', 'for match in ./hook'))) }
  await expect(fetch('touch hook a.xml', '*.xml')).rejects.toThrow('not requested')
})

it('refuses two names that differ in case, but only for a disk that ignores case', () => {
  const checkBoth = (check) => ['out/a', 'out/a', 'out/A'].forEach((path) => check(path))
  expect(() => checkBoth(nameChecker('.', () => true))).toThrow('out/a and out/A are one name')
  expect(() => checkBoth(nameChecker('.', () => false))).not.toThrow()
})
