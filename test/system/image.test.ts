/** The image, the Compose file and the Swarm stack on a real Docker Engine, which has no route out. */
import { execFile, execFileSync } from 'node:child_process'
import { cpSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { hex } from '../../src/lib/ids.ts'
import { leaseholdImage, root } from '../support/deploy/image.ts'
import { buildDeadlineMs, imageArchives, tool, toolSuite } from '../support/deploy/suite.ts'
import { makeRepository, scratchFolder } from '../support/git.ts'
import { startSwarm } from '../support/services/swarm.ts'
import { until } from '../support/until.ts'

const readJson = (file) => JSON.parse(readFileSync(join(root, file), 'utf8'))
const backends = { sim: { provider: 'simulated' } }

toolSuite('on a real Docker Engine', () => {
  let swarm
  const scratch = scratchFolder()
  beforeAll(async () => {
    const archives = await imageArchives()
    swarm = await startSwarm()
    for (const archive of archives) await docker('load', '--input', archive)
  }, buildDeadlineMs)
  afterAll(async () => {
    await swarm?.stop()
    scratch.remove()
  })

  const docker = async (...words) => (await swarm.docker(words)).trim()
  const inspect = (name, field) => docker('inspect', '--format', `{{${field}}}`, name)
  const healthy = (name) => until(async () => (await inspect(name, '.State.Health.Status')) === 'healthy', `${name} is healthy`, 60_000)
  const cli = async (name, ...words) => JSON.parse(await docker('exec', name, 'leasehold', ...words, '--json'))
  const once = (program, ...words) => docker('run', '--rm', '--entrypoint', program, leaseholdImage, ...words)

  describe('the image', () => {
    const serve = async (volume, image = leaseholdImage) => {
      const name = `coordinator-${hex(3)}`
      const options = [`--volume=${volume}:/var/lib/leasehold`, `--env=LEASEHOLD_BACKENDS=${JSON.stringify(backends)}`]
      await docker('run', '--detach', '--name', name, '--health-interval=1s', ...options, image)
      onTestFinished(() => docker('rm', '--force', name))
      await healthy(name)
      return name
    }

    it('has every SDK at the locked version, git, ssh, SOPS and Helm, and no build tools', async () => {
      const { packages } = readJson('package-lock.json')
      const sdks = Object.keys(readJson('package.json').peerDependencies).filter((name) => name !== 'vitest')
      const script = `process.chdir('/opt/leasehold')
        for (const name of process.argv.slice(1)) {
          require(require.resolve(name, { paths: ['.'] }))
          console.log(JSON.parse(fs.readFileSync('node_modules/' + name + '/package.json')).version)
        }`
      const versions = await once('node', '-e', script, ...sdks)
      expect(versions.split('\n')).toEqual(sdks.map((name) => packages[`node_modules/${name}`].version))
      const programs = await once('sh', '-ec', 'git --version; ssh -V 2>&1; helm version --short; sops --version --disable-version-check')
      expect(programs).toMatch(/^git version.*\nOpenSSH.*\nv\d.*\nsops 3/)
      expect((await once('ls', '/opt/leasehold/node_modules')).split('\n')).not.toContain('vitest')
    })

    it('serves as a non-root user without a process backend, reaps orphans and stops on SIGTERM', async () => {
      const name = await serve('fresh')
      expect(await docker('exec', name, 'stat', '--format=%u', '/proc/1')).toBe('10001')
      expect((await cli(name, 'backend', 'list')).map(({ provider }) => provider)).toEqual(['simulated'])
      const address = await inspect(name, '.NetworkSettings.IPAddress')
      const page = await once('node', '-e', `fetch('http://${address}:7400/').then((reply) => reply.text()).then(console.log)`)
      expect(page).toContain('<title>Leasehold')

      const orphan = await docker('exec', name, 'sh', '-c', 'sleep inf >/dev/null 2>&1 & echo $!')
      await docker('exec', name, 'sh', '-c', `kill ${orphan}`)
      await until(async () => !(await docker('exec', name, 'ls', '/proc')).split('\n').includes(orphan), 'the orphan is reaped')

      await docker('stop', '--time=60', name)
      expect(await inspect(name, '.State.ExitCode')).toBe('0')
    })

    it('is unhealthy when nothing serves', async () => {
      const options = ['--health-interval=1s', '--health-start-period=1ms', '--health-retries=1', '--entrypoint=sleep']
      const name = await docker('run', '--detach', ...options, leaseholdImage, 'inf')
      onTestFinished(() => docker('rm', '--force', name))
      await until(async () => (await inspect(name, '.State.Health.Status')) === 'unhealthy', 'the container is unhealthy')
    })

    it('deletes an older lease after an upgrade on the same volume, but not from a copy of the volume', async () => {
      const before = await serve('original')
      await cli(before, 'warmup', '--slug', 'older')
      await docker('stop', before)
      const copy = ['--volume=original:/from', '--volume=copy:/var/lib/leasehold', '--entrypoint=cp']
      await docker('run', '--rm', ...copy, leaseholdImage, '-a', '/from/.', '/var/lib/leasehold')
      // A machine id would differ between two builds.
      const next = `FROM ${leaseholdImage}\nUSER 0\nRUN [ ! -e /etc/machine-id ] || echo ${hex(16)} > /etc/machine-id\nUSER 10001:10001`
      await swarm.docker(['build', '--tag', 'next', '-'], next)
      const [upgraded, restored] = await Promise.all([serve('original', 'next'), serve('copy', 'next')])

      expect((await cli(upgraded, 'admin', 'installation')).stops).toEqual([])
      expect(await cli(upgraded, 'stop', 'older')).toMatchObject({ cleanup: { state: 'gone' } })
      expect(JSON.stringify((await cli(restored, 'admin', 'installation')).stops)).toContain('copied or restored')
      await expect(cli(restored, 'stop', 'older')).rejects.toMatchObject({ code: 7 })
    })
  })

  describe('the Compose file', () => {
    const folder = join(scratch.folder, 'compose')
    const variables = { IMAGE: leaseholdImage, DOMAIN: 'localhost', POSTGRES_PASSWORD: hex(32) }
    const compose = (words, env = variables) =>
      tool('docker-compose', ['--project-directory', folder, ...words], { DOCKER_HOST: `unix://${swarm.socket}`, ...env })
    beforeAll(() => cpSync(join(root, 'deploy/compose'), folder, { recursive: true }))

    it.each(Object.keys(variables))('has no default for %s', async (name) => {
      await expect(compose(['config'], { ...variables, [name]: '' })).rejects.toThrow(`set ${name} to`)
    })

    it('serves leases from PostgreSQL through TLS', { timeout: 180_000 }, async () => {
      writeFileSync(join(folder, 'leasehold.yml'), JSON.stringify({ backends }))
      onTestFinished(() => compose(['down', '--volumes', '--timeout=1']))
      await compose(['up', '--detach', '--wait'])
      const token = (await compose(['exec', '-T', 'leasehold', 'cat', '/var/lib/leasehold/admin.token'])).trim()
      const client = [
        '--network=host',
        '--user=0',
        '--volume=leasehold_certificates:/caddy',
        '--env=NODE_EXTRA_CA_CERTS=/caddy/caddy/pki/authorities/local/root.crt',
        '--env=LEASEHOLD_URL=https://localhost',
        `--env=LEASEHOLD_TOKEN=${token}`,
      ]
      const remote = async (...words) => JSON.parse(await docker('run', '--rm', ...client, leaseholdImage, ...words, '--json'))
      expect(await remote('status')).toMatchObject({ database: 'postgresql' })
      await remote('warmup', '--slug', 'remote')
      expect(await remote('stop', 'remote')).toMatchObject({ cleanup: { state: 'gone' } })
    })
  })

  describe('the Swarm stack', () => {
    it('runs a controller that deploys an application from git', { timeout: 180_000 }, async () => {
      const repository = makeRepository(join(scratch.folder, 'apps'))
      const source = { repoURL: '/apps', revision: 'main', releaseFile: 'releases.yaml' }
      repository.commit({
        'applications.yaml': JSON.stringify({ applications: [{ name: 'edge', source, syncPolicy: { automated: true } }] }),
        'releases.yaml': 'releases: [{ name: web, compose: [compose.yml] }]',
        'compose.yml': JSON.stringify({ services: { web: { image: await swarm.loadImage(), command: ['sleep', 'inf'] } } }),
      })
      execFileSync('chown', ['-R', '10001', repository.folder])
      const mount = join(scratch.folder, 'mount.yaml')
      writeFileSync(mount, JSON.stringify({ version: '3.8', services: { controller: { volumes: [`${repository.folder}:/apps:ro`] } } }))
      const env = {
        PATH: process.env.PATH,
        DOCKER_HOST: `unix://${swarm.socket}`,
        IMAGE: leaseholdImage,
        DOCKER_GID: String(statSync(swarm.socket).gid),
        NODE: swarm.node(1).hostname,
        APPSET_REPO: '/apps',
        APPSET_REVISION: 'main',
        CONTROLLER_ID: 'default',
      }
      const files = ['-c', join(root, 'deploy/swarm/stack.yaml'), '-c', mount]
      await promisify(execFile)('docker', ['stack', 'deploy', '--resolve-image=never', ...files, 'leasehold'], { env })

      const running = (service) => docker('ps', '--quiet', `--filter=label=com.docker.swarm.service.name=${service}`)
      await until(async () => (await running('web_web')) !== '', 'the application runs', 90_000)
      const controller = await running('leasehold_controller')
      await healthy(controller)
      expect(await docker('exec', controller, 'leasehold', 'swarm', 'status')).toContain('edge')
    })
  })
})
