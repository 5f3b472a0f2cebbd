/** Signs on a pod and on the claim that is deleted with it, and a pod that nothing keeps. */
import { expect, it } from 'vitest'
import { directBoxes } from '../../../src/plugin/conformance/direct-boxes.ts'
import { context } from '../../../src/plugin/conformance/request.ts'
import { answer } from '../../keeping/support.ts'
import { image } from '../../support/kubernetes/cluster.ts'
import { until } from '../../support/until.ts'
import { open } from './commands.ts'
import { kubernetesWorld, unscheduled } from './support.ts'

const requested = { 'team/do-not-delete': 'true' }
const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Mi' } } }
const podOverlay = {
  metadata: { annotations: requested },
  spec: { volumes: [{ name: 'data', ephemeral: { volumeClaimTemplate: { metadata: { labels: requested }, spec } } }] },
}

export const keepsClaims = (cluster) => {
  const leased = async (configOf = (w) => w.config) => {
    const w = await kubernetesWorld(cluster(), { ...unscheduled, podOverlay })
    const config = await configOf(w)
    const e = await w.engineWith(config)
    const { id, cloudID: pod } = await e.when((await e.start()).id, ({ cloudID }) => cloudID !== null)
    const claims = `${w.base}/persistentvolumeclaims`
    await until(async () => (await cluster().api('GET', claims)).items.length > 0, 'the claim exists')
    const label = (DoNotDelete) => cluster().api('PATCH', `${claims}/${pod}-data`, { metadata: { labels: { DoNotDelete } } })
    return { w, e, config, id, pod, label }
  }

  it("keeps a pod for its annotation, its claim's label and its claim's other user, but not for those of the overlay", async () => {
    const { w, e, id, pod, label } = await leased()
    await label('true')
    await w.patch(pod, { annotations: { DoNotDelete: 'true' } })
    const volumes = [{ name: 'data', persistentVolumeClaim: { claimName: `${pod}-data` } }]
    await cluster().api('POST', `${w.base}/pods`, { metadata: { name: 'reader' }, spec: { containers: [{ name: 'box', image }], volumes } })
    await e.end(id)
    const { cleanup } = await e.when(id, (lease) => lease.cleanup.state === 'held')
    expect(cleanup.heldBy.split('; ')).toEqual([
      `pod ${pod}: annotation DoNotDelete=true`,
      `claim ${pod}-data: label DoNotDelete=true`,
      `claim ${pod}-data: pod reader uses it`,
    ])
    const listed = async (more) =>
      (await Array.fromAsync(w.provider.list([], w.config, { ...context(), ...more })))[0].resources[0].dependents
    expect([await listed({}), await listed({ skipsDependents: true })]).toEqual([[expect.objectContaining({ kind: 'claim' })], undefined])
    await Promise.all([label(null), w.patch(pod, { annotations: { DoNotDelete: null } }), w.destroy('reader')])
    await e.when(id, (lease) => lease.cleanup.state === 'gone', 60_000)
  })

  it('warns and deletes under a Role that cannot read claims', async () => {
    const older = async (w) => ({ ...w.config, kubeconfig: await w.kubeconfigFor(w.without('get', 'persistentvolumeclaims')) })
    const { w, e, config, id, label } = await leased(older)
    await label('true')
    expect(await answer(e, id, 'then')).toContainEqual(expect.stringContaining('were not checked for keep labels'))
    const warning = { level: 'warning', message: expect.stringContaining('get persistentvolumeclaims') }
    expect(await w.provider.doctor(config, context())).toContainEqual(expect.objectContaining(warning))
    await e.release(id)
  })
}

export const deletesUnstartedPods = (cluster) =>
  it('names a direct pod whose guard never started, and deletes it from another machine only once it has expired', async () => {
    const w = await open(cluster(), 'direct', unscheduled)
    const direct = directBoxes(w)
    const createdAgo = (minutes) => {
      const at = Date.now() - minutes * 60_000
      return direct.make(direct.request({ state: 'provisioning', createdAt: at, lastTouchedAt: at }, at))
    }
    const { nativeId: young } = await createdAgo(15)
    expect((await w.box.cli(['doctor'])).out).toContain('box container has not started')
    await w.ok('cleanup', '--adopt-expired')
    expect(await w.objects()).toContain(`pod/${young}`)
    await w.destroy(young)
    await createdAgo(45)
    expect(await w.ok('cleanup', '--adopt-expired')).toContain('reason=expired')
    expect(await w.objects()).toEqual([])
  })
