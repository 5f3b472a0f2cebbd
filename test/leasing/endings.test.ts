/** The table of `endings.ts` on every kind of box but a pod, which `test/system/kubernetes.test.ts` has. */
import { execFile } from 'node:child_process'
import { globSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { describe } from 'vitest'
import { signalMachine } from '../library/sshd-provider.ts'
import { onDocker, onSshd, overSsh } from '../library/world.ts'
import { dockerEngine, withDocker } from '../support/services/docker-suite.ts'
import { hasSshd } from '../support/services/sshd.ts'
import { tier } from '../support/tiers.ts'
import { endsTruthfully, removeShell } from './endings.ts'

const processBox = (root) => {
  const fileOf = (name) => globSync(join(root, 'boxes/*', name))[0]
  return {
    provider: 'process',
    breakStart: () => rmSync(fileOf('enter.sh')),
    kill: () => process.kill(Number(readFileSync(fileOf('init'), 'utf8').split(' ')[2]), 'SIGKILL'),
  }
}

const sshdBox = async (root) => {
  const world = await onSshd()(root)
  const [work, crashed] = [join(root, 'box-home/work'), join(root, 'crashed')]
  const repair = () => [work, crashed].forEach((path) => rmSync(path, { recursive: true, force: true }))
  return {
    ...world,
    repair,
    breakStart() {
      repair()
      writeFileSync(work, '')
    },
    kill() {
      writeFileSync(crashed, '')
      writeFileSync(join(root, 'authorized'), '')
      world.cut()
      signalMachine(root, 'SIGKILL')
    },
  }
}

const dockerBox = async (root) => {
  const world = await onDocker(dockerEngine)(root)
  const { host } = await dockerEngine()
  const docker = async (...words) => (await promisify(execFile)('docker', ['--host', host, ...words])).stdout.trim()
  const act = (verb) => async () => docker(verb, await docker('ps', '-q', '--filter', `ancestor=${world.settings.image}`))
  return { ...world, breakStart: removeShell, kill: act('kill'), restart: act('restart') }
}

describe('in a process box', () => {
  endsTruthfully(processBox, { 'TERM to its own group': 'handle', 'the TTL': 'run', 'no start': 'handle' })
})
describe.runIf(hasSshd)('on sshd', () => {
  endsTruthfully(sshdBox, { 'KILL to its own group': 'library', 'a stop from elsewhere': 'handle' })
})
withDocker('on Docker', () => {
  endsTruthfully(dockerBox, { 'status 2': 'run', 'a restarted box': 'run', 'a killed box': 'library' })
})
if (tier === 'release') withDocker('on Docker over ssh://', () => endsTruthfully(overSsh(dockerBox, dockerEngine)))
