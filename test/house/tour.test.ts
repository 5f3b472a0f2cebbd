/** Runs the README's tour as if it were pasted whole into a shell. The tour picks its own temporary folder and a free port. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { processesWith } from '../support/boxes.ts'
import { cleanEnvironment } from '../support/coordinator.ts'
import { patience, until } from '../support/until.ts'

const root = join(import.meta.dirname, '..', '..')

const tourCommands = (): string => {
  const sections = readFileSync(join(root, 'README.md'), 'utf8').split(/^## /m)
  const tour = sections.find((section) => section.startsWith('Tour\n')) ?? ''
  return [...tour.matchAll(/^```sh\n(.*?)^```$/gms)].map(([, block]) => block).join('')
}

it('the README tour succeeds and leaves no process or file behind', { timeout: 180_000 * patience }, async () => {
  const home = mkdtempSync(join(tmpdir(), 'tour-'))
  const temporary = join(home, 'tmp')
  mkdirSync(temporary)
  // A separate HOME keeps the user's leasehold.yml out of the test.
  const env = cleanEnvironment({ HOME: home, TMPDIR: temporary })
  // The commands arrive on stdin, like a paste: a command that read its input would swallow the rest of the tour.
  const shell = spawn('bash', ['-eu'], { cwd: root, env, detached: true })
  onTestFinished(() => {
    // After a failure, the coordinator is still running in the shell's process group.
    if (processesWith('HOME', home).length > 0) process.kill(-(shell.pid as number), 'SIGKILL')
    rmSync(home, { recursive: true, force: true })
  })
  let output = ''
  for (const stream of [shell.stdout, shell.stderr]) stream.on('data', (chunk: Buffer) => (output += chunk.toString()))
  const closed = once(shell, 'close')
  shell.stdin.end(tourCommands())

  const [status] = (await once(shell, 'exit')) as [number | null]
  if (status !== 0) throw new Error(`the tour exited with status ${status}:\n${output}`)
  await closed
  expect(output).toMatch(/^hello from a box$/m)
  expect(output).toMatch(/^still here$/m)
  expect(output).toContain('orphan.not-the-bound-one')
  expect(readdirSync(temporary)).toEqual([])
  // The tour's background `sleep` inherits HOME from `leasehold run`.
  await until(() => processesWith('HOME', home).length === 0, 'every process of the tour has exited')
})
