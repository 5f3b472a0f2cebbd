/** The stack of the release `db` is pruned, and its volume waits. */
import { describe, expect, it } from 'vitest'
import { notWell } from '../../../src/cli/swarm/text.ts'
import { shortReceiptText } from '../../../src/cli/output/receipt-text.ts'
import { readReceipt } from '../../../src/engine/receipt/index.ts'
import { addHold } from '../../../src/engine/admin/index.ts'
import { iso } from '../../../src/lib/iso-time.ts'
import { defaultLimits } from '../../../src/model/sweep/limits.ts'
import { wire } from '../../../src/swarm/wire.ts'
import { root } from '../../support/engine.ts'
import { openTestRepository } from '../../support/git.ts'
import { mentions } from '../../support/mentions.ts'
import { volumeWorld } from '../../support/prune-volumes.ts'
import { compose, releaseFile, toldOf } from '../../support/prune-world.ts'

const day = 86_400_000
const policy = { prune: true, pruneVolumes: true }
const crashed = [{ state: 'failed', desiredState: 'shutdown' }]
const onFirstNode = { placement: { constraints: ['node.hostname == host-node1'] } }
const releases = (all) => ({ 'db.releases.yaml': releaseFile(all) })

const deployed = async (pruning = {}, more = {}) => {
  const files = { ...releases({ db: { wave: 1 }, api: {} }), 'api.yml': compose(), ...more }
  const w = await volumeWorld({ files, pruning: { volumeGraceMs: 7 * day, ...pruning } })
  w.declare({ name: 'db', policy })
  return {
    ...w,
    item: async () => (await w.prune().service.explain('db_data'))[0],
    receipt: async () => shortReceiptText({ fields: String }, await readReceipt(w.context, root, 'db')),
    async drop() {
      w.repo.commit(releases({ api: {} }))
      await w.pass(3)
    },
  }
}

const retained = async (pruning = {}, files = {}) => {
  const w = await deployed(pruning, files)
  await w.drop()
  expect([w.names('db_'), await w.stages()]).toEqual([[], ['db retaining']])
  return w
}

