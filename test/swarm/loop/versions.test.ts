/** Editing the file of a config or secret gives it a versioned name, on a fake Swarm. */
import { describe, expect, it } from 'vitest'
import { pruneWorld, shop, wholeShop } from '../../support/prune-sweeps.ts'
import { writesOn } from '../../support/prune-world.ts'

const versioned = (base) => expect.stringMatching(`^${base}-[0-9a-f]{12}$`)
const mounts = (w) => {
  const { Configs, Secrets } = w.service('shop_app').spec.TaskTemplate.ContainerSpec
  return Object.fromEntries([...Configs, ...Secrets].map((one) => [one.File.Name, one.ConfigName ?? one.SecretName]))
}
const edited = (change) => {
  const compose = JSON.parse(shop['shop.yml'])
  change(compose)
  return { 'shop.yml': JSON.stringify(compose) }
}
const pruning = { apps: [{ name: 'shop', policy: { pruneResources: true } }] }

describe('an edited config or secret', { timeout: 120_000 }, () => {
  it('gets a new name at the same mount path; the other keeps its name, and nothing is pruned by default', async () => {
    const w = await pruneWorld()
    const [[confPath], [keyPath]] = Object.entries(mounts(w))
    w.repo.commit({ 'conf.txt': 'b' })
    await w.pass()
    expect(mounts(w)).toEqual({ [confPath]: versioned('shop_conf'), [keyPath]: 'shop_key' })
    w.repo.commit({ 'key.txt': 'hunter3' })
    await w.pass()
    const now = mounts(w)
    expect(now).toEqual({ [confPath]: versioned('shop_conf'), [keyPath]: versioned('shop_key') })
    const from = w.fake.calls.length
    await w.restart()
    await w.pass(4)
    expect(writesOn(w.fake, from)).toEqual([])
    expect(await w.prune().service.application('shop')).toMatchObject({ sync: 'synced', drift: 'none', error: null })
    expect(new Set(w.names())).toEqual(new Set([...wholeShop, ...Object.values(now)]))
  })

  it('names a config by its content, and a secret by a digest that another installation cannot compute', async () => {
    const names = async () => {
      const w = await pruneWorld()
      w.repo.commit({ 'conf.txt': 'b', 'key.txt': 'hunter3' })
      await w.pass()
      return Object.values(mounts(w))
    }
    const [one, other] = [await names(), await names()]
    expect(one[0]).toBe(other[0])
    expect(one[1]).not.toBe(other[1])
  })

  it('loses its old versions under pruneResources, but never the current one, even if no service mounts it', async () => {
    const files = edited((compose) => void (compose.configs.spare = { file: 'spare.txt' }))
    const w = await pruneWorld({ ...pruning, files: { ...files, 'spare.txt': '1' } })
    w.repo.commit({ 'spare.txt': '2' })
    await w.pass()
    const [, second] = w.names('shop_spare')
    w.repo.commit({ 'spare.txt': '1' })
    await w.pass(5)
    await w.restart()
    await w.pass(5)
    expect(w.names('shop_spare')).toEqual([versioned('shop_spare')])
    expect(w.wire.deleted.toSorted()).toEqual(['shop_spare', second])
  })

  it('keeps an explicit name, and is refused', async () => {
    const w = await pruneWorld({ files: edited((compose) => void (compose.configs.conf.name = 'shop_conf')) })
    w.repo.commit({ 'conf.txt': 'b' })
    await w.pass()
    expect((await w.prune().service.application('shop')).error).toMatch(/config shop_conf: .*immutable/)
    expect(w.names()).toEqual(wholeShop)
  })

  it('stays within 64 characters, also beside a name with the same beginning', async () => {
    const [a, b] = ['a', 'b'].map((end) => `${'x'.repeat(58)}${end}`)
    const files = edited((compose) => Object.assign(compose.configs, { [a]: { file: 'a.txt' }, [b]: { file: 'b.txt' } }))
    const w = await pruneWorld({ files: { ...files, 'a.txt': '1', 'b.txt': '1' } })
    w.repo.commit({ 'a.txt': '2' })
    await w.pass(2)
    expect(w.names('shop_x').map((name) => name.length)).toEqual([64, 64, 64])
  })
})
