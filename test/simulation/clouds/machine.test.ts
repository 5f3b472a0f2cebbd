import { describe, expect, it } from 'vitest'
import { createFleet } from '../../../src/engine/admin/index.ts'
import type { CreateRequest } from '../../../src/providers/contract.ts'
import { ann, root } from '../../support/engine.ts'
import { eachStore } from '../../support/stores.ts'
import { requestKey } from '../cases/support.ts'
import { cloudCases, request } from './support.ts'

const machineChoices = () => ({ types: ['small', 'large'], images: ['ubuntu'], maxDiskGB: 100, spot: true as const })

eachStore('choosing a machine', (open) => {
  const start = cloudCases(open)
  const watched = async (traits = { machineChoices }) => {
    const one = await start({}, traits)
    const requests: CreateRequest[] = []
    one.hooks.create = (made, real) => (requests.push(made), real())
    return { one, requests }
  }

  it('passes the choice to the provider, and shows it on the lease', async () => {
    const { one, requests } = await watched()
    const machine = { type: 'large', image: 'ubuntu', region: 'sim-b', diskGB: 100, spot: true }
    expect(await request(one, { machine })).toMatchObject({ state: 'active', location: 'sim-b', machine })
    expect(requests).toMatchObject([{ location: 'sim-b', machine }])
  })

  it.each([
    [{ type: 'huge' }, /does not list type "huge"; choose one of small, large/],
    [{ image: 'mine' }, /does not list image "mine"/],
    [{ diskGB: 101 }, /up to 100 GB/],
  ])('allows %j only for admins', async (machine, message) => {
    const { one, requests } = await watched()
    await expect(request(one, { machine }, ann)).rejects.toMatchObject({ code: 'forbidden', message: expect.stringMatching(message) })
    expect(requests).toEqual([])
    expect((await request(one, { machine }, root)).state).toBe('active')
  })

  it.each([
    [{ region: 'mars' }, /no region "mars"; choose one of sim-a, sim-b/],
    [{ type: 'small' }, /has no type option/],
    [{ spot: true }, /has no spot option/],
  ])('refuses %j on a backend that lacks it, even for admins', async (machine, message) => {
    const one = await start()
    await expect(request(one, { machine }, root)).rejects.toMatchObject({ code: 'bad_request', message: expect.stringMatching(message) })
  })

  it('accepts onDemand on a backend without spot, and refuses it together with spot', async () => {
    expect((await request(await start(), { machine: { onDemand: true } }, ann)).state).toBe('active')
    const both = request((await watched()).one, { machine: { onDemand: true, spot: true } })
    await expect(both).rejects.toMatchObject({ code: 'bad_request', message: expect.stringContaining('both spot and on-demand') })
  })

  it('compares the choice when a create is replayed', async () => {
    const { one } = await watched()
    const createAttemptID = requestKey()
    const { id } = await request(one, { createAttemptID, machine: { type: 'small', image: 'ubuntu' } })
    expect((await request(one, { createAttemptID, machine: { spot: false, image: 'ubuntu', type: 'small' } })).id).toBe(id)
    await expect(request(one, { createAttemptID, machine: { type: 'large' } })).rejects.toMatchObject({ code: 'lease_id_conflict' })
  })

  describe('in a fleet', () => {
    it.each([0, 1])("uses the fleet's machine, with %d boxes ready", async (size) => {
      const { one, requests } = await watched()
      const { fleet } = await createFleet(one.engine.context, root, { name: 'ci', size, machine: { type: 'huge' } })
      await one.advance(0)
      expect([fleet.machine, (await request(one, { fleet: 'ci' })).machine]).toEqual([{ type: 'huge' }, { type: 'huge' }])
      expect(new Set(requests.map(({ machine }) => machine.type))).toEqual(new Set(['huge']))
      await expect(request(one, { fleet: 'ci', machine: { type: 'small' } })).rejects.toThrow(/determines its machines/)
    })

    it('refuses a workdir', async () => {
      const { one } = await watched()
      const creating = createFleet(one.engine.context, root, { name: 'ci', size: 1, machine: { workdir: '/app' } })
      await expect(creating).rejects.toThrow('a fleet cannot have a workdir')
    })

    it('limits an operator as it does a user', async () => {
      const { one } = await watched()
      const fleet = { name: 'ci', size: 1, machine: { type: 'huge' } }
      await expect(createFleet(one.engine.context, { ...root, role: 'operator' }, fleet)).rejects.toMatchObject({ code: 'forbidden' })
    })
  })

  it('refuses labels that the provider would reject, before anything is reserved', async () => {
    const one = await start({}, { labelProblem: (labels) => (/[A-Z]/.test(JSON.stringify(labels)) ? 'use lower case only' : null) })
    await expect(request(one, { labels: { team: 'Web' } })).rejects.toThrow('labels: use lower case only')
    await expect(createFleet(one.engine.context, root, { name: 'ci', size: 1, labels: { team: 'Web' } })).rejects.toThrow(/lower case/)
    expect(await one.store.read(({ db }) => db.selectFrom('ledger').select('ref').execute())).toEqual([])
    expect((await request(one, { labels: { team: 'web' } })).state).toBe('active')
  })
})