describe('a volume that outlives its release', { timeout: 120_000 }, () => {
  it('is not called kept for another dropped release that mounted it', async () => {
    const user = JSON.stringify({
      services: { job: { image: 'backup:1', volumes: ['data:/data'], deploy: onFirstNode } },
      volumes: { data: { name: 'db_data' } },
    })
    const w = await deployed({}, { 'other.releases.yaml': releaseFile({ user: {}, web: {} }), 'user.yml': user, 'web.yml': compose() })
    w.declare({ name: 'db', policy }, { name: 'other', more: { allow: { volumes: ['db_data'] } } })
    await w.pass(2)
    w.repo.commit({ 'other.releases.yaml': releaseFile({ web: {} }) })
    await w.pass(2)
    const notes = async () => (await w.prune().service.explain('user')).flatMap((one) => one.notes)
    expect((await notes()).join()).toContain('db_data is kept')
    w.fake.take('service', 'user_job')
    await w.drop()
    await w.pass()
    expect([await w.stages(), (await notes()).join()]).toEqual([
      expect.arrayContaining(['db retaining']),
      expect.not.stringContaining('kept'),
    ])
  })

  it('waits until the announced date, through a restart and without a failure, fetch or call to a node', async () => {
    const w = await retained()
    const until = (await w.store.now()) + 7 * day
    expect(await w.item()).toMatchObject({
      nextAt: until,
      why: mentions(iso(until), 'declare release db again', 'on node host-node1', 'docker volume rm db_data'),
      forecast: { ends: [{ earliest: iso(until) }] },
    })
    const calls = []
    w.b.before = (call) => calls.push(call)
    const openRepository = (...given) => {
      const repository = openTestRepository(...given)
      return { ...repository, fetch: (...more) => calls.push('fetch') && repository.fetch(...more) }
    }
    // Without the setting, this world's short grace period means no wait for later removals.
    await w.restart({ volumeGraceMs: undefined }, { openRepository })
    await w.pass(1, 7 * day - 60_001)
    expect(new Set(calls.splice(0))).toEqual(new Set(['fetch']))
    await w.pass(1, 60_000)
    expect([calls, w.a.names(), notWell(wire(await w.prune().service.status()))]).toEqual([[], ['db_data'], []])
    await w.pass(1, 1)
    expect([calls[0], w.left(), w.records()]).toEqual(['fetch', ['', '', ''], []])
    const events = (await toldOf(w.store, 'db')).filter((code) => /prune|retained/.test(code))
    expect(events).toEqual(['application.volumes-retained', 'application.pruned'])
    expect(await w.receipt()).toContain('No action is needed')
  })

  it('is reused when the release returns, and waits in full after the next drop', async () => {
    const w = await retained()
    await w.pass(1, 6 * day)
    w.repo.commit(releases({ db: {}, api: {} }))
    expect((await w.prune().service.plan('db'))[0].plan.text).toEqual(mentions('db_data is reused', 'on node host-node1'))
    await w.pass(2)
    expect(w.service('db_app').labels).toEqual(w.labels)
    await w.drop()
    await w.pass(1, 6 * day)
    expect(w.a.names()).toEqual(['db_data'])
    await w.restart({ volumeGraceMs: day })
    expect(w.a.names()).toEqual([])
  })

  const mount = {
    Name: 'other',
    TaskTemplate: { ContainerSpec: { Image: 'x', Mounts: [{ Type: 'volume', Source: 'db_data', Target: '/d' }] } },
  }
  it.each([
    ['a hold', (w) => addHold(w.context, root, { targetType: 'resource', targetID: `swarm/${w.fake.clusterId}/db_data`, reason: 'data' })],
    ['a mount', (w) => w.byHand('service', mount)],
    ['a failure', (w) => w.fake.tasks.set('api_app', crashed)],
    ['the end of the opt-in', (w) => w.declare({ name: 'db', policy: { prune: true } })],
    ['a commit that no poll has seen', (w) => w.repo.commit(releases({ db: {}, api: {} }))],
  ])('is saved by %s in the last seconds', async (_, change) => {
    const w = await retained()
    await w.pass(1, 7 * day - 5000)
    await change(w)
    await w.pass(2, 5000)
    expect(w.a.names()).toEqual(['db_data'])
  })

  it('delays no earlier wave, and is not counted again when its application leaves', async () => {
    const w = await retained({ limits: { ...defaultLimits, perDay: 2 } })
    const { nextAt, removal } = await w.item()
    w.declare()
    await w.pass(3)
    expect([w.names('api_'), await w.item()]).toMatchObject([[], { nextAt, removal }])
    await w.pass(1, 7 * day)
    expect(w.a.names()).toEqual([])
  })

  it('delays no apply under pruneFirst', async () => {
    const w = await deployed()
    w.declare({ name: 'db', policy: { ...policy, pruneFirst: true } })
    w.repo.commit({ ...releases({ api: {}, next: {} }), 'next.yml': compose() })
    await w.pass()
    w.fake.tasks.set('api_app', crashed)
    await w.pass(3)
    expect([w.replicas('next_app'), await w.stages()]).toEqual([1, ['db retaining']])
  })

  it('keeps its override past the day and the commit', async () => {
    const w = await deployed()
    w.fake.tasks.set('api_app', crashed)
    await w.drop()
    await w.prune().service.letPass('db', { actor: root, reason: 'it is optional' })
    await w.pass(2)
    w.repo.commit({ 'other.txt': 'unrelated' })
    await w.pass(1, 7 * day)
    expect(w.a.names()).toEqual([])
  })
})

