import { execFileSync } from 'node:child_process'
import { existsSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { gitIn } from '../../src/box/transfer/git.ts'

it("--sync does not run the repository's core.fsmonitor program, which plain git does", async () => {
  const folder = mkdtempSync(join(tmpdir(), 'fsmonitor-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const env = { PATH: process.env.PATH, HOME: folder }
  const git = (...words) => execFileSync('git', words, { cwd: folder, env, stdio: 'ignore' })
  git('init')
  git('config', 'core.fsmonitor', 'touch ran; false')
  await gitIn(folder, env)(['status'])
  expect(existsSync(join(folder, 'ran'))).toBe(false)
  git('status')
  expect(existsSync(join(folder, 'ran'))).toBe(true)
})
