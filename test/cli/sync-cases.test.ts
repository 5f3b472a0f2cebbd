/** Changed ignore files, renames of only the case, and git's unfinished operations. A folder of this machine is the box. */
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { copyOutOfStopped } from '../../src/box/stopped-copy.ts'
import { caselessFolder } from '../support/caseless.ts'
import { scratchFolder } from '../support/git.ts'
import { filesIn, sh } from './boxes/checkout.ts'
import { localBox } from './boxes/local.ts'
import { runnerAt, standInLease } from './boxes/runner.ts'

let root, remove, run, back, fetch
const home = (script) => sh(join(root, 'home'), script)
const inBox = (script) => sh(join(root, 'there'), script)
const status = () => home('git status --short --ignored -uall')
const start = (script) => {
  sh(root, 'git init -qb main home')
  home(`echo a > a; ${script}; git add .; git commit -qm one`)
  const box = localBox(join(root, 'there'), { PATH: `${root}:${process.env.PATH}`, HOME: root })
  ;({ run, back, fetch } = runnerAt(join(root, 'home'), standInLease(), box))
}
/** @returns a function that gives the arguments of the box's calls of this program */
const logCalls = (program) => {
  const script = `#!/bin/sh\necho "$*" >> ${root}/calls\nPATH=\${PATH#*:}\nexec ${program} "$@"`
  writeFileSync(join(root, program), script, { mode: 0o755 })
  return () => readFileSync(join(root, 'calls'), 'utf8')
}

beforeEach(() => {
  ;({ folder: root, remove } = scratchFolder())
})
afterEach(() => remove())

describe('a changed .gitignore', () => {
  const scaffold = 'echo node_modules >> .gitignore; mkdir -p node_modules/.bin; touch node_modules/x; ln -s ../x node_modules/.bin/x'
  beforeEach(() => start(`mkdir logs; echo '*.log' > .gitignore; echo '!keep.log' > logs/.gitignore`))

  it('keeps the folder that it adds in the box', async () => {
    const ran = await back(`${scaffold}; touch new`)
    expect([ran.syncedBack.state, status()]).toEqual(['saved', ' M .gitignore\n?? new\n'])
  })

  it('applies to a fetch too', async () => {
    await run(scaffold)
    await fetch()
    expect(status()).toBe(' M .gitignore\n')
  })

  it('hides no edit to a sent file, and unhides nothing', async () => {
    await back(`printf 'a\\nlogs\\n' > .gitignore; echo edit > a; rm logs/.gitignore; touch x.log`)
    expect(status()).toBe(' M .gitignore\n M a\n D logs/.gitignore\n')
  })

  it('hides no file that an unchanged ignore file or a nested repository keeps', async () => {
    home('git init -q sub; touch sub/file')
    await back(`${scaffold}; touch logs/keep.log sub/new.log`)
    expect(home('ls logs/* sub/*')).toBe('logs/keep.log\nsub/file\nsub/new.log\n')
  })

  it('does not count once a sync has replaced it', async () => {
    await run(scaffold)
    const ran = await back('echo edit > node_modules/x')
    expect([ran.syncedBack.state, status()]).toEqual(['saved', '?? node_modules/x\n'])
  })

  it('is the only reason to read the sent ignore files', async () => {
    const calls = logCalls('cat')
    await back('touch new')
    expect(calls()).not.toContain('.gitignore')
    await back(scaffold)
    expect(calls()).toContain('logs/.gitignore')
  })
})

