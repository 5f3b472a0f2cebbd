/** Namespaces and pods that end outside Leasehold, seen through the real executable. */
import { copyFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { executable } from '../../support/coordinator.ts'
import { addBackend } from '../../support/guest/cloud.ts'
import { until } from '../../support/until.ts'
import { open } from './commands.ts'

const slow = { timeout: 240_000 }
const warmup = async (w) => JSON.parse(await w.ok('warmup', '--json'))
/** The words of the suggested command that starts with these. */
const suggested = (text, start) => new RegExp(`"leasehold (${start}[^"]*)"`).exec(text)[1].split(' ')

export const followsOutsideChanges = (cluster) => {
  const evict = (w, name) =>
    cluster().api('POST', `${w.base}/pods/${name}/eviction`, { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name } })

  it.each(['direct', 'brokered'])('gets over a deleted and recreated namespace in %s mode', slow, async (mode) => {
    const w = await open(cluster(), mode)
    const { id, cloudID } = await warmup(w)
    await cluster().kubectl('delete', 'namespace', w.namespace)
    const stopped = await w.box.cli(['stop', id])
    expect(stopped).toMatchObject({ status: 7, err: expect.stringMatching(/Restore access.*removals close/) })
    expect(await w.ok('explain', id)).toContain('admin removals close')
    await w.ok(...suggested(stopped.err, 'admin removals close'))
    expect(await w.ok('receipt', id)).toContain('without verifying')
    if (mode === 'direct') expect((await w.box.cli(['cleanup'])).out).toContain('removal_closed')

    await cluster().namespace(w.namespace)
    copyFileSync(await w.kubeconfigFor(), w.kubeconfig)
    const refused = await w.box.cli(['run', '--', 'true'])
    expect(await w.box.cli(['doctor'])).toMatchObject({ status: 1, out: expect.stringContaining('--new-account') })
    expect(await w.box.cli(suggested(refused.err, 'backend update'))).toMatchObject({ status: 0, err: expect.stringContaining(cloudID) })
    await w.ok('stop', (await warmup(w)).id)
    await w.ok('doctor')
    if (mode === 'direct') expect(await w.ok('cleanup')).toContain('account_left')
    expect(await w.ok('backend', 'remove', 'kubernetes')).not.toContain('draining')
    await w.ok(...addBackend('kubernetes', w.settings))
  })

  it('stops an older pod after ports were set without the permission for services', async () => {
    const w = await open(cluster(), 'direct')
    const { id } = await warmup(w)
    await w.ok('backend', 'update', 'kubernetes', '--set', 'ports=8080')
    expect(await w.ok('stop', id)).toContain('Deletion verified')
    expect(await w.ok('receipt', id)).toContain('Deleted by Leasehold')
  })

  it.each(['direct', 'brokered'])('takes no credit for a pod that was evicted during a run in %s mode', slow, async (mode) => {
    const w = await open(cluster(), mode)
    const run = w.box.start([executable, 'run', '--', 'sh', '-c', 'echo up; sleep 200'])
    await until(() => run.said.out.includes('up'), 'the command runs', 60_000)
    const [{ id, cloudID }] = JSON.parse(await w.ok('list', '--json'))
    // The finalizer keeps the pod readable until the removal has seen it.
    await w.patch(cloudID, { finalizers: ['example.com/wait'] })
    await evict(w, cloudID)
    await until(async () => (await w.box.cli(['receipt', id, '--json'])).out.includes('"request"'), 'the outcome is recorded', 60_000)
    await w.patch(cloudID, { finalizers: null })
    expect((await run.ended).err).toContain('Eviction')
    await w.ok('stop', id)
    expect(await w.ok('receipt', id)).toMatch(/Ended outside Leasehold.*\n.*Eviction/)
    expect(await w.ok('receipt', id, '--verbose')).toContain('No delete request was sent')
  })

  it("fails the lease and ends logs --follow when the kubelet evicts a detached job's pod", slow, async () => {
    const w = await open(cluster(), 'brokered')
    const podOverlay = { spec: { containers: [{ name: 'box', resources: { limits: { 'ephemeral-storage': '10Mi' } } }] } }
    await w.ok('backend', 'update', 'kubernetes', '--set', `podOverlay=${JSON.stringify(podOverlay)}`)
    const { id } = await warmup(w)
    await w.ok('run', '--id', id, '--detach', '--', 'sh', '-c', 'sleep 5; head -c 30000000 /dev/zero > big; sleep 230')
    expect(await w.box.cli(['logs', id, '--follow'])).toMatchObject({ status: 125, err: expect.stringMatching(/failed.*Evicted/) })
    expect((await w.box.cli(['logs', id])).err).toContain('Evicted')
    await w.ok('stop', id)
    expect(await w.ok('receipt', id)).toMatch(/had already ended.*\n.*Evicted/)
    expect(await w.objects()).toEqual([])
  })
}
