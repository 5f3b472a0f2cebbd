/** What Leasehold says after someone changes an instance, a permission or the account. */
import { expect, it, onTestFinished } from 'vitest'
import { updateBackend } from '../../../src/engine/admin/backends/update.ts'
import { readReviewQueue } from '../../../src/engine/admin/health/review-queue.ts'
import { addHold, closeRemoval } from '../../../src/engine/admin/index.ts'
import { explainKey } from '../../../src/engine/explain/index.ts'
import { listMachines } from '../../../src/engine/explain/machines.ts'
import { createLeaseChecks } from '../../../src/engine/leases/check.ts'
import { extendLease } from '../../../src/engine/leases/extend.ts'
import { readReceipt } from '../../../src/engine/receipt/index.ts'
import { deregister } from '../../simulation/cases/support.ts'
import { publicKey } from '../../simulation/clouds/support.ts'
import { withAws } from '../../support/aws/suite.ts'
import { cloudEngine } from '../../support/cloud-engine.ts'
import { drain } from '../../support/drain.ts'
import { elapse } from '../../support/elapse.ts'
import { root } from '../../support/engine.ts'
import { awsWorld } from './support.ts'

const start = async (settings = {}) => {
  const w = await awsWorld(settings)
  onTestFinished(() => w.dispose())
  const e = await cloudEngine(w.provider, 'ec2', w.config, { input: { sshPublicKey: publicKey(), ttlSeconds: 36_000 } })
  const { context } = e.engine
  const lease = await e.lease()
  const explain = (key = lease.id) => explainKey(context, root, key, new AbortController().signal)
  const check = async () => {
    await elapse(e.store, 130_000)
    await createLeaseChecks(context, 120_000).run()
    await drain(e.engine)
  }
  const endersOf = async (key?) => (await explain(key)).forecast.ends.map(({ by }) => by)
  return { w, e, context, lease, explain, check, endersOf, InstanceIds: [lease.cloudID] }
}

