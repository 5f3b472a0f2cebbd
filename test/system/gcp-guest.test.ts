/** The real executable against the fake Compute Engine, with a real guest behind an instance. */
import { mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { boxAt } from '../cli/boxes/box.ts'
import { freePort, killCoordinators, startCoordinator } from '../support/coordinator.ts'
import { guardAccount, machineToken, startGcp, userDataOf } from '../support/gcp/server.ts'
import { addBackend, cloudGuest, deletionIsVerified, runSynced } from '../support/guest/cloud.ts'
import { guestSuite } from '../support/guest/index.ts'
import { until } from '../support/until.ts'

guestSuite('gcp with a guest', () => {
  const slow = { timeout: 240_000 }
  let root, gcp, machine, box
  beforeEach(async () => {
    root = realpathSync(mkdtempSync(join(tmpdir(), 'lh-gcp-guest-')))
    gcp = await startGcp()
    machine = cloudGuest(root)
    gcp.onInsert = async (instance) => {
      if (gcp.machine) return
      gcp.machine = instance
      await machine.boot(userDataOf(instance), { ports: [gcp.port] })
    }
    box = boxAt(root, null, { ...gcp.env, ...machine.env, LEASEHOLD_DATA: root })
  })
  afterEach(async () => {
    await killCoordinators()
    await machine.stop()
    await gcp.stop()
    rmSync(root, { recursive: true })
  })

  const ok = async (...words) => {
    const ran = await box.cli(words)
    expect(ran).toMatchObject({ status: 0 })
    return ran.out
  }
  const setUp = async (mode) => {
    if (mode === 'brokered') await startCoordinator({ data: root, port: await freePort(), env: gcp.env })
    await ok(...addBackend('gcp', { ...gcp.settings, guardServiceAccount: guardAccount }))
  }
  const nothingIsLeft = async () => {
    await deletionIsVerified(box, root)
    expect([gcp.instances.size, gcp.disks.size]).toEqual([0, 0])
  }

  it.each(['brokered', 'direct'])('runs a command on the synced work tree, %s, and deletes the machine', slow, async (mode) => {
    await setUp(mode)
    const token = await runSynced(box, root, 'gcp', { user: 'ubuntu' })
    expect(token === '').toBe(mode === 'direct')
    if (token !== '') expect(JSON.stringify(gcp.machine)).not.toContain(token)
    await nothingIsLeft()
  })

  it("enters a fleet's box with the key of its holder", slow, async () => {
    await setUp('brokered')
    await ok('fleet', 'create', 'ci', '--backend', 'gcp', '--size', '1')
    await until(async () => (await ok('admin', 'instances', '--json')).includes('"idle"'), 'the box is ready', 60_000)
    expect(await ok('run', '--fleet', 'ci', '--', 'id', '-un')).toBe('ubuntu\n')
    await until(() => !gcp.instances.has(gcp.machine.id), 'the used box is deleted')
  })

  it('lets the timer delete an expired machine, but not a kept one or one running less than 12 hours past expiry', slow, async () => {
    await setUp('direct')
    const id = 'lh_0123456789ab'
    await ok('warmup', '--provider', 'gcp', '--id', id)
    // The rest of the test needs a faster timer.
    const faster = `while [ ! -e /var/lib/cloud/instance/boot-finished ]; do sleep 0.2; done
      systemctl show -p TimersMonotonic leasehold-guard.timer
      sed -i 's/=2min/=1s/; s/=30s/=0/' /etc/systemd/system/leasehold-guard.timer
      printf '[Unit]\\nStartLimitIntervalSec=0\\n' >> /etc/systemd/system/leasehold-guard.service
      systemctl daemon-reload && systemctl restart leasehold-guard.timer`
    expect(await ok('ssh', id, '--', 'sudo', 'sh', '-c', faster)).toContain('OnUnitActiveUSec=2min')

    const { labels } = gcp.machine
    const own = (method) => gcp.calls.filter((call) => call.token === machineToken && call.method === method)
    const expired = (hours, more) => {
      gcp.machine.labels = { ...labels, expires_at: String(Number(labels.leasehold_clock) - hours * 3600), ...more }
    }
    for (const [hours, more] of [
      [100, { keep: 'true' }],
      [11, { state: 'running' }],
    ]) {
      expired(hours, more)
      const reads = own('GET').length
      await until(() => own('GET').length >= reads + 3, 'the guard has read the labels three times', 60_000)
      expect([own('DELETE'), gcp.reports.get(gcp.machine.id)]).toEqual([[], 'armed'])
    }
    expired(1, { state: 'ready' })
    await until(() => gcp.instances.size === 0, 'the guard has deleted its machine', 60_000)
    expect(own('DELETE').map(({ path }) => path.split('/').at(-1))).toEqual([gcp.machine.id])
    await ok('cleanup')
    await nothingIsLeft()
  })

  it('passes backend test', slow, async () => {
    await setUp('brokered')
    await ok('backend', 'test', 'gcp', '--yes')
    expect([gcp.machine.machineType, gcp.instances.size, gcp.disks.size]).toEqual([expect.stringMatching(/e2-micro$/), 0, 0])
  })
})
