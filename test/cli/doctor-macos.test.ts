import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { scratchFolder } from '../support/git.ts'

it.each([
  [[], 0, 'pass --provider to run and doctor: docker, aws'],
  [['--provider', 'process'], 1, 'this platform is darwin'],
])('on macOS, doctor %j exits with %d and says what to use', (words, status, text) => {
  const { folder, remove } = scratchFolder()
  onTestFinished(remove)
  const pretend = encodeURIComponent('Object.defineProperty(process, "platform", { value: "darwin" })')
  const env = { PATH: process.env.PATH, HOME: folder, NODE_OPTIONS: `--import=data:text/javascript,${pretend}` }
  const result = spawnSync(join(import.meta.dirname, '../../bin/leasehold'), ['doctor', ...words], { env, cwd: folder, encoding: 'utf8' })
  expect(result).toMatchObject({ status, stdout: expect.stringContaining(text) })
})
