/** Runs the tour as if it were pasted whole into a shell. The tour picks its own temporary folder and a free port. */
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

const blocks = (language: string): string => {
  const tour = readFileSync(join(root, 'docs/guide/tour.md'), 'utf8')
  return [...tour.matchAll(new RegExp(`^\`\`\`${language}\\n(.*?)^\`\`\`$`, 'gms'))].map(([, block]) => block).join('')
}

it('the tour prints what it quotes, and leaves no process or file behind', { timeout: 180_000 * patience }, async () => {
  const home = mkdtempSync(join(tmpdir(), 'tour-'))
  const temporary = join(home, 'tmp')
  mkdirSync(temporary)
  // A separate HOME keeps the user's leasehold.yml out of the test. The first sweep must stay in report mode despite dstack's variable.
  const env = cleanEnvironment({ HOME: home, TMPDIR: temporary, DSTACK_SERVER_ORPHAN_CLEANUP_MODE: 'delete' })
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
  shell.stdin.end(blocks('sh'))

  const [status] = (await once(shell, 'exit')) as [number | null]
  if (status !== 0) throw new Error(`the tour exited with status ${status}:\n${output}`)
  await closed
  expect(output).toMatch(/^hello from a box$/m)
  const quoted = blocks('text').trim().split('\n')
  expect(quoted).toContain('still here')
  for (const line of quoted) expect(output).toMatch(new RegExp(`^${line.split('…').map(RegExp.escape).join('.*')}$`, 'm'))
  expect(readdirSync(temporary)).toEqual([])
  // The tour's background `sleep` inherits HOME from `leasehold run`.
  await until(() => processesWith('HOME', home).length === 0, 'every process of the tour has exited')
})
