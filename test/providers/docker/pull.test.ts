/** Pulls from a real registry that requires a password, on loopback. */
import { execFile, spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { create } from 'tar'
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest'
import { createDockerProvider } from '../../../src/providers/docker/index.ts'
import { boxAt } from '../../cli/boxes/box.ts'
import { executable, freePort, killCoordinators, startCoordinator } from '../../support/coordinator.ts'
import { startDockerProxy } from '../../support/docker-proxy.ts'
import { openOperator } from '../../support/operator.ts'
import { dockerAt } from '../../support/services/docker-command.ts'
import { dockerEngine, withDocker } from '../../support/services/docker-suite.ts'
import { registryPassword, startLocalRegistry } from '../../support/services/registry.ts'
import { until } from '../../support/until.ts'

withDocker('a Docker box without preparation', () => {
  let engine, operator, box
  beforeEach(async () => {
    engine = await dockerEngine()
    operator = openOperator()
    box = boxAt(operator.data, null, { LEASEHOLD_DATA: operator.data, LEASEHOLD_DOCKER_HOST: engine.host, DOCKER_CONFIG: operator.data })
  })
  afterEach(async () => {
    await killCoordinators()
    await operator.dispose()
  })
  const docker = (...words) => promisify(execFile)('docker', ['--host', engine.host, ...words])
  const brokered = async () => {
    await startCoordinator({ data: operator.data, port: await freePort(), env: { DOCKER_CONFIG: operator.data } })
    await box.cli(['backend', 'add', 'd', '--provider', 'docker', '--host', engine.host, '--image', engine.image])
  }

  it('pulls --image with the stored credentials, and says what to do without them', async () => {
    const registry = await startLocalRegistry(await freePort(), engine.network)
    onTestFinished(registry.stop)
    const image = `${registry.host}/private`
    await docker('tag', engine.image, image)
    await docker('--config', registry.dockerConfig, 'push', image)
    await docker('rmi', image)
    box.write({ file: 'synced\n' })
    const run = (env) => box.cli(['run', '--provider', 'docker', '--image', image, '--sync', '--', 'cat', 'file'], { env })

    expect(await run({})).toMatchObject({ status: 125, err: expect.stringMatching(/cannot pull image.*docker login.*no resources remain/) })
    const ran = await run({ DOCKER_CONFIG: registry.dockerConfig })
    expect(ran).toMatchObject({ status: 0, out: 'synced\n', err: expect.not.stringContaining(registryPassword) })
    await docker('rmi', image)

    // Only a layer that the Engine lacks is downloaded.
    box.write({ file: randomBytes(3e6) })
    await create({ file: join(box.root, 'layer.tar'), cwd: box.folder }, ['file'])
    await docker('import', join(box.root, 'layer.tar'), image)
    await docker('--config', registry.dockerConfig, 'push', image)
    await docker('rmi', image)
    vi.stubEnv('DOCKER_CONFIG', registry.dockerConfig)
    const shown = []
    const context = { signal: new AbortController().signal, progress: (text) => shown.push(text) }
    expect(await createDockerProvider().prepare({ image }, { host: engine.host }, context)).toEqual({ kind: 'ready' })
    expect(shown.at(-1)).toBe(`pulling image ${image}: 3 of 3 MB`)
    await docker('rmi', image)
  })

  it('pulls for the default platform, and asks a credential store only about an image that the user named', async () => {
    const proxy = await startDockerProxy(engine.host)
    onTestFinished(() => proxy.close())
    proxy.lies.push({ when: /images\/create/, status: 500, body: { message: 'denied' } })
    const image = 'registry.test/private'
    box.write({ 'config.json': '{"credsStore":"absent"}', '.leasehold.yml': `image: ${image}` })
    const env = { LEASEHOLD_DOCKER_HOST: proxy.host, DOCKER_CONFIG: box.folder, DOCKER_DEFAULT_PLATFORM: 'linux/s390x' }
    const errors = async (...flags) => (await box.cli(['run', '--trust', '--provider', 'docker', ...flags, '--', 'true'], { env })).err
    expect(await errors()).toContain('"credHelpers": {"registry.test": "absent"}')
    expect(await errors('--image', image)).toContain('docker-credential-absent failed')
    expect(proxy.seen.join()).toContain('platform=linux%2Fs390x')
  })

  it.each(['direct', 'brokered'])('reports a slow pull, which Ctrl-C ends, %s', async (mode) => {
    const listen = `net.createServer((socket) => socket.on('error', () => {})).listen(0, '127.0.0.1', function () {
      console.log(this.address().port)
    })`
    const silent = spawn('nsenter', [`--net=${engine.network}`, process.execPath, '-e', listen], { stdio: ['ignore', 'pipe', 'inherit'] })
    onTestFinished(() => void silent.kill())
    const [port] = await once(silent.stdout, 'data')
    if (mode === 'brokered') await brokered()
    const image = `127.0.0.1:${Number(port)}/slow:1`
    const { child, ended, said } = box.start([executable, 'run', '--provider', 'docker', '--image', image, '--', 'true'])
    await until(() => said.err.includes(`pulling image ${image}`), 'it reports the pull')
    child.kill('SIGINT')
    expect((await ended).status).toBe(130)
    const instances = async () => JSON.parse((await box.cli(['list', '--json'])).out).map(({ instanceID }) => instanceID)
    const state = async () => JSON.parse((await box.cli(['admin', 'instances', (await instances())[0], '--json'])).out).state
    await until(async () => (await state()) === 'terminated', 'the create has ended')
  })

  it('gives the remedy when the Engine has no network addresses left', async () => {
    const proxy = await startDockerProxy(engine.host)
    onTestFinished(() => proxy.close())
    const message = 'could not find an available, non-overlapping IPv4 address pool among the defaults to assign to the network'
    proxy.lies.push({ when: /networks\/create/, status: 404, body: { message } })
    const ran = await box.cli(['run', '--provider', 'docker', '--image', engine.image, '--', 'true'], {
      env: { LEASEHOLD_DOCKER_HOST: proxy.host },
    })
    expect(ran).toMatchObject({ status: 125, err: expect.stringMatching(/default-address-pools.*no resources remain/) })
  })

  it('says when a command ran out of memory', async () => {
    await box.cli(['backend', 'add', 'd', '--provider', 'docker', '--image', engine.image, '--set', 'memoryMb=16'])
    const run = (script) => box.cli(['run', '--provider', 'docker', '--', 'sh', '-c', script])
    expect(await run('x=$(yes)')).toMatchObject({ status: 137, err: expect.stringContaining('out of memory') })
    expect(await run('(x=$(yes)); exit 1')).toMatchObject({ status: 1, err: expect.stringMatching(/limit of 16Mi.*memoryMb/) })
    expect(await run('kill -9 $$')).toMatchObject({ status: 137, err: expect.not.stringMatching(/memory|warning/) })
  })

  it.each(['direct', 'brokered'])('fails status --wait and is marked in the list once its container is killed, %s', async (mode) => {
    if (mode === 'brokered') await brokered()
    const { cloudID } = JSON.parse(
      (await box.cli(['warmup', '--provider', 'docker', '--image', engine.image, '--slug', 'k', '--json'])).out,
    )
    expect((await box.cli(['status', 'k', '--wait'])).status).toBe(0)
    const { ended, printed } = box.start([executable, 'run', '--id', 'k', '--', 'sh', '-c', 'echo ready; sleep 600'])
    await printed('ready')
    await dockerAt(engine.host)('kill', cloudID)
    expect(await ended).toMatchObject({ status: 137, err: expect.stringContaining('its container was killed') })
    expect(await box.cli(['status', 'k', '--wait'])).toMatchObject({ status: 1, err: expect.stringContaining('its container was killed') })
    expect((await box.cli(['list'])).out).toContain('active, no access')
    expect((await box.cli(['stop', 'k'])).status).toBe(0)
  })
})
