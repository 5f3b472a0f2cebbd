/** A job under GitHub's own runner on a real SSH guest without ICU, git or Docker, behind a server of the fake Hetzner project. */
import { globSync, mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { freePort, killCoordinators, request, startCoordinator } from '../support/coordinator.ts'
import { runnersEnvironment, startRunners } from '../support/github/program.ts'
import { startGitHubWithRunner } from '../support/github/real-runner.ts'
import { cloudGuest } from '../support/guest/cloud.ts'
import { guestSuite } from '../support/guest/index.ts'
import { startHetzner } from '../support/hetzner/server.ts'
import { runHere } from '../support/run-here.ts'
import { patience, until } from '../support/until.ts'

const built = join(import.meta.dirname, '../../.tmp')
/**
 * Gives the guest apt with a local repository, stand-ins for Ubuntu's Docker plugins, a Docker configuration that works in a container, and
 * a background job with apt's lock.
 */
const setup = `dpkg -i /packages/apt/*.deb
echo 'deb [trusted=yes] file:/packages ./' > /etc/apt/sources.list
mkdir -p /etc/docker /plugins
cd /plugins
for name in compose-v2 buildx; do
  mkdir -p $name/DEBIAN $name/usr/libexec/docker/cli-plugins
  printf 'Package: docker-%s\\nVersion: 1\\nArchitecture: all\\nMaintainer: test\\nDescription: stand-in\\n' $name > $name/DEBIAN/control
  printf '#!/bin/sh\\ncat << END\\n{"SchemaVersion": "0.1.0", "Vendor": "test"}\\nEND\\n' > $name/usr/libexec/docker/cli-plugins/docker-\${name%-v2}
  chmod -R 755 $name
  dpkg-deb --build $name
  { cat $name/DEBIAN/control; printf 'Filename: ./%s.deb\\nSize: %s\\nSHA256: %s\\n\\n' $name $(stat -c %s $name.deb) $(sha256sum $name.deb | cut -c1-64); } >> Packages
done
echo 'deb [trusted=yes] file:/plugins ./' >> /etc/apt/sources.list
systemctl start apt-daily.timer
echo '{"iptables": false, "bridge": "none", "storage-driver": "vfs"}' > /etc/docker/daemon.json
systemd-run python3 -c 'import fcntl, time; f = open("/var/lib/apt/lists/lock", "w"); fcntl.lockf(f, fcntl.LOCK_EX); time.sleep(6)'`

guestSuite('runners with a guest', () => {
  it('check a bare machine, prepare another, and run a job that outlives the controller', { timeout: 400_000 * patience }, async () => {
    const root = realpathSync(mkdtempSync(join(tmpdir(), 'lh-runners-guest-')))
    const [cloud, github, machine] = [
      await startHetzner(),
      Object.assign(await startGitHubWithRunner(), { sessionMs: 500 }),
      cloudGuest(root),
    ]
    let controller, userData
    onTestFinished(async () => {
      await controller?.end()
      await killCoordinators()
      await machine.stop()
      await Promise.all([cloud.stop(), github.stop()])
      rmSync(root, { recursive: true })
    }, 60_000)
    cloud.onCreate = (body) =>
      machine.boot((userData = body.user_data), { ports: [github.port], binds: [`${built}/guest-packages:/packages`] })
    const backends = JSON.stringify({ cloud: { provider: 'hetzner', config: { ...cloud.settings, setup } } })
    const coordinator = await startCoordinator({ data: root, port: await freePort(), env: { ...cloud.env, LEASEHOLD_BACKENDS: backends } })
    const lease = async () => (await request(coordinator, coordinator.token(), 'GET', '/v1/leases')).body.leases[0]
    const env = (set) => ({ LEASEHOLD_DATA: root, ...machine.env, ...runnersEnvironment(github, { backend: 'cloud', ...set }) })
    const start = (set) => startRunners(root, env(set))

    expect(globSync('usr/lib/*/lib{icuuc,c}.so.*', { cwd: `${built}/guest` })).toEqual([expect.stringContaining('libc.so')])
    const { status, out } = await runHere(root, root, ['runners', '--check', '--boot'], env())
    expect([status, out]).toEqual([
      0,
      expect.stringMatching(/runner [\d.]+ started.*the box lacks git, unzip, docker\. Set prepare.*verified/s),
    ])
    await machine.stop()

    github.downloadFaults = ['stall']
    controller = start({ prepare: true })
    const wait = `until curl -s ${github.origin}/jobs | grep -q 'may[ ]end'; do sleep 0.2; done`
    const ordinary =
      'docker compose version; docker buildx version; sudo apt-get remove unzip; test $(systemctl is-active apt-daily.timer) = inactive'
    const job = github.queue({
      run: `echo "$(id -un) on $ImageOS in $PWD"; git --version; unzip -v; docker version; ${ordinary}; env; ${wait}; cat /proc/[0-9]*/cmdline || true`,
    })
    await until(async () => (await lease())?.labels.job || controller.log().includes('runner failed'), 'the job has started', 240_000)
    expect(controller.log()).not.toContain('runner failed')
    await controller.end()
    machine.guest().cut()
    job.note = 'may end'
    await until(() => job.result, 'the job has ended', 100_000)
    expect([job.result, job.output]).toEqual([
      'succeeded',
      expect.stringMatching(/ubuntu on debian12 in \/home\/ubuntu\/work\/actions-runner\/_work/),
    ])
    for (const hidden of [github.secrets[0].slice(0, 40), 'lht_']) expect(job.output + userData).not.toContain(hidden)
    expect((await lease()).state).toBe('active')

    controller = start()
    await until(async () => (await lease()).cleanup.state === 'gone', 'the deletion is verified', 60_000)
    expect([cloud.fake.created, cloud.fake.left(), github.runners.size]).toEqual([2, [0, 0, 0], 0])
  })
})
