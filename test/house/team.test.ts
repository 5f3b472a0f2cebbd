/** Runs the team guide as if it were pasted whole into a shell, on free ports. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { processesWith } from '../support/boxes.ts'
import { cleanEnvironment, executable, freePort } from '../support/coordinator.ts'

const guide = readFileSync(join(import.meta.dirname, '../../docs/guide/team.md'), 'utf8')
const blocks = (language) => [...guide.matchAll(new RegExp(`^\`\`\`${language}\\n(.*?)^\`\`\`$`, 'gms'))].map(([, block]) => block).join('')

it('the team guide prints what it quotes, and refuses the lease over the cap', async () => {
  const home = mkdtempSync(join(tmpdir(), 'team-'))
  const path = `${dirname(executable)}:${process.env.PATH}`
  const env = cleanEnvironment({ HOME: home, XDG_STATE_HOME: '', PATH: path, LEASEHOLD_PORT: String(await freePort()) })
  const shell = spawn('bash', ['-eu'], { cwd: home, env, detached: true })
  onTestFinished(() => {
    // After a failure, the coordinator is still running in the shell's process group.
    if (shell.exitCode !== 0 && processesWith('HOME', home).length > 0) process.kill(-(shell.pid as number), 'SIGKILL')
    rmSync(home, { recursive: true, force: true })
  })
  let output = ''
  for (const stream of [shell.stdout, shell.stderr]) stream.on('data', (chunk) => (output += chunk))
  const closed = once(shell, 'close')
  shell.stdin.end(blocks('sh').replaceAll('7401', String(await freePort())))

  expect((await once(shell, 'exit'))[0], output).toBe(0)
  await closed
  expect(output.match(/^hello from \w+$/gm)).toEqual(['hello from ana', 'hello from cleo'])
  expect(output).toMatch(/^\{"type":/m)
  expect(output).not.toMatch(/^warning +limits/m)
  for (const line of blocks('text').trim().split('\n'))
    expect(output).toMatch(new RegExp(`^${line.split('…').map(RegExp.escape).join('.*')}$`, 'm'))
})
