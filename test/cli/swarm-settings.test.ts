import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { addressText } from '../../src/lib/docker/address.ts'
import { resolveConfig } from '../../src/model/settings/config.ts'
import { readPruneSettings } from '../../src/cli/swarm/config.ts'
import { mentions } from '../support/mentions.ts'
import { sandbox, type Result, type Sandbox } from './run-cli.ts'

let box: Sandbox
beforeEach(() => {
  box = sandbox('none')
})
afterEach(() => box.remove())

/** The Swarms that a start with an app set would use. */
const swarmsOf = (environment: Record<string, string>) => {
  const resolved = resolveConfig({
    flags: {},
    environment: { LEASEHOLD_APPSET_FILE: '/a', ...environment },
    file: null,
    home: '/home/ann',
    absolute: (path) => path,
  })
  if (!resolved.ok) throw new Error(resolved.problem)
  const { prune } = readPruneSettings(resolved.settings, environment)
  return prune?.swarms ?? []
}

const swarmsTaken = (environment: Record<string, string>): string[] =>
  swarmsOf(environment).map(({ name, address }) => `${name} ${addressText(address)}`)

/** What `config` shows of one setting, or undefined. */
const shown = ({ out }: Result, name: string): string | undefined =>
  out
    .split('\n')
    .find((line) => line.startsWith(`${name} `))
    ?.replace(/ {2,}/g, ' | ')

