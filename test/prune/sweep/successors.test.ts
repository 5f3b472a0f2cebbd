/** A service that takes over the volume of a deleted or stopped one. */
import { describe, expect, it } from 'vitest'
import { mentions } from '../../support/mentions.ts'
import { backup, day, db, deployed, pin, pinned, pruneFirst } from './database-world.ts'

describe('the successor of a deleted service', { timeout: 120_000 }, () => {
  it('is refused unless its constraints admit only the node with the data', async () => {
    const w = await deployed()
    w.fake.take('service', 'pg_db')
    await w.restart()
    for (const [postgres, notes] of [
      [db, [mentions('refused', pin)]],
      [pinned('node.role == worker'), [mentions('refused', pin)]],
      [pinned('node.role == manager'), [mentions('refused', 'replace', 'host-node2')]],
      [pinned('node.labels.disk == ssd'), [mentions('refused', 'admit no node')]],
      [pinned('node.hostname == host-node3'), [mentions('warning', 'pinned to node host-node3')]],
      [pinned('Node.Labels.Disk==SSD'), []],
      [pinned('node.role != manager', 'node.id != node3'), []],
      [{ ...db, deploy: { mode: 'global' } }, []],
    ])
      expect(await w.plan({ postgres })).toEqual(notes)
    expect(await w.plan({ db }, 'store')).toEqual([mentions('refused', pin)])
    expect(await w.plan({ db })).toEqual([mentions('warning', pin)])
  })

  it.each([
    ['a remote volume', { data: { driver: 'rexray' } }, []],
    ['an external volume', { data: { external: true } }, [mentions('warning', 'external', pin)]],
    ['an unknown node', { tasks: [] }, [mentions('warning', 'unknown')]],
    ['a node that has left', { tasks: [{ node: 4 }] }, [mentions('warning', 'left the Swarm')]],
    ['two nodes', { tasks: [{ node: 2 }, { node: 3 }] }, [mentions('refused', 'add "node.hostname != host-node1"')]],
    ['a dropped sidecar on another node', { services: { db, backup: { ...db, image: 'backup:1' } } }, [mentions('refused', pin)]],
  ])('is planned for %s', async (_, options, notes) => {
    const w = await deployed(options)
    for (const name of w.names('pg_').filter(w.service)) w.fake.take('service', name)
    await w.pass()
    expect(await w.plan({ postgres: db })).toEqual(notes)
  })

  it('is told of an older copy of the volume, and of a predecessor that a revert could move', async () => {
    const w = await deployed()
    const refusal = async () => (await w.plan({ postgres: db }))[0]
    expect(await refusal()).toMatch(/host-node2[^;]*; pin pg_db there too/)
    w.fake.tasks.set('pg_db', [{ node: 1 }])
    await w.pass()
    await w.pass(1, 30 * day)
    expect(await refusal()).toContain('node host-node2 has also had that volume')
    w.commit({ db: pinned('node.hostname == host-node1') })
    await w.pass()
    expect(await refusal()).not.toContain('a revert')
  })

  it('follows the database, not a sidecar that was added later on another node', async () => {
    const w = await deployed()
    w.commit({ db, backup })
    await w.runOn('pg_backup', 3)
    expect(await w.notes()).toEqual([mentions('pg_backup started on node host-node3', pin)])
    for (const name of ['pg_db', 'pg_backup']) w.fake.take('service', name)
    const sidecarCopy = mentions('warning', 'pg_backup moved')
    expect(await w.plan({ postgres: pinned('node.labels.Disk == ssd') })).toEqual([sidecarCopy])
    expect(await w.plan({ postgres: db })).toEqual([mentions('refused', pin), sidecarCopy])
  })

  it('is refused once for each volume when a database is split off with its sidecar', async () => {
    const w = await deployed()
    w.commit({ db, backup })
    await w.runOn('pg_backup', 2)
    expect(await w.plan({ db, backup }, 'store')).toEqual([
      mentions('refused: services store_', 'take over volume pg_data', pin, 'store_backup, store_db'),
      mentions('refused: services store_', 'would write', '"docker service rm pg_backup pg_db"'),
    ])
  })

  it('follows its namesake in a renamed release, not a sidecar of the same image', async () => {
    const w = await deployed({ services: { db, dump: db } })
    w.fake.take('service', 'pg_db')
    expect(await w.plan({ db }, 'store')).toEqual([mentions(pin), mentions('docker service rm pg_dump')])
  })

  it('is sent to the last node of a service that moved and returned, and is refused if the nodes cannot be listed', async () => {
    const w = await deployed()
    for (const node of [3, 2]) {
      w.fake.tasks.set('pg_db', [{ node }])
      await w.pass()
    }
    w.fake.take('service', 'pg_db')
    expect(await w.plan({ postgres: db })).toEqual([mentions(pin)])
    w.wire.before = (call) => call === 'GET /nodes' && Promise.reject(new Error('no leader'))
    expect(await w.plan({ main: db })).toEqual([mentions('refused', 'no leader')])
  })

  it('keeps a warning for 30 days after it starts on another node', async () => {
    const w = await deployed()
    w.fake.take('service', 'pg_db')
    w.commit({ postgres: pinned('node.id == node1') })
    await w.pass()
    expect((await w.shown()).releases[0].notes).toMatchObject([{ topic: 'volume', text: mentions('host-node1', 'host-node2') }])
    await w.pass(2, 15 * 86_400_000)
    expect((await w.shown()).releases[0].notes).toEqual([])
  })
})

describe('a service that is declared at zero', { timeout: 120_000 }, () => {
  const atZero = { ...db, deploy: { replicas: 0 } }

  it('keeps its successor on the node with the data', async () => {
    const w = await deployed()
    expect(await w.plan({ db, postgres: db })).toEqual([])
    expect(await w.plan({ db: atZero, postgres: db })).toEqual([mentions('refused', pin), mentions('in an earlier commit')])
    w.commit({ db: atZero })
    await w.pass()
    w.commit({ db: atZero, postgres: db })
    await w.pass()
    expect([w.replicas('pg_postgres'), (await w.shown()).error]).toEqual([undefined, mentions(pin)])
    expect(await w.plan({ db: atZero, postgres: pinned('node.hostname == host-node2') })).toEqual([])
  })

  it('does not block the return of another service', async () => {
    const w = await deployed({ services: { db, worker: db } })
    w.commit({ db: atZero, worker: atZero })
    await w.pass()
    expect(await w.plan({ db, worker: atZero })).toEqual([mentions('warning', pin)])
  })
})

it('stops nothing under pruneFirst until the successor is pinned', { timeout: 120_000 }, async () => {
  const w = await deployed({ policy: pruneFirst })
  w.commit({ postgres: db })
  await w.pass(4)
  expect([w.replicas('pg_db'), (await w.shown()).error]).toEqual([1, mentions(pin)])
  const postgres = pinned('node.hostname == host-node2')
  w.fake.tasks.set('pg_postgres', [{ node: 2 }])
  w.commit({ postgres })
  await w.pass(5)
  expect([w.replicas('pg_db'), w.replicas('pg_postgres')]).toEqual([undefined, 1])
  expect(await w.plan({ postgres, backup: { ...db, image: 'backup:1' } })).toEqual([])
})