describe('on a disk that ignores case', () => {
  const files = () => filesIn(join(root, 'home/'))
  const sent = { a: 'a\n', 'Button.tsx': 'button\n', 'Src/one': 'one\n', 'Src/Deep/two': 'two\n' }
  const { 'Button.tsx': button, ...others } = sent
  let disk
  beforeEach(() => {
    disk = caselessFolder(root)
    symlinkSync(disk, join(root, 'home'))
    start('mkdir -p Src/Deep; echo button > Button.tsx; echo one > Src/one; echo two > Src/Deep/two')
  })

  it.each([
    ['', button],
    ['echo edit > button.tsx', 'edit\n'],
  ])('a rename of only the case returns (%s)', async (edit, content) => {
    const ran = await back(`mv Button.tsx button.tsx; ${edit}`)
    expect([ran.syncedBack.state, files()]).toEqual(['saved', { ...others, 'button.tsx': content }])
    expect(ran.said).toContain('git mv Button.tsx button.tsx')
    expect(ran.said).not.toContain('previous content')
    await fetch()
    expect(files()).toEqual({ ...others, 'button.tsx': content })
  })

  it('renamed folders return, also if their files were renamed', async () => {
    await back('mv Src src; mv src/Deep src/deep; mv src/deep/two src/deep/three')
    expect(files()).toEqual({ a: 'a\n', 'Button.tsx': button, 'src/one': 'one\n', 'src/deep/three': 'two\n' })
  })

  it('a rename backs up uncommitted content', async () => {
    home('echo draft > Button.tsx')
    const { said } = await back('rm Button.tsx; echo new > button.tsx')
    expect(filesIn(/saved for a week in (\S+)/.exec(said)[1])).toEqual({ 'Button.tsx': 'draft\n' })
  })

  it('a rename of a file that changed here is a conflict', async () => {
    const ran = await back('mv Button.tsx button.tsx', { during: () => void home('echo mine > Button.tsx') })
    expect(ran.said).toContain('Button.tsx (changed on both sides)')
    expect(files()).toEqual({ ...sent, 'Button.tsx': 'mine\n' })
  })

  it.each([
    ['cp Button.tsx BUTTON.tsx; mv Button.tsx button.tsx', 'are one name'],
    ['mkdir src; mv Src/one src', 'Src and src are one name'],
    ['rm Button.tsx; ln -s a button.tsx', 'a conflict'],
  ])('nothing changes after "%s"', async (script, why) => {
    expect((await back(script)).said).toContain(why)
    expect(files()).toEqual(sent)
  })

  it('a file that git tracks under two names is deleted only with the last', async () => {
    home('git -c core.ignorecase=false update-index --add --cacheinfo 100644,$(git rev-parse :Button.tsx),button.tsx')
    await back('rm Button.tsx')
    expect(files()).toEqual(sent)
    await back('rm Button.tsx button.tsx')
    expect(files()).toEqual(others)
  })

  it('a copy out of a stopped box refuses two names that its temporary folder would join', async () => {
    sh(root, 'mkdir stopped; echo lower > stopped/name')
    const engine = createServer((_request, response) => {
      response.writeHead(200, { 'api-version': '1.41', 'x-docker-container-path-stat': btoa(JSON.stringify({ mode: 2 ** 31 })) })
      response.end(execFileSync('tar', ['-cf', '-', '-C', join(root, 'stopped'), '.']))
    })
    await once(engine.listen(join(root, 'sock')), 'listening')
    vi.stubEnv('TMPDIR', disk)
    onTestFinished(() => {
      vi.unstubAllEnvs()
      engine.close().closeAllConnections()
    })
    const access = { kind: 'docker', host: `unix://${root}/sock`, container: 'box', folder: '/work' }
    const options = { access, folder: root, environment: { PATH: process.env.PATH }, signal: new AbortController().signal }
    await copyOutOfStopped(options, '.', join(root, 'first'))
    expect(filesIn(join(root, 'first'))).toEqual({ name: 'lower\n' })
    sh(root, 'echo upper > stopped/NAME')
    await expect(copyOutOfStopped(options, '.', join(root, 'second'))).rejects.toThrow('are one name')
    expect(existsSync(join(root, 'second'))).toBe(false)
  })
})

it.runIf(process.platform === 'linux')('returns a rename of only the case as any other to a disk that tells the names apart', async () => {
  start('echo button > Button.tsx')
  const { said } = await back('mv Button.tsx button.tsx')
  expect([status(), said.includes('git mv')]).toEqual([' D Button.tsx\n?? button.tsx\n', false])
})

describe('an unfinished git operation in the box', () => {
  const withGit = { sync: { git: true } }
  const isRebasing = () => existsSync(join(root, 'there/.git/rebase-merge'))
  beforeEach(async () => {
    start('echo b > b')
    home('git branch topic; echo main > a; git commit -qam main; git checkout -q topic; echo topic > a; git commit -qam topic')
    await run(':', withGit)
  })

  it.each([
    'git rebase main',
    'git rebase --apply main',
    'git merge main',
    'git cherry-pick main main~',
    'git revert --no-edit main',
    'git format-patch -1 --stdout main | git am',
    'git bisect start; git bisect bad',
  ])('is cleared by the next sync: %s', async (script) => {
    const clean = inBox('git status')
    inBox(`${script} || :`)
    expect(inBox('git status')).not.toBe(clean)
    const { said } = await run(':', withGit)
    expect([inBox('git status'), inBox('git for-each-ref refs/bisect')]).toEqual([clean, ''])
    expect(said).toContain('cleared the state')
    expect(said).not.toContain('replaced commits')
    expect((await run(':', withGit)).said).not.toContain('cleared the state')
  })

  it('stays while a command is running', async () => {
    const during = async () => {
      inBox('git rebase main || :')
      await run(':', withGit)
      expect(isRebasing()).toBe(true)
    }
    await run(':', { ...withGit, during })
    await run(':', withGit)
    expect(isRebasing()).toBe(false)
  })

  it.each([
    ['on the branch', 'git commit -qam mine; git rebase main', 'topic'],
    ['on a detached HEAD', 'git checkout -q --detach; git commit -qam mine; git rebase main', '$(cat .git/rebase-merge/orig-head)'],
    ['in an autostash', 'git rebase --autostash main', '$(cat .git/rebase-merge/autostash)'],
  ])('is archived with the work %s', async (_where, script, commit) => {
    inBox(`echo mine > b; ${script} || :`)
    expect((await run(':', withGit)).said).toContain('replaced commits')
    expect(isRebasing()).toBe(false)
    const extract = 'mkdir saved; cd saved; tar -xf ../there/.leasehold-tree/replaced-1.tar'
    expect(sh(root, `${extract}; git show ${commit}:b`)).toBe('mine\n')
  })

  it('is not searched for without --sync-git', async () => {
    await run(':')
    const calls = logCalls('find')
    await run(':')
    expect(calls()).not.toContain('-maxdepth')
  })
})
