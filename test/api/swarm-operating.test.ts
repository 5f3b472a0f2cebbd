/** The push webhook, application metrics and records with a bad signature, on a fake Swarm. */
import { createHmac } from 'node:crypto'
import { afterEach, describe, expect, test } from 'vitest'
import { sqliteDatabase } from '../support/databases.ts'
import { filesOf, imagesOn, pruneController, pruneScratch, stopClock, toldOf } from '../support/prune-world.ts'
import { FakeSwarm } from '../support/swarm-engine.ts'
import { makeBench } from './support.ts'

const key = Buffer.from('0123456789abcdef0123456789abcdef')
const secret = `whsec_${key.toString('base64')}`
const hex = (body, by = secret) => createHmac('sha256', by).update(body).digest('hex')
let close
afterEach(() => close())

/** The API is served by a replica that is not the active controller. */
const world = async (options = { webhookSecret: secret }) => {
  const scratch = pruneScratch()
  const database = sqliteDatabase()
  const store = await database.open()
  await stopClock(store)
  const fake = new FakeSwarm()
  const repo = scratch.repository('repo')
  repo.commit({ ...filesOf('auto'), ...filesOf('manual') })
  scratch.appSet({ name: 'auto' }, { name: 'manual', automated: false })
  const pruning = { prune: true, pruneVolumes: false, graceMs: 1000, ownStack: null, limits: { perSweep: 9, sharePercent: 100, perDay: 9 } }
  const leader = await pruneController(scratch, store, { swarms: { '': fake.engine }, pruning })
  await leader.round()
  const standby = await pruneController(scratch, store, { swarms: { '': fake.engine }, ...options })
  const bench = await makeBench(store, { start: false, prune: standby.prune })
  close = async () => {
    await bench.close()
    await standby.prune.stop(0)
    await leader.prune.stop(0)
    await store.close()
    await database.drop()
    scratch.remove()
  }
  const push = async (headers, payload = '{}', type = 'application/json') => {
    const answer = await bench.api.inject({
      method: 'POST',
      url: '/v1/prune/webhook',
      headers: { 'content-type': type, ...headers },
      payload,
    })
    await leader.round()
    await leader.later(1000)
    return answer.statusCode
  }
  const metrics = async (token = bench.admin) =>
    (await bench.api.inject({ url: '/metrics', headers: { authorization: `Bearer ${token}` } })).body
  return { scratch, store, fake, repo, leader, bench, push, metrics }
}

describe('the push webhook', () => {
  test('fetches the configured repositories, ignores the payload, and leaves a manual application manual', async () => {
    const { scratch, fake, repo, leader, push } = await world()
    const evil = scratch.repository('evil').commit(filesOf('auto', 'evil:1'))
    const commit = repo.commit({ ...filesOf('auto', 'app:2'), ...filesOf('manual', 'app:2') })
    const body = JSON.stringify({ after: evil, repository: { clone_url: `${scratch.folder}/evil` }, padding: 'x'.repeat(2_000_000) })
    expect(await push({ 'x-hub-signature-256': `sha256=${hex(body)}` }, body)).toBe(202)
    expect(imagesOn(fake)).toEqual(['auto_app app:2'])
    expect(await leader.shown('manual')).toMatchObject({ commit, sync: 'out-of-sync', request: null })
  })

  test('accepts the headers of Gitea and GitLab, and a form body', async () => {
    const { push } = await world()
    const signature = createHmac('sha256', key).update('id.1.{}').digest('base64')
    expect(await push({ 'x-gitea-signature': hex('payload=%7B') }, 'payload=%7B', 'application/x-www-form-urlencoded')).toBe(202)
    expect(await push({ 'x-gitlab-token': secret })).toBe(202)
    expect(await push({ 'webhook-id': 'id', 'webhook-timestamp': '1', 'webhook-signature': `v1,old v1,${signature}` })).toBe(202)
  })

  test('does nothing without a valid signature', async () => {
    const { fake, repo, bench, push } = await world()
    repo.commit(filesOf('auto', 'app:2'))
    for (const headers of [
      {},
      { 'x-hub-signature-256': `sha256=${hex('{}', 'another secret')}` },
      { 'x-gitea-signature': hex('{"another":"body"}') },
      { 'x-gitlab-token': '' },
      { authorization: `Bearer ${bench.admin}` },
    ])
      expect(await push(headers)).toBe(401)
    expect(imagesOn(fake)).toEqual(['auto_app app:1'])
  })

  test('is off without a secret', async () => {
    const { push } = await world({})
    expect(await push({ 'x-gitlab-token': '', 'x-gitea-signature': hex('{}', '') })).toBe(404)
  })
})

test('metrics give sync, health and prune for each application, to tokens of all projects only', async () => {
  const { scratch, leader, bench, metrics } = await world()
  const lines = (await metrics()).split('\n')
  expect(lines).toContain('leasehold_application_sync_status{application="auto",status="synced"} 1')
  expect(lines).toContain('leasehold_application_sync_status{application="manual",status="out-of-sync"} 1')
  expect(lines).toContain('leasehold_application_health_status{application="auto",status="healthy"} 1')
  expect(lines).toContain('leasehold_application_prune_blocked{application="auto"} 0')
  const { body } = await bench.call('POST', '/v1/tokens', { name: 'limited', role: 'user', project: 'other' })
  expect(await metrics(body.secret)).toMatch(/^(?![^]*leasehold_application_)[^]*leasehold_leases/)

  scratch.appSet({ name: 'manual', automated: false })
  await leader.later(10_000)
  expect(await metrics()).toContain('leasehold_application_prune_candidates{application="auto",stage="quarantine"} 1')
  for (let round = 0; round < 8; round++) await leader.later(20_000)
  expect(await metrics()).toContain('leasehold_application_pruned_total{application="auto"} 1')
})

test('a record with a bad signature gets one event and a finding, until it is valid again', async () => {
  const { store, fake, leader, bench } = await world()
  const findings = async () => (await bench.call('GET', '/v1/findings?code=bad-signature&state=open')).body.findings
  const minute = async () => {
    for (let round = 0; round < 4; round++) await leader.later(20_000)
  }
  await minute()
  expect(await findings()).toEqual([])
  const head = fake.objects('config').find(({ name }) => name.startsWith('leasehold.rel.'))
  const honest = { ...head.labels }
  const owner = Object.keys(honest).find((label) => honest[label].startsWith('cd/'))
  fake.change('config', head.name, (spec) => void (spec.Labels = { ...honest, [owner]: 'cd/default/evil:release/auto' }))
  await minute()
  await minute()
  expect(await findings()).toMatchObject([{ target: { type: 'record', id: head.id, name: head.name } }])
  expect(await toldOf(store, head.id)).toEqual(['applications.bad-signature', 'finding.opened'])
  expect((await bench.call('GET', '/v1/status')).body.status.review.items).toMatchObject([{ code: 'bad-signature' }])
  fake.change('config', head.name, (spec) => void (spec.Labels = honest))
  await minute()
  await minute()
  expect(await findings()).toEqual([])
})