describe('the settings of applications', () => {
  it.each([
    ['0', 0],
    ['-1d', 2],
  ])('check the volume grace period %s', async (grace, status) => {
    expect(
      (await box.run(['admin', 'config', '--appset-file', '/a', '--swarms', 'unix:///none', `--prune-volume-grace=${grace}`])).status,
    ).toBe(status)
  })

  it.each([
    [{ DOCKER_HOST: 'unix:///other.sock' }, mentions('DOCKER_HOST', 'LEASEHOLD_DOCKER_HOST')],
    [{ DOCKER_HOST: 'unix:///var/run/docker.sock' }, undefined],
    [{ DOCKER_HOST: 'unix:///other.sock', LEASEHOLD_DOCKER_HOST: 'unix:///named.sock' }, undefined],
    [{ DOCKER_HOST: 'unix:///other.sock', LEASEHOLD_SWARMS: 'unix:///named.sock' }, undefined],
  ])('refuse the default Swarm only if DOCKER_HOST alone names another: %j', (environment, refusal) => {
    expect(swarmsOf(environment)[0].refusal).toEqual(refusal)
  })

  it('accept the Swarms to abandon as a comma-separated list', async () => {
    expect(shown(await box.run(['admin', 'config', '--abandon', 'west,east']), 'abandon')).toContain('west,east | flag --abandon')
    expect((await box.run(['admin', 'config', '--abandon', 'west,'])).status).toBe(2)
  })

  it.each([
    ['volumeJobImage: node:24-alpine\nnodeEngines:\n  w2: ssh://ops@w2\n', 0, 'ssh://ops@w2'],
    ['volumeJobImage: two words\n', 2, 'must name an image'],
    ['nodeEngines:\n  w2: tcp://w2:2375\n', 2, 'invalid address for the node "w2"'],
  ])('say how nodes are reached: %j', async (text, status, said) => {
    writeFileSync(join(box.root, 'repository', 'leasehold.yml'), text)
    const result = await box.run(['admin', 'config'])
    expect([result.status, result.out + result.err]).toEqual([status, expect.stringContaining(said)])
  })

  it('are shown by config with where they come from, also those of a mapping in leasehold.yml', async () => {
    writeFileSync(
      join(box.root, 'repository', 'leasehold.yml'),
      'appsetFile: apps/applications.yaml\ncontrollerId: prod\nswarms:\n  "": unix:///run/docker.sock\n  west: ssh://ops@west\n',
    )
    const result = await box.run(['admin', 'config'])
    expect(result.status).toBe(0)
    expect(shown(result, 'appsetFile')).toContain(join(box.root, 'repository', 'apps/applications.yaml'))
    expect(shown(result, 'controllerId')).toMatch(/\| prod \| file .*leasehold\.yml:2/)
    expect(shown(result, 'swarms.west')).toContain('ssh://ops@west')
    expect(result.err).toBe('')
  })

  it('that conflict or are incomplete stop the start with exit 2, and are reported by config', async () => {
    const cases: [Record<string, string>, RegExp][] = [
      [{ APPSET_FILE: '/a', APPSET_DIR: '/b' }, /appsetFile \(environment LEASEHOLD_APPSET_FILE\) and appsetDir .* set only one/],
      [{ APPSET_REPO: 'https://h/x' }, /requires a revision: set appsetRevision/],
      [{ APPSET_REPO: 'https://me:secret@h/x', APPSET_REVISION: 'main' }, /contains a credential.*credentials file/],
      [{ APPSET_REPO: '/srv/x', APPSET_REVISION: '-x' }, /"-x" is not a valid revision/],
      [{ APPSET_REPO: '/srv/x', APPSET_REVISION: 'main', APPSET_PATH: '../x' }, /not a path inside.*without "\.\."/],
      [{ APPSET_REVISION: 'main' }, /requires an app set: set appsetFile, appsetDir or appsetRepo/],
      [{ APPSET_FILE: '/a', APPSET_REVISION: 'main' }, /requires appsetRepo/],
      [{ APPSET_FILE: '/a', APPSET_PATH: 'x' }, /requires appsetDir or appsetRepo/],
      [{ SWARMS: 'tcp://h:2375' }, /without TLS/],
      [{ CONTROLLER_ID: 'a/b' }, /contains "\/" or ":"/],
    ]
    for (const [given, message] of cases) {
      const set = Object.fromEntries(Object.entries(given).map(([name, value]) => [`LEASEHOLD_${name}`, value]))
      const environment = { ...box.environment, ...set }
      for (const command of [['serve'], ['swarm', 'controller']]) {
        const { status, out, err } = await box.run(command, { environment })
        expect({ given, status, out }).toEqual({ given, status: 2, out: '' })
        expect(err).toMatch(message)
        expect(err).not.toContain('secret@')
      }
      const { err } = await box.run(['admin', 'config'], { environment })
      expect(err).toMatch(message)
    }
  })

  it('use LEASEHOLD_DOCKER_HOST if no Swarm is set, and otherwise the local Engine', () => {
    const host = { LEASEHOLD_DOCKER_HOST: 'ssh://ops@manager' }
    expect(swarmsTaken({})).toEqual([' unix:///var/run/docker.sock'])
    expect(swarmsTaken({ LEASEHOLD_DOCKER_HOST: '' })).toEqual([' unix:///var/run/docker.sock'])
    expect(swarmsTaken(host)).toEqual([' ssh://ops@manager'])
    // With only named Swarms there is no default Swarm.
    expect(swarmsTaken({ ...host, LEASEHOLD_SWARMS: 'west=ssh://ops@west' })).toEqual(['west ssh://ops@west'])
  })

  it('report a LEASEHOLD_DOCKER_HOST that applications cannot use, if there are any, without its password', async () => {
    const start = (...more: string[]) =>
      box.run(['admin', 'config', ...more], { environment: { ...box.environment, LEASEHOLD_DOCKER_HOST: 'ssh://ops:hunter2@manager' } })
    const { err } = await start('--appset-file', '/a')
    expect(err).toMatch(/serve would fail to start: LEASEHOLD_DOCKER_HOST .*ssh:\/\/ address must not contain a password/)
    expect(err).not.toContain('hunter2')
    expect((await start('--appset-file', '/a', '--swarms', 'unix:///s')).err).toBe('')
    // A backend may have the TLS files for it.
    expect((await start()).err).toBe('')
  })

  it('that have no effect without an app set are reported', async () => {
    const { status, err } = await box.run(['admin', 'config', '--controller-id', 'prod'])
    expect(status).toBe(0)
    expect(err).toEqual(mentions('warning', 'controllerId', '--controller-id', 'appsetFile'))
  })

  it('are required by prune controller', async () => {
    const { status, err } = await box.run(['swarm', 'controller'])
    expect({ status, err }).toEqual({
      status: 2,
      err: expect.stringMatching(/no app set.*--appset-file/) as string,
    })
  })

  it('name readable files, or the start reports the file and its error without its content', async () => {
    const data = join(box.root, 'repository')
    mkdirSync(join(data, 'git'), { recursive: true })
    writeFileSync(join(data, 'creds'), 'https://me:hunter2@git.example.org\nhttp://me:hunter3@git.example.org\n')
    writeFileSync(join(data, 'applications.yaml'), 'applications: []\n')
    const start = (...words: string[]) => box.run(['serve', '--port', '0', '--log-level', 'silent', ...words])
    const gone = await start('--appset-file', 'gone.yaml')
    expect(gone.status).toBe(2)
    expect(gone.err).toMatch(/cannot read the app set: .*gone\.yaml.*not found/)
    const broken = await start('--appset-file', 'applications.yaml', '--git-credentials', 'creds')
    expect(broken.status).toBe(2)
    expect(broken.err).toMatch(/credentials file, line 2: .*https:\/\/user:password@host/)
    expect(broken.err).not.toMatch(/hunter/)
    const missing = await start('--appset-file', 'applications.yaml', '--git-credentials', 'nowhere')
    expect(missing.status).toBe(2)
    expect(missing.err).toMatch(/credentials .*nowhere: ENOENT/)
  })
})
