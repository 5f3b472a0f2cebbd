import { expect, it } from 'vitest'
import { addPlaces, placesOn } from '../../../src/store/prune/volumes.ts'
import { eachStore } from '../../support/stores.ts'

const place = (uid: string) => ({ uid, nodeId: 'node1', volume: `${uid}_data`, hostname: null })

eachStore('the recorded volume locations', (open) => {
  it('are read only for the requested releases, not for all that a Swarm ever had', async () => {
    const store = await open()
    await store.write((tx) => addPlaces(tx, 'one', ['a', 'b', 'departed'].map(place)))
    await store.write((tx) => addPlaces(tx, 'another', [place('a')]))
    expect(await store.read((session) => placesOn(session, 'one', ['a', 'b']))).toEqual([place('a'), place('b')])
  })
})
