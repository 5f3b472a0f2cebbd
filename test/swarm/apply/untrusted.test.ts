/** What an apply must not trust: the Swarm behind an address, a key that anyone can register, and values that hide a secret. */
import { describe, expect, it } from 'vitest'
import { planText } from '../../../src/swarm/model/diff/plan-text.ts'
import { recordName } from '../../../src/model/swarm/record-names.ts'
import { claimId } from '../../../src/swarm/model/objects/stamp.ts'
import { createSwarm } from '../../../src/swarm/docker/index.ts'
import { encode } from '../../../src/swarm/records/envelope.ts'
import { writeFolded } from '../../../src/swarm/records/history.ts'
import { claimsOf } from '../../../src/swarm/records/read.ts'
import { registrationLabels } from '../../../src/swarm/records/registration.ts'
import { shrinkRevision } from '../../../src/swarm/records/release.ts'
import { createRecord, type RecordsContext } from '../../../src/swarm/records/write.ts'
import { applyTest, changed, planTest, shop } from '../../support/swarm-apply.ts'
import { FakeSwarm } from '../../support/swarm-engine.ts'
import { recordsOn, testContext } from '../../support/swarm-releases.ts'

const releaseOn = async (context: RecordsContext) => {
  const [release] = (await recordsOn(context)).releases
  const newest = release?.revisions.at(-1)
  if (!release || !newest) throw new Error('not deployed')
  return { release, newest }
}

/** A deployed release, and an outsider who registered a controller id, which anyone who may create a config can do. */
const world = async () => {
  const { engine, clusterId } = new FakeSwarm()
  const [ours, stranger] = [await testContext(engine), await testContext(engine, { controllerId: 'other' })]
  const appSet = { fingerprint: 'f'.repeat(64), source: 'elsewhere' }
  const body = { controllerId: 'other', instanceUid: 'stranger', publicKey: stranger.signer.publicKey, clusterId, appSet, createdAt: 1 }
  await createRecord(stranger, {
    name: recordName.controller('other'),
    labels: registrationLabels({ epoch: 1, holder: null, beat: 1, appSet, reclaims: [] }),
    base64: encode('controller', body, stranger.signer).base64,
  })
  await applyTest(ours, shop)
  expect((await recordsOn(ours)).controllers).toHaveLength(1)
  return { ours, stranger, ...(await releaseOn(ours)) }
}

describe('another Swarm behind the same address', () => {
  it('is sent nothing, although the lease on the first one is still valid', async () => {
    const context = await testContext(new FakeSwarm().engine)
    const other = new FakeSwarm()
    const outcome = await applyTest({ ...context, swarm: createSwarm(other.engine) }, shop)
    expect(other.calls.filter((call) => !call.startsWith('GET'))).toEqual([])
    expect(outcome).toMatchObject({ kind: 'lost', why: expect.stringContaining(other.clusterId) as string })
    expect(await applyTest(context, shop)).toMatchObject({ kind: 'deployed' })
  })
})

describe.each([
  { who: 'stranger', counts: false },
  { who: 'ours', counts: true },
] as const)('signed by a key that is $who, it counts: $counts', ({ who, counts }) => {
  it('the list of objects on a revision of this controller', async () => {
    const { ours, newest, [who]: signer } = await world()
    await shrinkRevision(signer, newest, new Set(Object.keys(newest.objects)))
    expect((await recordsOn(ours)).poison.map(({ code }) => code)).toEqual(counts ? [] : ['wrong-controller'])
  })

  it('a claim added beside this controller’s records, which the next deploy would sign', async () => {
    const { ours, release, [who]: signer } = await world()
    const [like] = claimsOf(release)
    if (!like) throw new Error('no claim')
    await writeFolded(signer, release, [
      { ...like, id: claimId(release.uid, like.kind, 'payroll'), name: 'payroll', object: 'p'.repeat(25) },
    ])
    expect(await applyTest(ours, changed(shop, 'web:1', 'web:2'), { historyMax: 1 })).toMatchObject({ kind: 'deployed' })
    const after = (await releaseOn(ours)).release
    expect(claimsOf(after).some(({ name }) => name === 'payroll')).toBe(counts)
    expect(after.doubts.map(({ code }) => code)).toEqual(counts ? [] : ['foreign-key'])
  })
})

describe('a secret under a harmless name', () => {
  it.each([
    { environment: { DATABASE_URL: 'postgres://app:canary1@db/app' } },
    { environment: { MYSQL_PWD: 'canary1' } },
    { command: ['redis-server', '--requirepass', 'canary1'] },
    { command: ['sh', '-c', 'redis-server --requirepass canary1'] },
    { entrypoint: ['app', '--db-pass=canary1'] },
    { healthcheck: { test: ['CMD', 'check', '--password', 'canary1'] } },
    { labels: { upstream: 'https://app:canary1@host' } },
  ])('is in no plan or record, and a change to it is still detected: %j', async (more) => {
    const context = await testContext(new FakeSwarm().engine)
    const first = { name: 'db', compose: JSON.stringify({ services: { app: { image: 'plain:1', ...more } } }) }
    await applyTest(context, first)
    expect(await planTest(context, first)).toMatchObject({ sync: 'synced', drift: { state: 'none' } })
    const next = await planTest(context, changed(first, 'canary1', 'canary2'))
    expect(next.sync).toBe('out-of-sync')
    expect(planText(next.plan) + JSON.stringify(next)).not.toContain('canary')
    const { manifest } = (await releaseOn(context)).newest.body
    expect(manifest).not.toContain('canary')
    expect(manifest).toContain('plain:1')
  })
})
