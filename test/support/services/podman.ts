/** A private Podman behind its Docker-compatible socket, with its own storage, network and `/run`. Needs root, and Debian's podman. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { removeFolder } from '../remove-folder.ts'
import { until } from '../until.ts'
import { imageName, makeImage } from './docker.ts'

const settings = `[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
runtime = "runc"
[containers]
log_driver = "k8s-file"
default_ulimits = ["nofile=1024:1024", "nproc=4096:4096"]
[network]
network_backend = "netavark"
`

/** The end of its PID namespace ends all its containers. */
export const startPodman = async () => {
  // The tests' temporary folder may be in /dev/shm, which a mount below hides.
  const folder = mkdtempSync('/tmp/leasehold-podman-')
  const host = `unix://${folder}/sock`
  writeFileSync(join(folder, 'containers.conf'), settings)
  const script = `ip link set lo up
    for place in /run /dev/shm /var/lib; do mount -t tmpfs tmpfs $place; done
    mkdir -p networks /etc/containers/networks; mount --bind networks /etc/containers/networks
    podman --root "$PWD/data" system service --time 0 ${host} & wait`
  const apart = ['unshare', '--net', '--pid', '--mount-proc', '--kill-child']
  const env = { PATH: `${process.env.PATH}:/usr/sbin`, HOME: folder, CONTAINERS_CONF: join(folder, 'containers.conf') }
  const boot = async () => {
    rmSync(join(folder, 'sock'), { force: true })
    const child = spawn('setpriv', ['--pdeathsig', 'KILL', ...apart, 'sh', '-ec', script], {
      cwd: folder,
      env,
      stdio: ['ignore', 'ignore', 'pipe'],
    })
    const [closed, log] = [once(child, 'close'), child.stderr.toArray()]
    await until(() => child.exitCode !== null || existsSync(join(folder, 'sock')), 'Podman listens')
    if (child.exitCode !== null) throw new Error(`Podman ended at its start:\n${(await log).join('')}`)
    const halt = async () => {
      child.kill('SIGKILL')
      await closed
    }
    return { halt, network: `/proc/${child.pid}/ns/net` }
  }
  let running = await boot()
  await makeImage(join(folder, 'image'), host)
  /** Like a reboot, it empties `/run`. */
  const restart = async () => {
    await running.halt()
    running = await boot()
  }
  const stop = async () => {
    await running.halt()
    removeFolder(folder)
  }
  return { host, image: imageName, network: running.network, restart, stop }
}
