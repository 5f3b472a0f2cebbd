/** The real program on awkward hosts: without a machine id, on a full disk, and under systemd. Each test has its own mount namespace. */
import { execFileSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { afterEach, beforeEach, expect, it, onTestFinished } from 'vitest'
import { scratchFolder } from '../support/git.ts'
import { cleanEnvironment, executable, freePort, killCoordinators, leasehold, request, startCoordinator } from '../support/coordinator.ts'
import { guestSuite, startGuest } from '../support/guest/index.ts'
import { serviceOr } from '../support/services/skip.ts'
import { until } from '../support/until.ts'

const root = resolve(import.meta.dirname, '../..')

serviceOr(
  'root',
  process.getuid() === 0,
  'running the tests as root',
)('a host', () => {
  let scratch, data
  beforeEach(() => {
    scratch = scratchFolder()
    data = join(scratch.folder, 'data')
    mkdirSync(data, { mode: 0o700 })
  })
  afterEach(async () => {
    await killCoordinators()
    scratch.remove()
  })

  it('without a machine id runs boxes, and still reaches them once it has one', async () => {
    const env = { LEASEHOLD_DATA: data, LEASEHOLD_URL: 'none' }
    const hide = 'for f in /etc/machine-id /var/lib/dbus/machine-id; do [ ! -e $f ] || mount --bind /dev/null $f; done; exec "$@"'
    const without = (...words) =>
      execFileSync('unshare', ['--mount', 'sh', '-ec', hide, 'sh', executable, ...words], {
        env: cleanEnvironment(env),
        cwd: scratch.folder,
        encoding: 'utf8',
        stdio: 'pipe',
      })
    const normally = (...words) => leasehold(words, { env, cwd: scratch.folder })
    expect(without('run', '--', 'sh', '-c', 'cat /etc/machine-id; echo first')).toBe('first\n')
    const { id, scope } = JSON.parse(without('warmup', '--ttl', '2m', '--json'))
    expect(scope).toBe(`machine:${readFileSync(join(data, 'direct/machine-id'), 'utf8').trim()}`)
    const entered = await normally('run', '--id', id, '--', 'echo', 'second')
    expect(await normally('stop', id)).toMatchObject({ status: 0, stdout: expect.stringContaining('Deletion verified') })
    expect(entered).toMatchObject({ status: 0, stdout: 'second\n' })
  })

  it('with a full disk answers 503, is not ready, keeps its leases and recovers', async () => {
    const wrapper = ['unshare', '--mount', 'sh', '-ec', 'mount -t tmpfs -o size=32m,mode=700 tmpfs "$0"; cd "$0"; exec "$@"', data]
    const coordinator = await startCoordinator({ data, port: await freePort(), wrapper })
    const disk = `/proc/${coordinator.process.pid}/cwd`
    const token = readFileSync(`${disk}/admin.token`, 'utf8').trim()
    const call = (method, path, body?) => request(coordinator, token, method, path, body)
    await call('POST', '/v1/backends', { name: 'sim', provider: 'simulated' })
    const { lease } = (await call('POST', '/v1/leases', { backend: 'sim' })).body
    const heartbeat = () => call('POST', `/v1/leases/${lease.id}/heartbeat`, {})

    expect(() => writeFileSync(`${disk}/filler`, Buffer.alloc(32 << 20))).toThrow('ENOSPC')
    const answers = await Promise.all([heartbeat(), ...Array.from({ length: 8 }, () => call('POST', '/v1/leases', { backend: 'sim' }))])
    const full = { status: 503, body: { error: 'database_unavailable', message: expect.stringContaining('disk is full') } }
    expect(answers).toEqual(Array(9).fill(full))
    expect((await call('GET', '/v1/ready')).status).toBe(503)
    expect((await call('GET', '/v1/leases')).body.leases).toHaveLength(1)
    expect(JSON.stringify((await call('GET', '/v1/doctor')).body)).toContain('disk is full')

    rmSync(`${disk}/filler`)
    expect((await call('GET', '/v1/ready')).status).toBe(200)
    expect(await heartbeat()).toMatchObject({ status: 200, body: { lease: { state: 'active' } } })
  })
})

guestSuite('under systemd', () => {
  const script = `
    exec > /log 2>&1
    trap 'journalctl -u coordinator; touch /done' EXIT
    export LEASEHOLD_DATA=/var/lib/leasehold
    useradd --system --home-dir /var/lib/leasehold leasehold
    ln -s /opt/leasehold/bin/leasehold /usr/local/bin/
    cp /opt/leasehold/deploy/leasehold.service /run/systemd/system/coordinator.service
    restart() {
      systemctl daemon-reload
      systemctl restart coordinator
      until curl -fs http://127.0.0.1:7400/v1/ready; do [ $(systemctl show -P NRestarts coordinator) = 0 ] || exit; sleep 0.2; done
    }
    as_service() { setpriv --reuid leasehold --regid leasehold --clear-groups env HOME=/var/lib/leasehold leasehold "$@"; }
    report() { as_service doctor --json > /$1.json; as_service run -q --id k -- echo alive > /$1.txt 2>&1; }
    restart
    as_service warmup --slug k
    restart
    report shipped
    sed -i 's/^KillMode=.*/TimeoutStopSec=1/' /run/systemd/system/coordinator.service
    restart
    report default`

  it('boxes survive a restart with the shipped unit; with the default KillMode they die, and doctor warns', async () => {
    const userData = `#cloud-config\n${JSON.stringify({ runcmd: [['systemd-run', '--no-block', 'sh', '/trial']], write_files: [{ path: '/trial', content: script }] })}`
    const guest = await startGuest(userData, { binds: [`${root}:/opt/leasehold`] })
    onTestFinished(() => guest.stop())
    await guest.booted()
    await until(() => existsSync(guest.inGuest('done')), 'the script in the guest has finished', 80_000)
    const read = (name) => readFileSync(guest.inGuest(name), 'utf8')
    expect(existsSync(guest.inGuest('default.txt')), read('log')).toBe(true)
    const check = (name) => JSON.parse(read(`${name}.json`)).find((one) => one.name === 'process: systemd')
    expect([read('shipped.txt'), check('shipped').level]).toEqual(['alive\n', 'ok'])
    expect(read('default.txt')).toMatch(/cannot enter box .* no longer running/)
    expect(check('default')).toMatchObject({ level: 'warning', message: expect.stringContaining('KillMode=control-group') })
  })
})