describe('what stays', { timeout: 120_000 }, () => {
  const again = async (w) => {
    w.repo.commit(releases({ db: {}, api: {} }))
    await w.pass(2)
  }

  it('is named at the drop if an earlier release created it', async () => {
    const w = await deployed()
    w.declare({ name: 'db', policy: { prune: true } })
    await w.drop()
    expect(await w.receipt()).toEqual(mentions('Left:', 'db_data', 'volume pruning is disabled'))
    w.declare({ name: 'db', policy })
    await again(w)
    await w.drop()
    expect([await w.stages(), w.a.names()]).toEqual([[], ['db_data']])
    expect(await w.receipt()).toEqual(mentions('Left:', 'db_data was created by another release', 'docker volume rm'))
    expect(await toldOf(w.store, 'db')).not.toContain('application.volumes-retained')
  })

  it('is named at the drop on each node, while the other copies keep their date', async () => {
    const w = await deployed()
    w.b.volumes[0].Labels = { ...w.labels, DoNotDelete: 'true' }
    w.engines.delete('c')
    await w.drop()
    expect(await w.item()).toMatchObject({
      why: mentions('will be deleted', 'no volume can be deleted on node host-node3', 'nodeEngines'),
      notes: [mentions('db_data is kept on host-node2', 'DoNotDelete')],
    })
    w.engines.set('c', w.c.engine)
    await w.pass(1, day)
    expect((await w.item()).why).not.toContain('no volume can be deleted')
    await w.pass(1, 6 * day)
    expect([w.left(), await w.receipt()]).toEqual([['', 'db_data', ''], mentions('Left:', 'kept on host-node2')])
  })

  it.each([
    ['the same source and pruneVolumes', 'db', policy, 'retaining', []],
    ['the same source', 'db', { prune: true }, 'spared', ['db_data']],
    ['another source', 'other', policy, 'spared', ['db_data']],
  ])('is listed after its application is renamed with %s', async (_, file, renamedPolicy, stage, left) => {
    const w = await retained({ pruneVolumes: false })
    w.repo.commit({ 'other.releases.yaml': releaseFile({ api: {} }) })
    const source = { repoURL: `${w.scratch.folder}/repo`, revision: 'main', releaseFile: `${file}.releases.yaml` }
    w.declare({ name: 'renamed', policy: renamedPolicy, more: { source } })
    await w.pass(3)
    await w.restart()
    expect((await w.sweep()).items).toMatchObject([{ stage, why: mentions('db_data') }])
    await w.pass(1, 7 * day)
    expect([w.a.names(), (await w.receipt()).includes('Left:'), await w.stages()]).toEqual([left, left.length > 0, []])
  })

  it('waits in full for the second drop after the removals are restored from a backup', async () => {
    const w = await retained()
    const backup = await w.store.read((session) => session.db.selectFrom('prune_removals').selectAll().execute())
    await w.pass(1, 5 * day)
    await again(w)
    await w.drop()
    await w.store.write(async (tx) => {
      await tx.db.deleteFrom('prune_removals').execute()
      await tx.db.insertInto('prune_removals').values(backup).execute()
    })
    await w.restart()
    await w.pass(3)
    await w.pass(2, 3 * day)
    expect(w.a.names()).toEqual(['db_data'])
    await w.pass(1, day)
    expect(w.a.names()).toEqual([])
  })

  it('is named with both nodes after a return on the wrong one', async () => {
    const w = await deployed()
    const elsewhere = { state: 'shutdown', desiredState: 'shutdown' }
    w.fake.tasks.set('db_app', [{}])
    await w.drop()
    w.fake.tasks.set('db_app', [elsewhere, {}])
    await again(w)
    await w.drop()
    expect((await w.item()).why).toEqual(mentions('on node host-node2', 'used earlier on host-node1'))
  })

  it.each([{ driver_opts: { type: 'cifs', device: '//nas/db' } }, { driver: 'rexray' }])(
    'needs no node if it is remote: %j',
    async (data) => {
      const remote = JSON.stringify({ services: { app: { image: 'db:1', volumes: ['data:/data'] } }, volumes: { data } })
      const w = await retained({}, { 'db.yml': remote })
      expect((await w.item()).why).not.toContain('constraint')
      w.fake.tasks.set('db_app', [{ state: 'shutdown', desiredState: 'shutdown' }, {}])
      await again(w)
      expect((await w.prune().service.application('db')).releases.flatMap(({ notes }) => notes)).toEqual([])
    },
  )
})

describe('a service of unknown role', { timeout: 120_000 }, () => {
  const unknown = (name) =>
    JSON.stringify({ services: { [name]: { image: 'tool:1', deploy: { restart_policy: { condition: 'on-failure' } } } } })
  const add = (release, name) => ({ ...releases({ api: {}, [release]: {} }), [`${release}.yml`]: unknown(name) })
  const empty = { 'job.yml': compose() }

  it.each([
    ['comes after the prune', [releases({ api: {} }), add('job', 'one')], []],
    ['comes after the prune and is replaced', [releases({ api: {} }), add('job', 'one'), add('job', 'two')], []],
    ['comes with the drop', [add('job', 'one')], ['db_data']],
    ['replaces a migration', [add('job', 'one'), add('job', 'two')], ['db_data']],
    ['replaces a migration in another release', [add('job', 'one'), add('next', 'one')], ['db_data']],
    ['is dropped and declared again', [add('job', 'one'), releases({ api: {} }), add('job', 'one')], ['db_data']],
    ['replaces a migration a commit later', [add('job', 'one'), empty, add('job', 'two')], ['db_data']],
  ])('that %s is awaited only if it may be the migration', async (_, commits, left) => {
    const w = await deployed({ volumeGraceMs: day })
    for (const [index, commit] of commits.entries()) {
      w.repo.commit(commit)
      await w.pass(index === 0 ? 3 : 1)
    }
    await w.restart()
    await w.pass(2, day)
    expect(w.a.names()).toEqual(left)
  })
})

