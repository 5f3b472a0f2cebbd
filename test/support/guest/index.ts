/**
 * Boots Debian with real systemd, cloud-init and sshd on given user data, in a container with its own PID, mount and network namespaces.
 * The guest has only a loopback interface. Unix sockets connect its sshd and the chosen ports to this machine's loopback.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { basename, dirname, join } from 'node:path'
import { removeFolder } from '../remove-folder.ts'
import { serviceOr } from '../services/skip.ts'
import { until } from '../until.ts'

const rootFiles = join(import.meta.dirname, '../../../.tmp/guest')

export const guestSuite = serviceOr(
  'a guest system (as root)',
  process.getuid() === 0 && existsSync(rootFiles) && existsSync('/usr/bin/systemd-nspawn'),
  'apt-get install mmdebstrap systemd-container && test/support/guest/build.sh .tmp/guest',
)

/** Listens on `address` and pipes each connection to `target()`; null refuses it. */
export const relay = async (address, target) => {
  const open = new Set()
  const server = createServer({ allowHalfOpen: true, noDelay: true }, (near) => {
    const to = target()
    if (to === null) return void near.destroy()
    const far = connect({ ...to, allowHalfOpen: true, noDelay: true })
    open.add(near)
    near.pipe(far).pipe(near)
    far.on('error', () => near.destroy())
    near.on('error', () => {}).on('close', () => open.delete(near) && far.destroy())
  })
  await once(server.listen(address), 'listening')
  const cut = () => open.forEach((socket) => socket.destroy())
  return { port: server.address().port, cut, close: () => new Promise((resolve) => (server.close(resolve), cut())) }
}

const proxyUnits = (name, listen, target) => ({
  [`etc/systemd/system/${name}.socket`]: `[Unit]\nDefaultDependencies=no\n[Socket]\nListenStream=${listen}\nNoDelay=yes\n`,
  [`etc/systemd/system/${name}.service`]: `[Unit]\nDefaultDependencies=no\n[Service]\nExecStart=/lib/systemd/systemd-socket-proxyd ${target}\n`,
})

/** The guest's systemd needs control groups of its own, in the version 1 and version 2 layouts. */
const makeGroups = (name) => {
  const own = (pattern) => pattern.exec(readFileSync('/proc/self/cgroup', 'utf8'))?.[1] ?? ''
  const unified = existsSync('/sys/fs/cgroup/cgroup.procs') ? '' : 'unified'
  const groups = [join('systemd', own(/:name=systemd:(.*)/)), join(unified, own(/^0::(.*)/m))]
    .map((parent) => join('/sys/fs/cgroup', parent, name))
    .filter((group) => existsSync(join(dirname(group), 'cgroup.procs')))
  for (const group of groups) mkdirSync(group)
  return groups
}

const removeGroup = (group) => {
  for (const entry of readdirSync(group, { withFileTypes: true })) if (entry.isDirectory()) removeGroup(join(group, entry.name))
  rmdirSync(group)
}

const boot = `for group; do echo 0 > "$group/cgroup.procs"; done
ip link set lo up
mount -t tmpfs tmpfs /run
mount -t overlay overlay -o "lowerdir=$LOWER,upperdir=upper,workdir=work" root
systemd-nspawn --boot --directory=root --machine=guest --register=no --keep-unit --resolv-conf=off --link-journal=no --console=read-only \
  --bind="$PWD/sockets:/sockets" $BINDS`

/**
 * Returns at once, while the guest boots.
 * @param ports loopback ports of this machine that the guest reaches under the same numbers
 * @param binds read-only mounts, as `source:target`
 * @param pollSeconds how often the guest reads its tags
 * @param disk the folder whose file system receives the guest's writes
 */
export const startGuest = async (userData, { ports = [] as number[], pollSeconds = 1, binds = [] as string[], disk = tmpdir() } = {}) => {
  const folder = mkdtempSync(join(disk, 'lh-guest-'))
  const inGuest = (path) => join(folder, 'upper', path)
  const files = {
    'var/lib/cloud/seed/nocloud/user-data': userData,
    'var/lib/cloud/seed/nocloud/meta-data': 'instance-id: test\nlocal-hostname: guest\n',
    // No other data source, so cloud-init looks for no metadata service.
    'etc/cloud/cloud.cfg.d/99-test.cfg': JSON.stringify({
      datasource_list: ['NoCloud'],
      network: { config: 'disabled' },
      manage_etc_hosts: true,
      locale: false,
      apt: { preserve_sources_list: true },
    }),
    'etc/resolv.conf': '',
    'etc/systemd/system/leasehold.service.d/test.conf': `[Service]\nEnvironment=LEASEHOLD_POLL_SECONDS=${pollSeconds}\n`,
    ...proxyUnits('relay-ssh', '/sockets/ssh', '127.0.0.1:22'),
    ...Object.assign({}, ...ports.map((port) => proxyUnits(`relay-${port}`, `127.0.0.1:${port}`, `/sockets/${port}`))),
  }
  for (const name of ['work', 'root', 'sockets', 'upper/etc/systemd/system/sockets.target.wants'])
    mkdirSync(join(folder, name), { recursive: true })
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(inGuest(path)), { recursive: true })
    writeFileSync(inGuest(path), text)
    if (path.endsWith('.socket')) symlinkSync(`/${path}`, inGuest(`etc/systemd/system/sockets.target.wants/${basename(path)}`))
  }
  const sshSocket = join(folder, 'sockets/ssh')
  const ssh = await relay({ host: '127.0.0.1', port: 0 }, () => ({ path: sshSocket }))
  const outward = await Promise.all(
    ports.map((port) => relay({ path: join(folder, `sockets/${port}`) }, () => ({ host: '127.0.0.1', port }))),
  )
  const groups = makeGroups(basename(folder))
  const namespaces = ['--net', '--pid', '--uts', '--ipc', '--mount-proc', '--fork', '--kill-child']
  const child = spawn('setpriv', ['--pdeathsig=KILL', 'unshare', ...namespaces, 'sh', '-ec', boot, 'boot', ...groups], {
    cwd: folder,
    env: {
      ...process.env,
      LOWER: rootFiles,
      BINDS: binds.map((one) => `--bind-ro=${one}`).join(' '),
      PATH: `${process.env.PATH}:/usr/sbin:/sbin`,
    },
    stdio: ['ignore', 'pipe', 'pipe'],
  })
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (output += chunk))
  const closed = once(child, 'close')
  let stopping
  const stop = async () => {
    child.kill('SIGKILL')
    await Promise.all([closed, ssh.close(), ...outward.map((one) => one.close())])
    await until(() => attempt(() => groups.filter(existsSync).forEach(removeGroup)), 'the processes of the guest have exited')
    removeFolder(folder)
  }
  return {
    /** Where its sshd is on this machine's loopback. */
    port: ssh.port,
    /** Drops every SSH connection. */
    cut: ssh.cut,
    /** The path on this machine of a file that the guest has written. */
    inGuest,
    running: () => child.exitCode === null && child.signalCode === null,
    booted: () =>
      until(
        () => {
          if (child.exitCode !== null) throw new Error(`the guest did not boot:\n${output}`)
          return existsSync(inGuest('var/lib/cloud/instances/test/boot-finished'))
        },
        'cloud-init has finished',
        80_000,
      ),
    stop: () => (stopping ??= stop()),
  }
}

const attempt = (work) => {
  try {
    work()
    return true
  } catch {
    return false
  }
}
