/** Spot in a small subscription, with the default sizes: 3 addresses, and a refused VM keeps its NIC and address for 180 s. */
import { describe, expect, it, vi } from 'vitest'
import { addHold } from '../../../src/engine/admin/index.ts'
import { context } from '../../../src/plugin/conformance/request.ts'
import { refusal } from '../../support/azure/fake.ts'
import { groupOf } from '../../support/azure/server.ts'
import { root } from '../../support/engine.ts'
import { rowsOfTier, tier } from '../../support/tiers.ts'
import { azureDirect, azureEngine, azureWorld } from './support.ts'

const withFallback = { spot: true, spotFallback: true }
const launches = (w) => w.calls.flatMap(({ body }) => (body?.properties?.hardwareProfile ? (body.properties.priority ?? 'Regular') : []))
const addresses = (w) => w.leftovers().filter((name) => name.endsWith('-pip'))
const sixTimes = Array(6).fill('Spot')

const paid = (w, lowPriorityCores) => {
  w.fake.hasSpot = true
  w.fake.quotas.lowPriorityCores = lowPriorityCores
}
const subscriptions = {
  'is a trial': () => {},
  'has no spot quota': (w) => paid(w, 0),
  'is refused spot capacity': (w) => {
    // The fake's own refusal reserves the NIC, and only its answer is replaced.
    w.inject(({ body }, forward) => body?.properties?.priority === 'Spot' && forward() && refusal(409, 'SkuNotAvailable'))
  },
}

describe('with a coordinator', () => {
  const open = async (subscription, settings = withFallback) => {
    const w = await azureEngine(settings)
    w.useNewAccount()
    w.fake.lag = 0
    subscriptions[subscription](w)
    // The reservations follow the engine's clock.
    w.inject(async () => {
      const now = await w.store.now()
      w.fake.now = () => now
    })
    return w
  }

  it.each([
    ['has no spot quota', ['Spot']],
    ['is refused spot capacity', sixTimes],
  ])('gets one on-demand VM and keeps no spare address if the subscription %s', async (subscription, refused) => {
    const w = await open(subscription)
    const { state, spotFallback, cloudID } = await w.lease()
    expect([state, spotFallback, launches(w)]).toEqual(['active', true, [...refused, 'Regular']])
    expect(w.fake.named(cloudID).properties.hardwareProfile.vmSize).toBe(w.config.types[0])
    await w.leaves(groupOf(cloudID))
    expect(await w.findings()).toEqual([])
  })

  it('falls back when spot VMs are accepted and then fail to be allocated', async () => {
    const w = await open('is a trial')
    paid(w, 3)
    w.fake.allocationError = ({ properties }) =>
      properties.priority === 'Spot' ? { code: 'AllocationFailed', message: 'None.' } : undefined
    const { state, spotFallback, cloudID } = await w.lease()
    expect([state, spotFallback]).toEqual(['active', true])
    await w.leaves(groupOf(cloudID))
  })

  it("waits for the address of another lease's refused VM, and says so", async () => {
    const w = await open('is a trial')
    await w.lease()
    const { id } = await w.start()
    await w.when(id, ({ progress }) => progress?.startsWith('waiting for a public address'))
    expect(await w.when(id, ({ state }) => state !== 'provisioning')).toMatchObject({ state: 'active' })
    expect(launches(w)).toEqual(['Spot', 'Regular', 'Spot', 'Regular'])
  })

  it.each([
    ['cannot be deleted', (w) => w.refuse(/^DELETE /, 403, 'AuthorizationFailed')],
    ['are on hold', (w, targetID) => addHold(w.engine.context, root, { targetType: 'lease', targetID, reason: 'debugging' })],
  ])('does not wait for addresses that %s', async (_, block) => {
    const w = await open('is a trial')
    w.fake.quotas.publicIPAddresses = 2
    await block(w, (await w.lease()).id)
    expect(await w.lease()).toMatchObject({ failureCode: 'quota', failureError: expect.stringContaining('more public IP addresses') })
  })

  it("stops at a refusal for the total quota, and names that quota and the owner's leases", async () => {
    const w = await open('is a trial', {})
    Object.assign(w.fake.quotas, { cores: 4, publicIPAddresses: 10 })
    for (const slug of ['one', 'two']) await w.lease({ slug })
    const before = launches(w).length
    const { failureCode, failureError } = await w.lease()
    // The first size is refused for its family's quota.
    expect([failureCode, launches(w).length - before]).toEqual(['quota', 2])
    expect(failureError).toMatch(/Total Regional Cores quota.*Your other leases on this backend: one, two$/)
  })

  it("tries the other sizes after a family's quota, and a smaller or unknown one after the total", async () => {
    const types = ['Standard_D4s_v5', 'Standard_E4s_v5', 'Standard_F8s_v2', 'Standard_D11_v2', 'Standard_B2s']
    const w = await open('is a trial', { types })
    w.fake.quotas.publicIPAddresses = 10
    const tried = []
    w.inject(({ body }) => {
      const size = body?.properties?.hardwareProfile?.vmSize
      if (size === undefined) return undefined
      const title = tried.push(size) === 1 ? 'standardDSv5Family Cores' : 'Total Regional Cores'
      return refusal(409, 'OperationNotAllowed', `It results in exceeding approved ${title} quota. Additional Required: ${tried.length}`)
    })
    const { failureError } = await w.lease()
    expect(tried).toEqual(types.toSpliced(2, 1))
    expect(failureError.match(/approved .*? quota|\n/g)).toEqual([
      'approved standardDSv5Family Cores quota',
      'approved Total Regional Cores quota',
    ])
  })

  it('advises spot=false after one refusal if there is no fallback', async () => {
    const w = await open('is a trial', { spot: true })
    expect(await w.lease()).toMatchObject({ failureCode: 'spot_unavailable', failureError: expect.stringContaining('--set spot=false') })
    expect(launches(w)).toEqual(['Spot'])
    const checks = await w.provider.doctor(w.config, context())
    expect(checks.find(({ name }) => name === 'azure: quota').remedy).toContain('spot=false')
  })
})

