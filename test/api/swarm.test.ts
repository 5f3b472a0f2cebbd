/** The application routes, with an app set in a file, repositories in a folder and a fake Swarm. */
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import type { Store } from '../../src/store/store.ts'
import type { ApplicationPlanView, ApplicationView, PlanAnswerView, PruneStatusView } from '../../src/swarm/wire.ts'
import { sqliteDatabase } from '../support/databases.ts'
import { compose, pruneController, pruneScratch, releaseFile, stopClock, type Controller, type Scratch } from '../support/prune-world.ts'
import { FakeSwarm } from '../support/swarm-engine.ts'
import { benchForAll, makeBench, type Bench } from './support.ts'

let scratch: Scratch
let store: Store
let fake: FakeSwarm
let controller: Controller
let bench: Bench
let drop: () => Promise<void>

beforeEach(async () => {
  scratch = pruneScratch()
  const database = sqliteDatabase()
  store = await database.open()
  drop = () => database.drop()
  await stopClock(store)
  fake = new FakeSwarm()
  scratch.repository('repo').commit({ 'edge.releases.yaml': releaseFile({ web: {} }), 'web.yml': compose() })
  scratch.appSet({ name: 'edge', automated: false })
  controller = await pruneController(scratch, store, { swarms: { '': fake.engine } })
  bench = await makeBench(store, { start: false, prune: controller.prune })
})
afterEach(async () => {
  await bench.close()
  await controller.prune.stop(0)
  await store.close()
  await drop()
  scratch.remove()
})

const status = async (): Promise<PruneStatusView> => (await bench.call<{ status: PruneStatusView }>('GET', '/v1/prune/status')).body.status
const edge = async (): Promise<ApplicationView> =>
  (await bench.call<{ application: ApplicationView }>('GET', '/v1/prune/applications/edge')).body.application
const planned = async (): Promise<ApplicationPlanView> => {
  const { body } = await bench.call<{ plans: PlanAnswerView[] }>('POST', '/v1/prune/plans', { application: 'edge' })
  const [answer] = body.plans
  if (answer?.kind !== 'plan') throw new Error(JSON.stringify(answer))
  return answer.plan
}
const refused = async (method: string, path: string, body?: unknown, token = bench.admin) => {
  const answer = await bench.call(method, path, body, { token })
  return { status: answer.status, error: answer.body['error'] as string, message: answer.body['message'] as string }
}

