/** Engines as people have them: replaced, remote, behind a proxy, or with default settings. */
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { openBox } from '../../../src/library/index.ts'
import { sh } from '../../library/suite.ts'
import { onDocker, openWorld, overSsh } from '../../library/world.ts'
import { executable } from '../../support/coordinator.ts'
import { dockerEngine, withDocker } from '../../support/services/docker-suite.ts'
import { startDocker } from '../../support/services/docker.ts'
import { startPodman } from '../../support/services/podman.ts'

const docker = ({ host }, ...words) => execFileSync('docker', ['--host', host, ...words], { encoding: 'utf8' }).trim()
const started = async (starting) => {
  const engine = await starting
  onTestFinished(() => engine.stop())
  return engine
}
const worldOf = async (prepare) => {
  const world = await openWorld('direct', prepare)
  onTestFinished(() => world.close())
  return world
}

withDocker('an Engine', () => {
  it('is another one when a second Podman takes its socket, and its boxes then do not count as deleted', async () => {
    const [first, second] = [await started(startPodman()), await started(startPodman())]
    const point = (root, { host }) => {
      rmSync(join(root, 'sock'), { force: true })
      symlinkSync(host.replace('unix://', ''), join(root, 'sock'))
    }
    const world = await worldOf((root) => {
      point(root, second)
      return { provider: 'docker', settings: { host: `unix://${root}/sock`, image: first.image, pull: 'never' } }
    })
    point(world.root, first)
    const { id } = await world.json('warmup')
    point(world.root, second)
    const refused = await world.cli(['run', '--', 'true'])
    const [, command] = /was reset or replaced.* run "leasehold (.*?)"/.exec(refused.err)
    expect(await world.start(sh(`${executable} ${command}`)).ended).toMatchObject({ status: 0 })
    expect(await world.cli(['run', '--', 'true'])).toMatchObject({ status: 0 })
    expect((await world.cli(['stop', id])).status).not.toBe(0)
    expect(docker(first, 'ps', '-q')).not.toBe('')
    point(world.root, first)
    expect((await world.cli(['stop', id])).out).toContain('Deletion verified')
  })

  it("takes more boxes than it has ranges, and leaves room for the user's networks", { timeout: 600_000 }, async () => {
    const engine = await started(startDocker('own', 'installed', 'default'))
    const world = await worldOf(() => ({ provider: 'docker', settings: { host: engine.host, image: engine.image, pull: 'never' } }))
    const boxes = []
    while (boxes.length < 35) boxes.push(...(await Promise.all(Array.from({ length: 7 }, () => openBox(world.options)))))
    for (let count = 0; count < 20; count += 1) docker(engine, 'network', 'create', `own-${count}`)
    for (const box of boxes) expect(await box.release()).toEqual({ deleted: true })
    expect(docker(engine, 'network', 'ls', '-q', '--filter', 'label=leasehold.ref')).toBe('')
  })

  it("forwards no name look-up of an internal box to the host's resolver", async () => {
    const engine = await started(startDocker('own'))
    const program = `const socket = dgram.createSocket('udp4').bind(53, '127.0.0.1', () => console.log('ready'))
      socket.on('message', (query) => console.log(query.toString('latin1')))`
    const resolver = spawn('nsenter', [`--net=${engine.network}`, process.execPath, '-e', program])
    onTestFinished(() => void resolver.kill())
    await once(resolver.stdout, 'data')
    const queries = []
    resolver.stdout.on('data', (data) => queries.push(data))
    const world = await worldOf(onDocker(() => engine))
    for (const network of ['internal', 'own']) {
      await world.json('backend', 'update', 'boxes', '--set', `network=${network}`)
      await world.cli(['run', '--', 'nslookup', '-type=a', '-timeout=1', `from-${network}.test`])
    }
    await expect.poll(() => queries.join()).toContain('from-own')
    expect(queries.join()).not.toContain('from-internal')
  })

  it("gives a box Docker's proxies, and their password only by a setting and outside the container's settings", async () => {
    const world = await worldOf(onDocker(dockerEngine))
    writeFileSync(join(world.root, 'config.json'), JSON.stringify({ proxies: { default: { httpsProxy: 'http://u:canary@proxy.test:1' } } }))
    const seen = async () => {
      const box = await openBox({ ...world.options, environment: { ...world.options.environment, DOCKER_CONFIG: world.root } })
      const { cloudID } = await world.json('status', box.id)
      const settings = docker(await dockerEngine(), 'inspect', cloudID)
      const { stdout } = await box.exec(sh('echo $https_proxy $(stat -fc "%b * %S" /dev/shm | { read -r size; echo $(($size >> 20)); })'))
      await box.release()
      expect(settings).not.toContain('canary')
      return stdout
    }
    expect(await seen()).toBe('http://proxy.test:1 64\n')
    await world.json('backend', 'update', 'boxes', '--set', 'proxies=with-password', '--set', 'shmMb=256')
    expect(await seen()).toBe('http://u:canary@proxy.test:1 256\n')
  })

  it('is reached over ssh:// with one login, which survives Ctrl-C', async () => {
    const world = await worldOf(overSsh(onDocker(dockerEngine), dockerEngine))
    const script = "trap 'sleep 1; echo tidy; exit 7' INT; echo ready; while :; do sleep 0.2; done"
    const run = world.start([executable, 'run', '--sync', '--', ...sh(script)])
    await run.printed('ready')
    process.kill(-run.child.pid, 'SIGINT')
    expect([await run.ended, world.sshd.connections]).toMatchObject([{ status: 7, out: 'ready\ntidy\n' }, 1])
  })
})