describe('in direct mode', () => {
  const open = async (subscription) => {
    const w = await azureWorld()
    w.useNewAccount()
    w.fake.lag = 0
    subscriptions[subscription](w)
    return { w, cli: await azureDirect(w, withFallback) }
  }

  it.each(
    rowsOfTier([
      ['is a trial', 3, ['Spot']],
      ['is refused spot capacity', 10, sixTimes],
    ]),
  )('deletes the spare addresses in the next command that Azure allows, if the subscription %s', async (subscription, most, refused) => {
    const { w, cli } = await open(subscription)
    w.fake.quotas.publicIPAddresses = most
    expect(await cli('warmup --backend azure --slug box --idle 1h')).toMatchObject({ status: 0 })
    expect(launches(w)).toEqual([...refused, 'Regular'])
    expect(await cli('heartbeat box')).toMatchObject({ status: 0 })
    expect(addresses(w)).toHaveLength(refused.length + 1)
    const now = vi.mocked(Date.now).getMockImplementation()
    vi.mocked(Date.now).mockImplementation(() => now() + 200_000)
    expect(await cli('heartbeat box')).toMatchObject({ status: 0 })
    expect(w.leftovers()).toEqual(groupOf([...w.fake.launches.keys()][0]).toSorted())
  })

  it.runIf(tier === 'release')('outlasts six refusals with three addresses', async () => {
    const { w, cli } = await open('is refused spot capacity')
    expect(await cli('warmup --backend azure')).toMatchObject({ status: 0 })
    expect(launches(w)).toEqual([...sixTimes, 'Regular'])
  })

  it("deletes an idle lease's spare address when a later create needs it", async () => {
    const { w, cli } = await open('is a trial')
    expect(await cli('warmup --backend azure --slug first')).toMatchObject({ status: 0 })
    expect(await cli('warmup --backend azure --slug second')).toMatchObject({ status: 0 })
    expect(launches(w)).toEqual(['Spot', 'Regular', 'Spot', 'Regular'])
    expect(w.deletes().filter((name) => !/-(?:nic|pip)$/.test(name))).toEqual([])
    for (const slug of ['first', 'second']) expect(await cli(`stop ${slug}`)).toMatchObject({ status: 0 })
    expect(w.leftovers()).toEqual([])
  })
})
