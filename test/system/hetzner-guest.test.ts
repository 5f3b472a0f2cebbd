/** The real executable against the fake Hetzner project, with a real guest behind a server. */
import { mkdtempSync, readFileSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { boxAt } from '../cli/boxes/box.ts'
import { freePort, killCoordinators, startCoordinator } from '../support/coordinator.ts'
import { addBackend, cloudGuest, deletionIsVerified, runSynced } from '../support/guest/cloud.ts'
import { guestSuite } from '../support/guest/index.ts'
import { startHetzner } from '../support/hetzner/server.ts'

guestSuite('hetzner with a guest', () => {
  const slow = { timeout: 240_000 }
  let root, cloud, machine, box
  beforeEach(async () => {
    root = realpathSync(mkdtempSync(join(tmpdir(), 'lh-hetzner-guest-')))
    cloud = await startHetzner()
    machine = cloudGuest(root)
    cloud.onCreate = (body) => machine.boot(body.user_data)
    box = boxAt(root, null, { ...cloud.env, ...machine.env, LEASEHOLD_DATA: root })
  })
  afterEach(async () => {
    await killCoordinators()
    await machine.stop()
    await cloud.stop()
    rmSync(root, { recursive: true })
  })
  const setUp = async (mode) => {
    if (mode === 'brokered') await startCoordinator({ data: root, port: await freePort(), env: cloud.env })
    expect(await box.cli(addBackend('hetzner', cloud.settings))).toMatchObject({ status: 0 })
  }

  it.each(['brokered', 'direct'])('runs a command on the synced work tree, %s, and deletes the server', slow, async (mode) => {
    await setUp(mode)
    const token = await runSynced(box, root, 'hetzner', { user: 'ubuntu' })
    expect(token === '').toBe(mode === 'direct')
    expect(readFileSync(machine.guest().inGuest('etc/ssh/sshd_config.d/00-leasehold.conf'), 'utf8')).toContain('PasswordAuthentication no')
    await deletionIsVerified(box, root)
    expect(cloud.fake.left()).toEqual([0, 0, 0])
  })

  it('passes backend test', slow, async () => {
    await setUp('brokered')
    expect(await box.cli(['backend', 'test', 'hetzner', '--yes'])).toMatchObject({ status: 0 })
    expect([cloud.fake.created, cloud.fake.left()]).toEqual([1, [0, 0, 0]])
  })
})
