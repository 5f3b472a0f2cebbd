import { expect, it } from 'vitest'
import { addBackend, createFleet } from '../../src/engine/admin/index.ts'
import { updateBackend } from '../../src/engine/admin/backends/update.ts'
import { createDeclarations } from '../../src/engine/admin/backends/declared.ts'
import { accessTo, createLease, releaseLease } from '../../src/engine/leases/index.ts'
import { parseFleets } from '../../src/model/settings/declared.ts'
import { drain } from '../support/drain.ts'
import { ann, leaseWhen, manualEngine, root } from '../support/engine.ts'
import { wipingProvider } from '../support/scripted-provider.ts'
import { advance, eachStore } from '../support/stores.ts'

eachStore('a setup script', (open) => {
  const begin = async (more = { runsSetup: true }) => {
    const [provider, setups] = [Object.assign(wipingProvider(), more), []]
    provider.onCreate = ({ setup }) => void setups.push(setup)
    const engine = await manualEngine(await open(), provider)
    const add = (setup) => addBackend(engine.context, root, { name: 'lab', provider: provider.name, config: { setup } })
    const lease = async (input) =>
      leaseWhen(engine, (await createLease(engine.context, ann, input)).lease.id, ({ state }) => state === 'active')
    const folderOf = async ({ id }) => (await accessTo(engine.context, ann, id)).setupFolder
    return { engine, context: engine.context, setups, add, lease, folderOf }
  }

  it('stays with the boxes that were created with it', async () => {
    const { context, setups, add, lease, folderOf } = await begin()
    await add('install make')
    const before = await lease({ backend: 'lab' })
    await updateBackend(context, root, 'lab', { config: { setup: null } })
    const after = await lease({ backend: 'lab' })
    expect(setups).toEqual([{ folder: await folderOf(before), program: expect.stringContaining('install make') }, undefined])
    expect(await folderOf(after)).toBeUndefined()
  })

  it.each([
    ['of the backend', 'of the fleet', 'of the fleet', 'gone'],
    ['of the backend', undefined, 'of the backend', 'gone'],
    [undefined, undefined, undefined, 'returned'],
  ])('runs in a pool, whose boxes are then not wiped: %s, %s', async (ofBackend, setup, script, end) => {
    const { engine, context, setups, add, lease, folderOf } = await begin()
    await add(ofBackend)
    await createFleet(context, root, { name: 'ci', backend: 'lab', size: 1, setup })
    await drain(engine)
    // A box with a script is ready only after its first check.
    await advance(context.store, 10_000)
    await drain(engine)
    expect(setups.map((one) => /of the \w+/.exec(one?.program)?.[0])).toEqual([script])
    const taken = await lease({ fleet: 'ci' })
    expect(await folderOf(taken)).toBe(setups[0]?.folder)
    await releaseLease(context, ann, taken.id, {})
    await leaseWhen(engine, taken.id, ({ cleanup }) => cleanup.state === end)
  })

  it('of a declared fleet cannot change', async () => {
    const { context } = await begin()
    const problems = async (setup) => {
      await createDeclarations(context, [], parseFleets(JSON.stringify({ ci: { size: 0, setup } })))()
      return [...context.unapplied.values()]
    }
    expect([await problems('a'), await problems('a'), await problems('b')]).toEqual([[], [], [expect.stringContaining('not setup')]])
  })

  it.each([
    [{}, 'true', 'cannot run a setup script'],
    [undefined, 'é'.repeat(2049), 'has 4098 bytes'],
    [undefined, ' ', 'must be the text'],
    [undefined, ['true'], 'must be the text'],
  ])('is refused: %#', async (provider, setup, message) => {
    const { context, add } = await begin(provider)
    await expect(add(setup)).rejects.toThrow(message)
    await expect(createFleet(context, root, { name: 'ci', size: 1, setup })).rejects.toThrow(message)
  })
})
