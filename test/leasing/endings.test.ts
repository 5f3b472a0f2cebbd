/** The table of `endings.ts` on every kind of box but a pod, which `test/system/kubernetes.test.ts` has. */
import { execFile } from 'node:child_process'
import { globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { describe } from 'vitest'
import { startSshBox } from '../cli/boxes/sshd.ts'
import { signalMachine } from '../library/sshd-provider.ts'
import { onDocker, onSshd } from '../library/world.ts'
import { dockerEngine, withDocker } from '../support/services/docker-suite.ts'
import { hasSshd, makeSshKey } from '../support/services/sshd.ts'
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

/** The real ssh and sshd. A script in PATH gives ssh a configuration of its own. */
const dockerOverSsh = async (root) => {
  const world = await dockerBox(root)
  const { access, cut, stall, close } = await startSshBox(root, makeSshKey(join(root, 'key')))
  writeFileSync(join(root, 'known'), `[127.0.0.1]:${access.port} ${access.hostKey}\n`)
  mkdirSync(join(root, 'bin'))
  const script = `#!/bin/sh\nexec /usr/bin/ssh -F /dev/null -i ${root}/key -oUserKnownHostsFile=${root}/known "$@"\n`
  writeFileSync(join(root, 'bin/ssh'), script, { mode: 0o755 })
  const path = process.env.PATH
  process.env.PATH = `${root}/bin:${path}`
  const host = `ssh://${access.user}@127.0.0.1:${access.port}${(await dockerEngine()).host.replace('unix://', '')}`
  const closeAll = async () => {
    process.env.PATH = path
    await close()
    world.close()
  }
  return { ...world, settings: { ...world.settings, host }, env: { PATH: process.env.PATH }, cut, stall, close: closeAll }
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
if (tier === 'release') withDocker('on Docker over ssh://', () => endsTruthfully(dockerOverSsh))
