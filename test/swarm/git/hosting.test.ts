import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { defaultLimits, openRepository } from '../../../src/swarm/git/repository.ts'
import { makeRepository, scratchFolder } from '../../support/git.ts'
import { renderFaults } from '../../support/releases.ts'

let scratch, url
beforeEach(() => {
  scratch = scratchFolder()
  url = join(scratch.folder, 'ops')
})
afterEach(() => scratch.remove())
const open = () =>
  openRepository({ url, cache: join(scratch.folder, 'cache'), credential: null, limits: defaultLimits, environment: process.env })

it.runIf(process.getuid() === 0)('reads a local repository of another user, and runs no command from its configuration', async () => {
  const commit = makeRepository(url).commit({ f: '1' })
  const mark = join(scratch.folder, 'ran')
  for (const key of ['uploadpack.packObjectsHook', 'core.fsmonitor']) execFileSync('git', ['-C', url, 'config', key, `touch ${mark};`])
  execFileSync('chown', ['-R', '65534', url])
  expect(await open().fetch('main')).toMatchObject({ ok: true, commit })
  expect(existsSync(mark)).toBe(false)
})

it('reads a SHA-256 repository, and fetches it only once', async () => {
  execFileSync('git', ['init', '--quiet', '--object-format=sha256', '--initial-branch=main', url])
  const commit = makeRepository(url).commit({ f: '1' })
  expect(commit).toHaveLength(64)
  const first = await open().fetch('main')
  expect((await first.tree.read('f')).bytes.toString()).toBe('1')
  expect(await open().fetch('main')).toMatchObject({ ok: true, commit, fetched: false })
})

it('refuses a Git LFS pointer as the content of a config', async () => {
  const compose = 'services: {web: {image: x}}\nconfigs: {c: {file: big}}\n'
  const pointer = `version https://git-lfs.github.com/spec/v1\noid sha256:${'0'.repeat(64)}\nsize 12345\n`
  expect(await renderFaults([compose], { files: { big: pointer } })).toEqual([expect.stringContaining('Git LFS')])
  expect(await renderFaults([compose], { files: { big: `# ${pointer}` } })).toEqual([])
})
