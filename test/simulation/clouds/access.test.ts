import { expect, it } from 'vitest'
import { asksForSshKey } from '../../../src/model/provision/machine.ts'
import { createFleet } from '../../../src/engine/admin/index.ts'
import { accessTo, createHeartbeat, releaseLease } from '../../../src/engine/leases/index.ts'
import type { CreateRequest } from '../../../src/providers/contract.ts'
import { ann, root } from '../../support/engine.ts'
import { eachStore } from '../../support/stores.ts'
import { until } from '../../support/until.ts'
import { requestKey } from '../cases/support.ts'
import { cloudCases, give, publicKey, report, request, settled } from './support.ts'

const address = { host: '192.0.2.1', port: 22, user: 'ci', folder: '/work' }
const sshPublicKey = publicKey()

eachStore('access to an SSH box', (open) => {
  const start = cloudCases(open)
  const overSsh = async () => {
    const one = await start({}, { ssh: true, access: undefined as never })
    const requests: CreateRequest[] = []
    one.hooks.create = (made, real) => (requests.push(made), real())
    report(one, () => ({ address }))
    return { one, requests, access: (id: string) => accessTo(one.engine.context, ann, id) }
  }

  it('pins a host key of its own, and passes the lease token on entry instead of at creation', async () => {
    const { one, requests, access } = await overSsh()
    const lease = await settled(one, await request(one, { sshPublicKey: `${sshPublicKey} ann@laptop\n` }))
    await request(one, { sshPublicKey })
    const [first, second] = requests
    const answer = await access(lease.id)
    expect(answer.access).toEqual({ kind: 'ssh', ...address, hostKey: first?.ssh?.hostKey.publicKey })
    expect(first?.ssh?.authorizedKey).toBe(sshPublicKey)
    expect(first?.ssh?.hostKey).not.toEqual(second?.ssh?.hostKey)
    expect(answer.holder?.leaseToken).toMatch(/^lht_/)
    expect(JSON.stringify(first)).not.toContain('lht_')
    expect(JSON.stringify(await one.attemptOf(lease))).not.toContain('PRIVATE')
  })

  it('is not ready without an address', async () => {
    const { one, access } = await overSsh()
    one.hooks.read = undefined
    const lease = await request(one, { sshPublicKey })
    await one.advanceInSteps(5, 10)
    await expect(access(lease.id)).rejects.toMatchObject({ code: 'lease_not_ready' })
    report(one, () => ({ address }))
    expect((await settled(one, lease)).state).toBe('active')
  })

  it.each([undefined, 'ssh-rsa AAAAB3NzaC1yc2E', `command="x" ${sshPublicKey}`, `${sshPublicKey} a\n${publicKey(2)}`])(
    'refuses the public key %j',
    async (key) => {
      const { one } = await overSsh()
      await expect(request(one, { sshPublicKey: key })).rejects.toThrow(/^sshPublicKey: .*Ed25519/)
    },
  )

  it('marks a missing key with a detail, and a malformed key without it', async () => {
    const { one } = await overSsh()
    const [missing, malformed] = [await request(one).catch((e) => e), await request(one, { sshPublicKey: 'x' }).catch((e) => e)]
    expect(missing).toMatchObject({ code: 'bad_request', status: 400, details: { missingField: 'sshPublicKey' } })
    expect([asksForSshKey(missing.details), asksForSshKey(malformed.details)]).toEqual([true, false])
  })

  it('compares the key on a replay, but only where it is used', async () => {
    const { one } = await overSsh()
    const [first, second] = [requestKey(), requestKey()]
    await request(one, { createAttemptID: first, sshPublicKey })
    await expect(request(one, { createAttemptID: first, sshPublicKey: publicKey(2) })).rejects.toMatchObject({ code: 'lease_id_conflict' })
    give(one, { ssh: undefined as never })
    const { id } = await request(one, { createAttemptID: second })
    expect((await request(one, { createAttemptID: second, sshPublicKey })).id).toBe(id)
  })

  it('follows a changed address after a heartbeat', async () => {
    const { one, access } = await overSsh()
    const lease = await settled(one, await request(one, { sshPublicKey }))
    const before = (await access(lease.id)).access
    give(one, { refreshAccess: async () => ({ warning: null, address: { ...address, host: '192.0.2.2' } }) })
    await createHeartbeat(one.engine.context)(ann, lease.id, {})
    await until(async () => JSON.stringify(await access(lease.id)).includes('192.0.2.2'), 'the address is stored')
    expect((await access(lease.id)).access).toEqual({ ...before, host: '192.0.2.2' })
  })

  it.each([
    ['has terminated', (one, id) => one.cloud.end(id, { spot: true }), 'failed'],
    ['is terminating', (one) => report(one, () => ({ existence: 'going', endReason: 'Server.SpotInstanceTermination' })), 'failed'],
    ['has only stopped', (one) => report(one, () => ({ readiness: 'failed', endReason: 'Server.SpotInstanceShutdown' })), 'active'],
  ])('is checked at once by a refresh if the provider %s the machine', async (_, interrupt, state) => {
    const { one } = await overSsh()
    const lease = await settled(one, await request(one, { sshPublicKey }))
    interrupt(one, lease.cloudID)
    give(one, { refreshAccess: async () => ({ warning: 'it is not running' }) })
    await accessTo(one.engine.context, ann, lease.id, true)
    expect(await one.leaseView(lease.id)).toMatchObject({ state, failureError: state === 'failed' ? expect.stringMatching(/spot/i) : null })
  })

  it("grants the holder's key when a fleet hands a box out, retries that, and never reuses the box", async () => {
    const { one, requests } = await overSsh()
    const granted: string[] = []
    give(one, {
      async grant({ nativeId }, key) {
        if (granted.push(`${nativeId} ${key}`) === 1) throw new Error('not now')
      },
    })
    await createFleet(one.engine.context, root, { name: 'ci', size: 1 })
    await one.advanceInSteps(2, 5)
    expect([requests[0]?.ssh?.authorizedKey, granted]).toEqual([null, []])
    const lease = await request(one, { fleet: 'ci', ttlSeconds: 600, sshPublicKey })
    await one.advanceInSteps(4, 5)
    expect(granted).toEqual(Array(2).fill(`${lease.cloudID} ${sshPublicKey}`))
    await releaseLease(one.engine.context, ann, lease.id, {})
    await one.advanceInSteps(4, 5)
    expect(one.isRunning(lease.cloudID ?? '')).toBe(false)
    expect(one.running()).toHaveLength(1)
  })
})
