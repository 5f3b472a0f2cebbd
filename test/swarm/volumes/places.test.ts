import { expect, it } from 'vitest'
import { lastRunsOn, saveLastRun } from '../../../src/store/swarm/last-runs.ts'
import { addPlaces, placesOn } from '../../../src/store/swarm/volumes.ts'
import { eachStore } from '../../support/stores.ts'

const place = (uid: string) => ({ uid, nodeId: 'node1', volume: `${uid}_data`, hostname: null })

eachStore('the recorded volume locations', (open) => {
  it('are read only for the requested releases, not for all that a Swarm ever had', async () => {
    const store = await open()
    await store.write((tx) => addPlaces(tx, 'one', ['a', 'b', 'departed'].map(place)))
    await store.write((tx) => addPlaces(tx, 'another', [place('a')]))
    expect(await store.read((session) => placesOn(session, 'one', ['a', 'b']))).toEqual([place('a'), place('b')])
  })

  it('replace a last run only if it is still the one that was read', async () => {
    const store = await open()
    const [first, second, third] = ['a', 'b', 'c'].map((node) => ({ volume: 'data', service: 'db', nodeIds: [node] }))
    const save = (run, replaces?) => store.write((tx) => saveLastRun(tx, 'one', run, replaces))
    expect([await save(first), await save(third), await save(second, first), await save(third, first)]).toEqual([true, false, true, false])
    expect(await store.read((session) => lastRunsOn(session, 'one', ['data']))).toEqual([second])
  })
})
