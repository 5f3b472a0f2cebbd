/** Places to open boxes in, each with a data folder of its own. */
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, realpathSync, writeFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { boxAt } from '../cli/boxes/box.ts'
import { startSshBox } from '../cli/boxes/sshd.ts'
import { freePort, startCoordinator } from '../support/coordinator.ts'
import { seedData } from '../support/databases.ts'
import { cleaningEnds } from '../support/leftovers.ts'
import { removeFolder } from '../support/remove-folder.ts'
import { makeSshKey } from '../support/services/sshd.ts'

/** @param prepare returns the `provider`, and optionally its `settings`, `env`, `close`, and faults such as `cut` */
export const openWorld = async (mode, prepare) => {
  const root = realpathSync(mkdtempSync(join(tmpdir(), 'lh-library-')))
  const { provider, settings = {}, env = {}, close, ...faults } = await prepare(root)
  const environment = { PATH: process.env.PATH, HOME: root, XDG_STATE_HOME: root, LEASEHOLD_DATA: root, ...env }
  seedData(root, mode)
  const coordinator = mode === 'direct' ? null : await startCoordinator({ data: root, port: await freePort(), env })
  const user = boxAt(root, '', environment)
  // In this process, a command's idle connections outlive it, and over SSH each would take one of sshd's ten sessions.
  const { cli } = String(settings.host).startsWith('ssh:') ? user : user.inProcess
  const json = async (...words) => {
    const { status, out, err } = await cli([...words, '--json'])
    if (status !== 0) throw new Error(`${words.join(' ')}: ${err}`)
    return JSON.parse(out)
  }
  const set = Object.entries(settings).flatMap(([key, value]) => ['--set', `${key}=${String(value)}`])
  if (provider !== 'process') await json('backend', 'add', 'boxes', '--provider', provider, '--default', ...set)
  return {
    ...user,
    ...faults,
    json,
    options: { provider, environment },
    async close() {
      await (coordinator ? coordinator.stop() : cleaningEnds(root))
      await close?.()
      removeFolder(root)
    },
  }
}

export const onProcess = () => ({ provider: 'process' })

export const onSshd = (shape?) => async (root) => {
  const { access, cut, stall, close } = await startSshBox(root, '', shape)
  writeFileSync(join(root, 'address.json'), JSON.stringify(access))
  return {
    provider: 'sshd',
    env: { LEASEHOLD_PROVIDER_PACKAGES: join(import.meta.dirname, 'sshd-provider.ts') },
    cut,
    stall,
    close,
  }
}

/** Passes connections on, until `cut` drops the open ones or `stall` makes them silent. */
export const startRelay = async (address, target) => {
  const sockets = new Set()
  const server = createServer({ allowHalfOpen: true }, (client) => {
    const upstream = connect({ ...target, allowHalfOpen: true })
    for (const socket of [client, upstream]) sockets.add(socket.on('error', () => {}).on('close', () => sockets.delete(socket)))
    client.pipe(upstream).pipe(client)
    client.on('error', () => upstream.destroy())
  })
  await once(server.listen(address), 'listening')
  const cut = () => sockets.forEach((socket) => socket.destroy())
  const stall = () => sockets.forEach((socket) => socket.unpipe())
  return { address: server.address(), cut, stall, close: () => (cut(), void server.close()) }
}

/** BusyBox alone, as in Alpine. */
export const makeBusybox = (root, host, image) => {
  const script = `mkdir -p image/bin && cp /bin/busybox image/bin && image/bin/busybox --install image/bin
    tar -C image -c . | docker import --change 'ENV PATH=/bin' - ${image}`
  execFileSync('sh', ['-ec', script], { cwd: root, env: { ...process.env, DOCKER_HOST: host } })
}

export const onDocker = (engine) => async (root) => {
  const [{ host }, path, image] = [await engine(), join(root, 'docker.sock'), `leasehold-test-library:${process.pid}`]
  makeBusybox(root, host, image)
  const relay = await startRelay({ path }, { path: host.replace('unix://', '') })
  const close = () => (relay.close(), execFileSync('docker', ['--host', host, 'rmi', '--force', image]))
  return {
    provider: 'docker',
    settings: { host: `unix://${path}`, image, pull: 'never', runtime: 'runc' },
    cut: relay.cut,
    stall: relay.stall,
    close,
  }
}

/** Puts the real ssh and sshd before a Docker world. A script in PATH gives ssh a configuration of its own. */
export const overSsh = (prepare, engine) => async (root) => {
  const world = await prepare(root)
  const sshd = await startSshBox(root, makeSshKey(join(root, 'key')))
  const { access, cut, stall, close } = sshd
  writeFileSync(join(root, 'known'), `[127.0.0.1]:${access.port} ${access.hostKey}\n`)
  mkdirSync(join(root, 'bin'))
  const script = `#!/bin/sh\nexec /usr/bin/ssh -F /dev/null -i ${root}/key -oUserKnownHostsFile=${root}/known "$@"\n`
  writeFileSync(join(root, 'bin/ssh'), script, { mode: 0o755 })
  const path = process.env.PATH
  process.env.PATH = `${root}/bin:${path}`
  const host = `ssh://${access.user}@127.0.0.1:${access.port}${(await engine()).host.replace('unix://', '')}`
  const closeAll = async () => {
    process.env.PATH = path
    await close()
    world.close()
  }
  return { ...world, settings: { ...world.settings, host }, env: { PATH: process.env.PATH }, sshd, cut, stall, close: closeAll }
}
