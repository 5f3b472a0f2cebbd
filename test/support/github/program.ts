/** `leasehold runners` as a process of its own. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { cleanEnvironment, executable } from '../coordinator.ts'
import { dummyToken } from './fake.ts'

/** The variables for one set named `leasehold` on the fake GitHub. */
export const runnersEnvironment = (github, set = {}) => ({
  FAKE_GITHUB_TOKEN: dummyToken,
  LEASEHOLD_RUNNERS: JSON.stringify({ leasehold: { github: `${github.origin}/acme`, tokenEnv: 'FAKE_GITHUB_TOKEN', ...set } }),
})

export const startRunners = (folder, env, words = []) => {
  const child = spawn(executable, ['runners', ...words], { env: cleanEnvironment(env), cwd: folder, stdio: ['ignore', 'ignore', 'pipe'] })
  let log = ''
  child.stderr.on('data', (chunk) => (log += chunk))
  const exited = once(child, 'exit')
  return { log: () => log, end: async (signal = 'SIGKILL') => (child.kill(signal), (await exited)[0]) }
}