withAws('after a change at EC2', () => {
  it('explain says first that a held instance is gone, before and after the check of its lease', async () => {
    const { w, context, lease, explain, check, InstanceIds } = await start({ visibilitySeconds: 300 })
    await addHold(context, root, { targetType: 'lease', targetID: lease.id, reason: 'wanted' })
    await w.ec2.terminateInstances({ InstanceIds })
    expect((await explain()).forecast.summary[0]).toMatch(/^The box's own machine is gone/)
    await check()
    expect((await explain()).forecast.summary[0]).toMatch(/^The box's own machine is gone/)
  })

  it('a stopped or untagged instance is promised no backstop, and the lost tag has a finding until it is written again', async () => {
    const { w, e, context, lease, check, endersOf, InstanceIds } = await start()
    await w.ec2.stopInstances({ InstanceIds })
    expect(await endersOf()).toEqual(['expiry'])
    await w.ec2.startInstances({ InstanceIds })
    await w.ec2.deleteTags({ Resources: InstanceIds, Tags: [{ Key: 'leasehold_backstop_0' }] })
    expect(await endersOf()).toEqual(['expiry'])
    await check()
    expect(await e.findings()).toMatchObject([{ code: 'backstop-lost', message: expect.stringContaining(`extend ${lease.id} --by 1m`) }])
    await extendLease(context, root, lease.id, 60)
    await check()
    expect([await e.findings(), await endersOf()]).toEqual([[], ['expiry', 'backstop']])
  })

  it('status and machines promise no backstop while a check has last seen the instance stopped', async () => {
    const { w, e, context, lease, check, InstanceIds } = await start()
    const recordedEnders = async () => {
      await check()
      const status = await explainKey(context, root, lease.id, new AbortController().signal, { recordsOnly: true })
      const [machine] = await listMachines(context, root, { sort: 'name', order: 'asc', limit: 1, offset: 0 })
      return [status, machine].map(({ forecast }) => forecast.ends.map(({ by }) => by).join())
    }
    await w.ec2.stopInstances({ InstanceIds })
    expect(await recordedEnders()).toEqual(['expiry', 'expiry'])
    expect(await e.findings()).toMatchObject([{ code: 'backstop-lost', message: expect.stringContaining('it is stopped') }])
    await w.ec2.startInstances({ InstanceIds })
    expect(await recordedEnders()).toEqual(['expiry,backstop', 'expiry,backstop'])
  })

  it('explain says first that a denied read prevents the deletion, which it does', async () => {
    const { w, e, lease, explain } = await start()
    w.proxy.refuse(/^DescribeVolumes$/, 'UnauthorizedOperation', { status: 403 })
    const { summary, next } = (await explain()).forecast
    expect([summary[0], next[0].text]).toEqual([expect.stringMatching(/cannot delete.*DescribeVolumes/), expect.stringMatching(/^Grant/)])
    await e.end(lease.id)
    await e.when(lease.id, ({ cleanup }) => cleanup.state === 'failed')
    expect(w.running()).toHaveLength(1)
  })

  it('an orphan needs review after a tag has restarted its quarantine three times, and is deleted once that stops', async () => {
    const { w, e, context, lease, explain, InstanceIds } = await start()
    await deregister(e.store, lease)
    await elapse(e.store, 3_600_000)
    const waiting = []
    for (const Value of '0123') {
      await w.ec2.createTags({ Resources: InstanceIds, Tags: [{ Key: 'LastScan', Value }] })
      await e.sweep()
      waiting.push((await e.store.read((session) => readReviewQueue(session, context, null, 0))).findings)
    }
    expect(waiting).toEqual([0, 0, 0, 1])
    const { forecast, change } = await explain(lease.cloudID)
    expect(forecast.summary[0]).toMatch(/^Needs manual review.*LastScan/)
    expect(change).not.toContain('no action')
    await e.sweep()
    expect(w.running()).toEqual([])
  })

  it("explain knows a key pair's name and the shared security group", async () => {
    const { w, lease, explain, endersOf } = await start()
    const [{ KeyName }] = (await w.ec2.describeKeyPairs()).KeyPairs
    for (const key of [KeyName, `aws/us-east-1/${KeyName}`]) expect((await explain(key)).change).toContain(lease.id)
    const [{ VolumeId }] = (await w.ec2.describeVolumes()).Volumes
    expect([await endersOf(`aws/us-east-1/${KeyName}`), await endersOf(VolumeId)]).toEqual([['expiry'], ['expiry', 'backstop']])
    const group = (await w.ec2.describeSecurityGroups()).SecurityGroups.find(({ GroupName }) => GroupName.startsWith('leasehold'))
    for (const key of [group.GroupId, group.GroupName]) expect((await explain(key)).why).toMatch(/^Shared/)
  })

  it('a receipt does not credit a termination that someone else had begun', async () => {
    const { w, e, context, lease } = await start()
    w.proxy.inject(async ({ action }, forward) => {
      if (action === 'TerminateInstances') await forward()
    })
    await e.release(lease.id)
    expect((await readReceipt(context, root, lease.id)).removals[0].absences.join()).toContain(lease.cloudID)
  })

  it('the removal in a closed account can be closed, and the backend moves to a new one', async () => {
    const { w, e, context, lease, explain } = await start()
    const reopen = w.proxy.refuse(/./, 'AuthFailure', { status: 401 })
    await e.end(lease.id)
    const { cleanup } = await e.when(lease.id, (view) => view.cleanup.state === 'failed')
    expect((await explain()).forecast.next[0].command).toContain(`close ${cleanup.removalID}`)
    await closeRemoval(context, root, cleanup.removalID, { reason: 'closed' })
    reopen()
    w.useOtherAccount()
    expect(await e.lease()).toMatchObject({ failureCode: 'account_changed' })
    expect((await updateBackend(context, root, 'ec2', { newAccount: true })).warnings.join()).toContain(lease.cloudID)
    expect(await e.lease()).toMatchObject({ state: 'active' })
  })
})
