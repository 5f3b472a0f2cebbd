/** The POSIX shells of this machine, and a way to run a script in one. */
import { spawnSync } from 'node:child_process'

const candidates = ['sh', 'bash --posix', 'busybox sh']

export const runIn = (shell: string, script: string, args: readonly string[] = []) => {
  const [program = '', ...options] = shell.split(' ')
  const env = { PATH: process.env['PATH'], LANG: 'C.UTF-8' }
  const { status, stdout, stderr } = spawnSync(program, [...options, '-c', script, 'guard', ...args], {
    encoding: 'utf8',
    env,
    stdio: ['ignore', 'pipe', 'pipe'],
    timeout: 30_000,
  })
  return { status, stdout, stderr }
}

export const shells = candidates.filter((shell) => runIn(shell, ':').status === 0)