describe('the routes of applications', () => {
  test('before an app set has loaded, no applications are reported, and no name is called unknown', async () => {
    expect(await status()).toMatchObject({ holder: null, appSet: { mode: 'file', loadedAt: null }, applications: [], updatedAt: null })
    expect(await refused('GET', '/v1/prune/applications/edge')).toMatchObject({ status: 503, error: 'not_ready' })
  })

  test('show, plan, apply exactly what was approved, and its history; times are ISO 8601, lengths seconds', async () => {
    await controller.round()
    const seen = await status()
    expect(seen).toMatchObject({
      controllerId: 'default',
      appSet: { mode: 'file', loadedAt: '2026-05-28T20:26:40.000Z', applications: 1, stale: false },
      swarms: [{ name: '', clusterId: fake.clusterId, standing: { mode: 'act' }, error: null }],
    })
    const before = await edge()
    expect(before).toMatchObject({
      sync: 'out-of-sync',
      waitsForPerson: true,
      policy: { automated: false, intervalSeconds: 180 },
      request: null,
    })
    const plan = await planned()
    expect(plan).toMatchObject({ application: 'edge', changes: true, releases: [{ release: 'web', action: 'install' }] })
    expect((await bench.call('GET', '/v1/prune/applications/edge/diff')).body).toMatchObject({
      diff: { planned: true, hash: plan.hash, text: plan.text },
    })

    const approver = await bench.token('approver', null, 'vera')
    const asked = await bench.call('POST', '/v1/prune/applications/edge/apply', { approve: plan.hash }, { token: approver })
    expect(asked).toMatchObject({ status: 202, body: { coalesced: false, request: { by: 'vera', approve: plan.hash } } })
    const again = await bench.call('POST', '/v1/prune/applications/edge/apply', { approve: plan.hash })
    expect(again.body).toMatchObject({ coalesced: true, request: { id: asked.body['request'].id } })
    await controller.round()
    expect(await edge()).toMatchObject({
      sync: 'synced',
      request: null,
      ended: { id: asked.body['request'].id, by: 'vera', outcome: 'applied' },
    })
    const { body } = await bench.call('GET', '/v1/prune/applications/edge/history')
    expect(body['history']).toMatchObject({
      application: 'edge',
      clusterId: fake.clusterId,
      revisions: [{ release: 'web', number: 1, state: 'committed', current: true, owner: 'cd/default/edge' }],
    })
  })

  test('show the values of variables and arguments only to a role that may apply the plan', async () => {
    const commit = async (value: string) => {
      const environment = { HOOK: `https://hooks.example.test/${value}\nsecond line ${value}`, [`ONLY_${value.length}`]: value }
      const app = { image: `app:${value.length}`, environment, entrypoint: ['db', value], command: [`-p${value}`] }
      const labels = { hook: value }
      const labelled = { labels, deploy: { labels, replicas: value.length }, logging: { driver: 'splunk', options: labels } }
      const services = { app: { ...app, ...labelled, healthcheck: { test: ['CMD', 'ping', `-p${value}`] } } }
      scratch.repository('repo').commit({ 'web.yml': JSON.stringify({ services }) })
      await controller.later(200_000)
    }
    await commit('planted')
    await bench.call('POST', '/v1/prune/applications/edge/apply', {})
    await controller.round()
    await commit('planted-anew')
    const seenBy = async (role, ...paths) => {
      const token = await bench.token(role, null)
      const answers = await Promise.all(paths.map((path) => bench.call('GET', `/v1/${path}`, undefined, { token })))
      expect(answers.map((one) => one.status)).toEqual(paths.map(() => 200))
      return JSON.stringify(answers.map((one) => one.body))
    }
    const diff = 'prune/applications/edge/diff'
    const others = ['prune/status', 'prune/applications/edge', 'prune/applications/edge/history', 'events', 'findings', 'status']
    for (const role of ['reader', 'user']) {
      const seen = await seenBy(role, diff, ...others)
      expect(seen).not.toContain('planted')
      for (const line of ['Env.HOOK: *** -> ***', 'Env.ONLY_12: (absent) -> ***', 'Args: *** -> ***', 'Image: app:7 -> app:12'])
        expect(seen).toContain(line)
      for (const line of ['Labels.hook: *** -> ***', 'LogDriver.Options.hook: *** -> ***', 'Mode.Replicas: 7 -> 12'])
        expect(seen).toContain(line)
      expect((await refused('POST', '/v1/prune/plans', {}, await bench.token(role, null, `other-${role}`))).status).toBe(403)
    }
    for (const role of ['approver', 'operator', 'admin']) expect(await seenBy(role, diff)).toContain('-pplanted-anew')
  })

  test('list by Swarm, sync, health and drift', async () => {
    await controller.round()
    const names = async (query: string): Promise<string[]> =>
      (await bench.call<{ applications: ApplicationView[] }>('GET', `/v1/prune/applications${query}`)).body.applications.map(
        (one) => one.name,
      )
    expect(await names('')).toEqual(['edge'])
    expect(await names(`?swarm=${fake.clusterId}&sync=out-of-sync`)).toEqual(['edge'])
    expect(await names('?sync=synced')).toEqual([])
    expect(await names('?swarm=west')).toEqual([])
  })

  test('a failed plan is reported as failed, not as empty', async () => {
    await controller.round()
    scratch.repository('repo').commit({ 'web.yml': 'services: {app: {image: x, pid: host}}' })
    // A recent fetch is not repeated.
    controller.clock.ms += 2000
    const { body } = await bench.call<{ plans: PlanAnswerView[] }>('POST', '/v1/prune/plans', {})
    expect(body.plans).toMatchObject([{ kind: 'failed', application: 'edge', faults: [{ file: 'web.yml', line: 1 }] }])
  })

  test('bad input is refused with the error and the valid input', async () => {
    await controller.round()
    const cases = [
      ['GET', '/v1/prune/applications/nobody', undefined, 404, /application "nobody" is not in/],
      ['GET', '/v1/prune/applications/nobody/diff', undefined, 404, /application "nobody" is not in/],
      ['GET', '/v1/prune/applications/nobody/history', undefined, 404, /application "nobody" is not in/],
      ['POST', '/v1/prune/applications/nobody/apply', {}, 404, /application "nobody" is not in/],
      ['POST', '/v1/prune/plans', { application: 'nobody' }, 404, /application "nobody" is not in/],
      ['GET', '/v1/prune/applications/Edge', undefined, 400, /^name: must be the name of an application: lower-case letters/],
      ['GET', '/v1/prune/applications?sync=ok', undefined, 400, /^sync: must be one of synced, out-of-sync, unknown, not "ok"/],
      ['GET', '/v1/prune/applications?state=ok', undefined, 400, /unknown query parameter "state"/],
      ['POST', '/v1/prune/applications/edge/apply', { approve: 'abc' }, 400, /^approve: must be the hash of a plan: 64 hex digits/],
      ['POST', '/v1/prune/applications/edge/apply', { force: true }, 400, /unknown field "force"; expected one of.*approve/],
      ['POST', '/v1/prune/plans', { name: 'edge' }, 400, /unknown field "name".*application/],
      ['POST', '/v1/prune/controller/reclaim', {}, 400, /the field "instance" is missing/],
      ['POST', '/v1/prune/controller/reclaim', { instance: 'x', swarm: 'west', reason: 'x' }, 503, /"west" is not configured/],
      ['POST', '/v1/prune/controller/reclaim', { instance: 'x', reason: 'x' }, 409, /already owns/],
      ['POST', '/v1/prune/controller/adopt', { from: 'old' }, 400, /the field "original" is missing/],
      ['POST', '/v1/prune/controller/adopt', { from: 'old', original: 'stopped', reason: 'x' }, 404, /"old" has no records/],
      [
        'POST',
        '/v1/prune/controller/adopt',
        { from: 'default', original: 'stopped', reason: 'x' },
        400,
        /"default" is this controller's own id/,
      ],
    ] as const
    for (const [method, path, body, code, message] of cases) {
      const answer = await refused(method, path, body)
      expect({ path, status: answer.status }).toEqual({ path, status: code })
      expect(answer.message).toMatch(message)
    }
  })

  test('an unreachable Swarm is unknown, and its history is an error rather than empty', async () => {
    await controller.round()
    fake.plan('die-before', 1)
    await controller.later(60_000)
    expect((await status()).swarms).toMatchObject([{ error: expect.stringMatching(/dead/) as string }])
    expect(await refused('GET', '/v1/prune/applications/edge/history')).toMatchObject({ status: 503, error: 'not_ready' })
    const { body } = await bench.call<{ plans: PlanAnswerView[] }>('POST', '/v1/prune/plans', {})
    expect(body.plans).toMatchObject([{ kind: 'failed', error: expect.stringMatching(/cannot reach the Swarm/) as string }])
  })

  test('at most four plans run at once; a fifth gets a retry time', async () => {
    await controller.round()
    const all = await Promise.all(Array.from({ length: 6 }, () => bench.call('POST', '/v1/prune/plans', {})))
    expect(all.map((one) => one.status).toSorted((a, b) => a - b)).toEqual([200, 200, 200, 200, 429, 429])
    const late = all.find((one) => one.status === 429)
    expect(late).toMatchObject({ body: { error: 'rate_limited' }, headers: { 'retry-after': '2' } })
    expect((await bench.call('POST', '/v1/prune/plans', {})).status).toBe(200)
  })

  test('a controller id owned by another installation shows its owner, and an operator can take it over', async () => {
    await controller.round()
    const database = sqliteDatabase()
    const second = await database.open()
    await stopClock(second)
    const rival = await pruneController(scratch, second, { swarms: { '': fake.engine } })
    const other = await makeBench(second, { start: false, prune: rival.prune })
    try {
      await rival.round()
      const seen = (await other.call<{ status: PruneStatusView }>('GET', '/v1/prune/status')).body.status
      const standing = seen.swarms[0]?.standing
      if (standing?.mode !== 'report' || standing.rival === null) throw new Error(JSON.stringify(standing))
      expect(standing).toMatchObject({ code: 'another-controller', rival: { controllerId: 'default', appSet: scratch.appSetPath } })
      const wrong = await other.call('POST', '/v1/prune/controller/reclaim', { instance: 'somebody', reason: 'x' })
      expect(wrong).toMatchObject({
        status: 400,
        body: { message: expect.stringMatching(/owner is not somebody/) as string },
      })
      const taken = await other.call('POST', '/v1/prune/controller/reclaim', { instance: standing.rival.instance, reason: 'x' })
      expect(taken).toMatchObject({ status: 200, body: { swarm: '', clusterId: fake.clusterId, epoch: 2 } })
    } finally {
      await other.close()
      await rival.prune.stop(0)
      await second.close()
      await database.drop()
    }
  })

  test('an operator moves the releases of another controller id to this one, with their objects unchanged', async () => {
    scratch.appSet({ name: 'edge' })
    await controller.later(10_000)
    await controller.later(180_000)
    expect((await edge()).sync).toBe('synced')
    const services = fake.objects('service')
    const database = sqliteDatabase()
    const second = await database.open()
    await stopClock(second)
    const renamed = await pruneController(scratch, second, { swarms: { '': fake.engine }, controllerId: 'prod' })
    const other = await makeBench(second, { start: false, prune: renamed.prune })
    try {
      const early = await other.call('POST', '/v1/prune/controller/adopt', { from: 'default', original: 'stopped', reason: 'x' })
      expect(early).toMatchObject({ status: 503, body: { message: expect.stringMatching(/may not write/) as string } })
      await renamed.round()
      const { status: code, body } = await other.call('POST', '/v1/prune/controller/adopt', {
        from: 'default',
        original: 'stopped',
        reason: 'x',
      })
      expect({ code, moved: body['moved'], left: body['left'] }).toEqual({ code: 200, moved: ['web'], left: [] })
      expect(fake.objects('service')).toEqual(services)
    } finally {
      await other.close()
      await renamed.prune.stop(0)
      await second.close()
      await database.drop()
    }
  })
})

describe('a coordinator without an app set', () => {
  const without = benchForAll({ start: false })
  test.each([
    ['GET', '/v1/prune/status', undefined],
    ['GET', '/v1/prune/applications', undefined],
    ['POST', '/v1/prune/plans', {}],
    ['POST', '/v1/prune/applications/edge/apply', {}],
    ['POST', '/v1/prune/controller/reclaim', { instance: 'x', reason: 'x' }],
  ])('%s %s says that it syncs no applications, and what to set', async (method, path, body) => {
    const answer = await without().call(method, path, body)
    expect(answer).toMatchObject({ status: 409, body: { error: 'applications_disabled' } })
    expect(answer.body['message']).toMatch(/--appset-file, --appset-dir or --appset-repo/)
  })
})