describe('a volume that a declared release takes over', { timeout: 120_000 }, () => {
  const takeOver = (w, more = {}) => {
    const store = {
      services: { main: { image: 'db:1', volumes: ['data:/data'], deploy: onFirstNode } },
      volumes: { data: { name: 'db_data' } },
    }
    w.repo.commit({ ...releases({ api: {}, store: {} }), 'store.yml': JSON.stringify(store) })
    w.declare({ name: 'db', policy: { ...policy, ...more }, more: { allow: { volumes: ['db_data'] } } })
  }

  it('leaves a removal that waits, and is not deleted after either release', async () => {
    const w = await retained()
    takeOver(w)
    await w.pass(2)
    expect([await w.stages(), notWell(wire(await w.prune().service.status()))]).toEqual([[], []])
    expect(await w.receipt()).toEqual(mentions('Left:', 'db_data', 'release store took it over', 'manual deletion', 'docker volume rm'))
    await w.drop()
    await w.pass(2, 7 * day)
    expect([w.names('store_'), w.a.names(), await w.stages()]).toEqual([[], ['db_data'], []])
  })

  it('is promised no deletion in a rename, whose plan says that it is reused', async () => {
    const w = await deployed()
    takeOver(w, { pruneFirst: true })
    await w.pass()
    const { text } = (await w.prune().service.plan('db'))[0].plan
    expect(text).toContain('db_data is reused with the data of release db')
    expect(text).not.toMatch(/create +volume/)
    expect((await w.sweep()).items).toMatchObject([{ stage: 'quarantine', volumes: [], notes: [mentions('took it over')] }])
    await w.pass(3)
    expect([w.replicas('store_main'), w.a.names(), await w.stages()]).toEqual([1, ['db_data'], []])
  })
})

describe('a renamed release', { timeout: 120_000 }, () => {
  const store = (image) => JSON.stringify({ services: { main: { image, volumes: ['data:/data'] } }, volumes: { data: {} } })
  const approveEmptyStart = async (w, name = 'db') => {
    await w.prune().service.apply(name, { actor: root, approve: (await w.prune().service.application(name)).planHash })
    await w.settle()
  }

  it.each(['db', 'renamed'])('keeps its volume until an approval, as part of application %s', async (name) => {
    const w = await deployed({ volumeGraceMs: 0 })
    w.repo.commit({ [`${name}.releases.yaml`]: releaseFile({ api: {}, store: {} }), 'store.yml': store('db:2') })
    w.declare({ name, policy })
    await w.pass()
    await approveEmptyStart(w, name)
    await w.restart()
    await w.pass(3)
    expect([w.a.names(), (await w.item()).why]).toEqual([['db_data'], mentions('renamed to store', 'db_data', '--approve')])
    await w.approve()
    await w.pass(2)
    expect(w.a.names()).toEqual([])
  })

  it.each([
    ['the same', 'waiting'],
    ['a later', 'retaining'],
  ])('moves to an application that syncs first, is dropped in %s commit, and is %s', async (when, stage) => {
    const w = await deployed()
    w.repo.commit({ 'other.releases.yaml': releaseFile({ web: {} }), 'web.yml': compose() })
    w.declare({ name: 'db', policy }, { name: 'other', policy })
    await w.pass()
    const added = { 'other.releases.yaml': releaseFile({ web: {}, store: {} }), 'store.yml': store('db:1') }
    w.repo.commit({ ...added, ...(when === 'the same' && releases({ api: {} })) })
    await w.prune().service.apply('other', { actor: root })
    await w.pass(1, 0)
    expect(w.names('store_')).toContain('store_main')
    await w.pass(2)
    w.repo.commit({ ...releases({ api: {} }), 'other.txt': 'unrelated' })
    await w.pass(3)
    expect(await w.stages()).toEqual([`db ${stage}`])
  })

  it.each([
    ['db:2', 'waiting'],
    ['cache:1', 'retaining'],
  ])('is suspected if an existing release gets a volume for the same image repository: %s', async (image, stage) => {
    const w = await deployed()
    const services = { app: { image: 'app:1' }, main: { image, volumes: ['pgdata:/data'] } }
    w.repo.commit({ 'api.yml': JSON.stringify({ services, volumes: { pgdata: {} } }) })
    await w.drop()
    await approveEmptyStart(w)
    await w.pass(3)
    expect([await w.stages(), (await w.item()).why.includes('merged into api')]).toEqual([[`db ${stage}`], stage === 'waiting'])
  })

  it('needs no approval for its prune after two syncs', async () => {
    const w = await deployed()
    w.repo.commit(releases({ api: {} }))
    await w.pass()
    w.repo.commit({ ...releases({ api: {}, store: {} }), 'store.yml': store('db:1') })
    await w.pass()
    await approveEmptyStart(w)
    await w.pass(3)
    expect(await w.stages()).toEqual(['db retaining'])
  })
})
