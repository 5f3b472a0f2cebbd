/** Each case runs with an empty `/run`, no network and a home of its own, so that it reaches only the sockets that it makes. */
import { execFileSync, spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { beforeAll, describe, expect, it } from 'vitest'
import { sha256 } from '../../../src/lib/sha256.ts'

const apart = ['--mount', '--net', 'sh', '-ec', 'mount -t tmpfs tmpfs /run; exec "$@"', 'sh']
const [standard, rootless, colima] = ['/run/docker.sock', '/run/user/65534/docker.sock', '/run/home/.colima/default/docker.sock']
const context = {
  '/run/home/.docker/config.json': '{"currentContext":"work"}',
  [`/run/home/.docker/contexts/meta/${sha256('work')}/meta.json`]: '{"Endpoints":{"docker":{"Host":"ssh://work.test"}}}',
}
const orbstack = '/run/home/.orbstack/run/docker.sock'
const dead = { [standard]: '' }
const tls = { DOCKER_HOST: 'tcp://far.test:2376', DOCKER_TLS_VERIFY: '1', DOCKER_CERT_PATH: '/certs' }

const cases = [
  ['prefers the default socket, and says that docker does not', { sockets: [standard], files: context }, /"work".*\n.*var.run.docker.sock/],
  ['says nothing if docker uses the same socket', { sockets: [standard], env: { DOCKER_HOST: `unix://${standard}` } }, /^\S*docker.sock/],
  ['prefers LEASEHOLD_DOCKER_HOST', { sockets: [standard], env: { LEASEHOLD_DOCKER_HOST: 'unix:///run/own' } }, /^unix:...run.own/],
  ['follows DOCKER_HOST with its certificates', { files: context, env: tls }, /^tcp:..far.test:2376 .certs.ca.pem/],
  [
    'refuses plain TCP, and tries nothing else',
    { sockets: [colima], env: { DOCKER_HOST: tls.DOCKER_HOST } },
    /^DOCKER_HOST: .*without TLS/,
  ],
  ['follows the context', { sockets: [colima], files: context }, /^ssh:..work.test/],
  ['fails for a missing context', { sockets: [colima], env: { DOCKER_CONTEXT: 'gone' } }, /"gone" does not exist/],
  ['skips a forbidden socket and a stale one', { forbidden: [standard], files: { [rootless]: '' }, sockets: [colima] }, /^unix:.*colima/],
  ['skips a dead default socket, and says so', { files: dead, sockets: [orbstack] }, /^nothing listens on .*OrbStack.\nunix:.*orbstack/],
  [
    'follows a local DOCKER_HOST then',
    { files: dead, sockets: [colima, '/run/own'], env: { DOCKER_HOST: 'unix:///run/own' } },
    /\nunix:...run.own/,
  ],
  ['follows no remote context then', { files: { ...dead, ...context }, sockets: [colima] }, /\nunix:.*colima/],
  ['names the remote context that it left', { files: { ...dead, ...context } }, /^found no usable.*not running.*"work" .remote/],
  ['names the missing group', { forbidden: [standard] }, /group "docker".*docker.sock .permission denied/],
  ['lists what it tried', {}, /Start Docker.*DOCKER_HOST.*colima.*podman/],
  ['chooses no remote Engine for a command that deletes', { files: context, onlyLocal: true }, /is a remote Engine/],
  ['chooses a local one for it', { sockets: [rootless], onlyLocal: true }, /^unix:...run.user/],
]

describe.runIf(process.getuid() === 0 && spawnSync('unshare', [...apart, 'true']).status === 0)('a new Docker backend', () => {
  let results
  beforeAll(() => {
    const input = JSON.stringify(cases.map(([, machine]) => machine))
    results = JSON.parse(execFileSync('unshare', [...apart, process.execPath, join(import.meta.dirname, 'discover.ts')], { input }))
  })
  it.each(cases.map(([name, , expected], at) => [name, expected, at]))('%s', (_, expected, at) => {
    expect(results[at]).toMatch(expected)
  })
})
