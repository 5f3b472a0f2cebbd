/** The real executable against the fake, with a real guest behind the first VM. */
import { existsSync, mkdtempSync, realpathSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { boxAt } from '../cli/boxes/box.ts'
import { groupOf, startAzure } from '../support/azure/server.ts'
import { freePort, killCoordinators, startCoordinator } from '../support/coordinator.ts'
import { addBackend, cloudGuest, deletionIsVerified, runSynced } from '../support/guest/cloud.ts'
import { guestSuite } from '../support/guest/index.ts'
import { until } from '../support/until.ts'

const open = async (mode) => {
  const root = realpathSync(mkdtempSync(join(tmpdir(), 'lh-azure-guest-')))
  const [azure, machine] = [await startAzure({ tls: true }), cloudGuest(root)]
  onTestFinished(async () => {
    await killCoordinators()
    await machine.stop()
    await azure.stop()
    rmSync(root, { recursive: true })
  })
  azure.fake.lag = 0
  azure.inject(async ({ line, path }, forward) => {
    if (azure.guestVm || !/^PUT .*\/virtualMachines\//.test(line)) return undefined
    const answer = forward()
    azure.guestVm = azure.fake.resources.get(path.toLowerCase())
    await machine.boot(azure.fake.launches.get(azure.guestVm.name).userData, { ports: [azure.port] })
    return answer
  })
  const env = { ...azure.env, ...machine.env }
  const box = boxAt(root, null, { ...env, LEASEHOLD_DATA: root })
  const ok = async (...words) => {
    const { status, out, err } = await box.cli(words)
    expect({ status, out, err }).toMatchObject({ status: 0 })
    return out
  }
  if (mode === 'brokered') await startCoordinator({ data: root, port: await freePort(), env })
  await ok(...addBackend('azure', azure.settings))
  const nothingIsLeft = async () => {
    await deletionIsVerified(box, root)
    expect([azure.deletes(), azure.leftovers()]).toEqual([groupOf(azure.guestVm.name), []])
  }
  return { root, azure, machine, box, ok, nothingIsLeft }
}

guestSuite('azure with a guest', () => {
  it.each(['brokered', 'direct'])(
    'runs a command on the synced work tree, %s, and deletes the group',
    { timeout: 240_000 },
    async (mode) => {
      const { root, box, nothingIsLeft } = await open(mode)
      expect((await runSynced(box, root, 'azure', { user: 'azureuser' })) === '').toBe(mode === 'direct')
      await nothingIsLeft()
    },
  )

  it('lets the guard power off an idle direct VM, whose group cleanup then deletes', { timeout: 240_000 }, async () => {
    const { machine, ok, nothingIsLeft, azure } = await open('direct')
    const id = 'lh_0123456789ab'
    await ok('warmup', '--provider', 'azure', '--id', id)
    await until(() => existsSync(machine.guest().inGuest('var/lib/leasehold/labels')), 'the guard has read its labels', 80_000)
    await ok('heartbeat', id, '--idle', '1s')
    await until(() => !machine.guest().running(), 'the guest has powered off', 80_000)
    azure.guestVm.power = 'stopped'
    await ok('cleanup')
    await nothingIsLeft()
  })

  // These two boot a guest each and repeat code that the suites above and those of AWS run.
  const all = Boolean(process.env.LEASEHOLD_AZURE_ALL)
  it.runIf(all)("enters a fleet's box with the key of its holder (set LEASEHOLD_AZURE_ALL)", { timeout: 240_000 }, async () => {
    const { ok } = await open('brokered')
    await ok('fleet', 'create', 'ci', '--backend', 'azure', '--size', '1')
    await until(async () => (await ok('admin', 'instances', '--json')).includes('"idle"'), 'the box is ready', 60_000)
    expect(await ok('run', '--fleet', 'ci', '--', 'id', '-un')).toBe('azureuser\n')
  })

  it.runIf(all)('passes backend test (set LEASEHOLD_AZURE_ALL)', { timeout: 240_000 }, async () => {
    const { ok, azure } = await open('brokered')
    await ok('backend', 'test', 'azure', '--yes')
    expect([azure.guestVm.properties.hardwareProfile.vmSize, azure.leftovers()]).toEqual(['Standard_B2ts_v2', []])
  })
})
