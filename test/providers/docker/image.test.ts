/** Which files and which platform of its image a box gets. */
import { execFileSync } from 'node:child_process'
import { hash } from 'node:crypto'
import { expect, it, onTestFinished } from 'vitest'
import { openBox } from '../../../src/library/index.ts'
import { openWorld } from '../../library/world.ts'
import { freePort } from '../../support/coordinator.ts'
import { startDockerProxy } from '../../support/docker-proxy.ts'
import { dockerEngine, withDocker } from '../../support/services/docker-suite.ts'
import { startDocker } from '../../support/services/docker.ts'
import { startLocalRegistry } from '../../support/services/registry.ts'
import { tier } from '../../support/tiers.ts'

const busybox = 'mkdir -p image/bin; cp /bin/busybox image/bin; image/bin/busybox --install image/bin'

const worldOn = async (mode, { host }, settings) => {
  const world = await openWorld(mode, () => ({ provider: 'docker', settings: { host, ...settings } }))
  onTestFinished(() => world.close())
  const options = { cwd: world.folder, env: { ...process.env, DOCKER_HOST: host }, maxBuffer: Infinity }
  return { ...world, shell: (script) => execFileSync('sh', ['-ec', script], options) }
}

withDocker('the image of a box', () => {
  it.each(['direct', 'brokered'])('keeps its files in the workdir, writable by its user, %s', async (mode) => {
    const image = `leasehold-test-app:${mode}`
    const world = await worldOn(mode, await dockerEngine(), { image, pull: 'never' })
    world.shell(`${busybox}; mkdir -p image/app/deps; echo dep > image/app/deps/file
      tar -C image -c . | docker import -c 'USER 1234' -c 'WORKDIR /app' -c 'ENV LEASEHOLD_WORKDIR=/stale' - ${image}`)
    const script = 'echo "$PWD,$LEASEHOLD_WORKDIR,$LEASEHOLD_IMAGE_WORKDIR"; echo more >> deps/file && cat deps/file'
    const run = (...flags) => world.cli(['run', ...flags, '--', 'sh', '-c', script])
    expect((await run()).out).toBe('/work,,/app\n')
    world.write({ '.leasehold.yml': 'workdir: /app/' })
    expect(await run('--reuse', 'app')).toMatchObject({ status: 0, out: '/app,/app,/app\ndep\nmore\n' })
    expect((await run('--reuse', 'app', '--workdir', '/srv')).err).toContain('its workdir is /app, not /srv')
    await world.cli(['stop', '--reuse', 'app'])
    await expect(openBox({ ...world.options, machine: { workdir: '/usr' } })).rejects.toThrow('system folder')
  })

  it('does not run on another platform than the one asked for', async () => {
    const engine = await dockerEngine()
    const world = await worldOn('direct', engine, { image: engine.image, pull: 'never', platform: 'linux/s390x' })
    const ran = await world.cli(['run', '--', 'true'])
    expect(ran).toMatchObject({ status: 125, err: expect.stringContaining('for linux/s390x is not on the Docker Engine') })
  })

  it.runIf(tier === 'release')("runs the platform asked for from containerd's store, and pulls it once", async () => {
    const engine = await startDocker('own', '26', 'small', { 'containerd-snapshotter': true })
    onTestFinished(() => engine.stop())
    const [registry, proxy] = [await startLocalRegistry(await freePort(), engine.network), await startDockerProxy(engine.host)]
    onTestFinished(registry.stop)
    onTestFinished(() => proxy.close())
    const image = `${registry.host}/both:1`
    const world = await worldOn('direct', engine, { host: proxy.host, image })
    const blob = (type, value) => {
      const mediaType = `application/vnd.oci.image.${type}`
      const content = Buffer.isBuffer(value) ? value : JSON.stringify({ schemaVersion: 2, mediaType, ...value })
      world.write({ [`blobs/sha256/${hash('sha256', content)}`]: content })
      return { mediaType, digest: `sha256:${hash('sha256', content)}`, size: content.length }
    }
    // Both have this machine's programs, so neither needs an emulator.
    const native = process.arch.replace('x64', 'amd64')
    world.shell(busybox)
    const manifests = [native, 's390x'].map((architecture) => {
      const platform = { os: 'linux', architecture }
      const layer = blob('layer.v1.tar', world.shell(`printf ${architecture} > image/platform; tar -C image -c .`))
      const config = blob('config.v1+json', { ...platform, config: {}, rootfs: { type: 'layers', diff_ids: [layer.digest] } })
      return { ...blob('manifest.v1+json', { config, layers: [layer] }), platform }
    })
    const index = { ...blob('index.v1+json', { manifests }), annotations: { 'io.containerd.image.name': image } }
    world.write({ 'oci-layout': '{"imageLayoutVersion":"1.0.0"}', 'index.json': JSON.stringify({ schemaVersion: 2, manifests: [index] }) })
    world.shell(
      `tar -c oci-layout index.json blobs | docker load; docker --config ${registry.dockerConfig} push ${image}; docker rmi ${image}`,
    )

    const run = (architecture) => {
      const env = { DOCKER_CONFIG: registry.dockerConfig, DOCKER_DEFAULT_PLATFORM: `linux/${architecture}` }
      return world.cli(['run', '-q', '--', 'cat', '/platform'], { env })
    }
    for (const out of [native, 's390x', 's390x', native]) expect(await run(out)).toEqual({ status: 0, out, err: expect.any(String) })
    expect(proxy.seen.filter((line) => line.includes('images/create'))).toHaveLength(2)
    expect(await run('riscv64')).toMatchObject({ status: 125, out: '' })
    expect(String(world.shell('docker ps -aq'))).toBe('')
  })
})
