/** `backend test --full` on the fakes of the other clouds. A real guest stands behind the first machine, and the test ends the timer's. */
import { describe, expect, it } from 'vitest'
import { startAzure } from '../support/azure/server.ts'
import { startDaytona } from '../support/daytona/fake.ts'
import { startGateway } from '../support/daytona/gateway.ts'
import { startGcp, userDataOf } from '../support/gcp/server.ts'
import { addBackend, cloudGuest } from '../support/guest/cloud.ts'
import { guestSuite } from '../support/guest/index.ts'
import { startHetzner } from '../support/hetzner/server.ts'
import { computerAt, expectPass, newRoot, slow } from './world.ts'

/** @param prepare gets a function that boots the guest once, and returns the fake's settings and a function that ends due machines */
const rehearse = async (context, provider, fake, prepare) => {
  const root = newRoot(context)
  const machine = cloudGuest(root)
  const { settings = fake.settings, endDue = () => {} } = await prepare(async (...given) => machine.guest() ?? machine.boot(...given))
  const clock = setInterval(() => endDue(), 200)
  context.onTestFinished(async () => {
    clearInterval(clock)
    await machine.stop()
    await fake.stop()
  })
  const computer = computerAt(root, { ...fake.env, ...(provider !== 'daytona' && machine.env) })
  await computer.ok(addBackend(provider, { ...settings, visibilitySeconds: 0, marginSeconds: 5 }))
  return computer.ok(['backend', 'test', provider, '--full', '--yes'])
}

const isPast = (time, seconds = 0) => Date.now() > Date.parse(time) + seconds * 1000

guestSuite('on a fake of', () =>
  describe.concurrent('a cloud', slow, () => {
    it('passes on Azure', async (context) => {
      const azure = await startAzure({ tls: true })
      const vms = []
      azure.fake.lag = 0
      const out = await rehearse(context, 'azure', azure, (boot) => {
        azure.inject(async ({ line, path }, forward) => {
          if (!/^PUT .*\/virtualMachines\//.test(line)) return undefined
          const answer = forward()
          vms.push(azure.fake.resources.get(path.toLowerCase()))
          azure.guestVm = vms[0]
          await boot(azure.fake.launches.get(vms[0].name).userData, { ports: [azure.port] })
          return answer
        })
        const endDue = () => {
          for (const vm of vms) if (isPast(vm.properties.timeCreated, Number.parseInt(vm.tags.leasehold_backstop_0))) vm.power = 'stopped'
        }
        return { endDue }
      })
      expectPass(out)
      expect(azure.leftovers()).toEqual([])
    })

    it('passes on GCP, whose backstop cannot move', async (context) => {
      const gcp = await startGcp()
      const out = await rehearse(context, 'gcp', gcp, (boot) => {
        gcp.onInsert = (instance) => boot(userDataOf(instance), { ports: [gcp.port] })
        const endDue = () => {
          for (const one of gcp.instances.values())
            if (one.status === 'RUNNING' && isPast(one.creationTimestamp, one.scheduling.maxRunDuration.seconds)) one.status = 'TERMINATED'
        }
        return { endDue }
      })
      expectPass(out, ['moved'])
      expect([gcp.instances.size, gcp.disks.size]).toEqual([0, 0])
    })

    it('passes on Hetzner, which has no backstop', async (context) => {
      const cloud = await startHetzner()
      const out = await rehearse(context, 'hetzner', cloud, (boot) => {
        cloud.onCreate = (body) => boot(body.user_data)
        return {}
      })
      expectPass(out, ['armed', 'moved', 'timer'])
      expect([cloud.fake.created, cloud.fake.left()]).toEqual([2, [0, 0, 0]])
    })

    it('passes on Daytona', async (context) => {
      const daytona = await startDaytona()
      const gateway = await startGateway(daytona)
      context.onTestFinished(() => gateway.stop())
      const out = await rehearse(context, 'daytona', daytona, () => ({
        settings: { endpoint: daytona.endpoint, folder: gateway.folder },
        endDue: () => [...daytona.sandboxes.values()].filter(({ autoDestroyAt }) => isPast(autoDestroyAt)).forEach(daytona.drop),
      }))
      expectPass(out)
      expect(daytona.sandboxes.size).toBe(0)
    })
  }),
)
