/** The application commands over a real API, with real applications and a fake Swarm. */
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest'
import { applicationColumns } from '../../src/cli/swarm/text.ts'
import type { ApplicationView, PlanAnswerView } from '../../src/swarm/wire.ts'
import { recordLabels } from '../../src/model/swarm/record-names.ts'
import type { Store } from '../../src/store/store.ts'
import { makeBench, type Bench } from '../api/support.ts'
import { sqliteDatabase } from '../support/databases.ts'
import { compose, pruneController, pruneScratch, releaseFile, stopClock, type Controller, type Scratch } from '../support/prune-world.ts'
import { FakeSwarm } from '../support/swarm-engine.ts'
import { startCoordinator, type FakeCoordinator, type Reply } from './coordinator.ts'
import { sandbox, type Result, type Sandbox } from './run-cli.ts'

describe('the commands of applications', () => {
  let scratch: Scratch
  let store: Store
  let fake: FakeSwarm
  let controller: Controller
  let bench: Bench
  let box: Sandbox
  const database = sqliteDatabase()
  beforeAll(async () => {
    scratch = pruneScratch()
    store = await database.open()
    await stopClock(store)
    fake = new FakeSwarm()
    scratch.repository('repo').commit({ 'edge.releases.yaml': releaseFile({ web: {} }), 'web.yml': compose() })
    scratch.appSet({ name: 'edge', automated: false })
    controller = await pruneController(scratch, store, { swarms: { '': fake.engine } })
    bench = await makeBench(store, { start: false, prune: controller.prune })
    await bench.api.listen({ host: '127.0.0.1', port: 0 })
    const address = bench.api.server.address()
    box = sandbox(`http://127.0.0.1:${typeof address === 'object' ? address?.port : ''}`)
    box.environment['LEASEHOLD_TOKEN'] = bench.admin
    await controller.round()
  })
  afterAll(async () => {
    box.remove()
    await bench.close()
    await controller.prune.stop(0)
    await store.close()
    await database.drop()
    scratch.remove()
  })
  const prune = (...words: string[]): Promise<Result> => box.run(['swarm', ...words])
  const json = async <T>(...words: string[]): Promise<T> => {
    const { status, out, err } = await prune(...words, '--json')
    expect({ status, err }).toEqual({ status: 0, err: '' })
    return JSON.parse(out) as T
  }

  it('apply exactly the plan that was shown, and report progress', async () => {
    const before = await prune('status')
    expect(before).toMatchObject({ status: 0, err: '' })
    expect(before.out).toMatch(/app set +.*applications\.yaml: 1 application, loaded/)
    expect(before.out).toMatch(/edge +- +out-of-sync .*waiting for "leasehold swarm apply edge"/)
    expect(before.out).toMatch(/\(default\) +\w{25} +1 +yes/)
    const check = await prune('status', '--check')
    expect(check.status).toBe(3)
    expect(check.err).toContain('leasehold: check failed: edge is out-of-sync')
    expect(await prune('status', '--check', 'edge')).toMatchObject({ status: 3, err: check.err })

    const plan = await prune('plan', 'edge')
    expect(plan.status).toBe(0)
    expect(plan.out).toContain('+ create    service web_app')
    const hash = /leasehold swarm apply edge --approve ([0-9a-f]{64})/.exec(plan.out)?.[1] ?? ''
    expect(hash).toHaveLength(64)
    expect((await prune('plan', '--check')).status).toBe(3)
    expect((await prune('diff', 'edge')).out).toContain('+ create    service web_app')
    expect((await prune('history', 'edge')).out).toMatch(/no revisions recorded/)

    const applied = prune('apply', 'edge', '--approve', hash)
    // The request wakes the loop, so it may have finished before the first poll.
    await expect.poll(() => controller.shown('edge').then(({ request, ended }) => request ?? ended)).not.toBeNull()
    await controller.round()
    expect(await applied).toMatchObject({ status: 0, err: '', out: expect.stringMatching(/^edge: applied: /) as string })

    expect((await prune('history', 'edge')).out).toMatch(/web +1 +committed, current +cd\/default\/edge/)
    expect(await prune('status', '--check')).toMatchObject({ status: 0, err: '' })
    expect(await prune('status', '--check', 'edge')).toMatchObject({ status: 0, err: '' })
    expect((await prune('plan', '--check')).status).toBe(0)
    expect((await prune('plan', 'edge')).out).toMatch(/no changes\n$/)
    expect((await box.run(['admin', 'audit', 'list'])).out).toContain(`application-applied edge, plan ${hash.slice(0, 12)}`)
    expect((await prune('status', 'edge')).out).toMatch(/last request +by admin .*: applied: /)
  })

  it('print the objects of the API with --json, and nothing else', async () => {
    expect(await json<object>('status')).toMatchObject({ controllerId: 'default', applications: [{ name: 'edge' }] })
    expect(await json<ApplicationView>('status', 'edge')).toMatchObject({ name: 'edge', policy: { intervalSeconds: 180 } })
    expect(await json<ApplicationView[]>('list')).toMatchObject([{ name: 'edge' }])
    expect(await json<ApplicationView[]>('list', '--sync', 'out-of-sync')).toEqual([])
    expect(await json<PlanAnswerView[]>('plan')).toMatchObject([{ kind: 'plan', plan: { application: 'edge', changes: false } }])
    expect(await json<object>('diff', 'edge')).toMatchObject({ application: 'edge', planned: true })
    expect(await json<object>('history', 'edge')).toMatchObject({
      application: 'edge',
      revisions: [{ release: 'web', number: 1, commit: expect.stringMatching(/^[0-9a-f]{40}$/) as string }],
    })
    expect(await json<object>('apply', 'edge', '--no-wait')).toMatchObject({ coalesced: false, request: { approve: null } })
    expect(await json<object>('apply', 'edge', '--no-wait')).toMatchObject({ coalesced: true })
    expect(await json<object>('apply', 'edge', '--no-wait', '--pull')).toMatchObject({ coalesced: false, request: { pull: true } })
  })

  it('advise an approval, not a plain apply, for an adoption', async () => {
    const edge = await json<ApplicationView>('status', 'edge')
    const adopting = { ...edge, request: null, waitsForPerson: true, releases: [{ ...edge.releases[0], actions: { adopt: 1 } }] }
    expect(applicationColumns(0).at(-1).cell(adopting)).toContain('"leasehold swarm plan edge"')
  })

  it('refuse bad input with exit 2 before any request, and name the valid input', async () => {
    const cases: [string[], RegExp][] = [
      [['status', ''], /application name is empty/],
      [['apply', 'edge', '--pull', '--approve', '0'.repeat(64)], /--pull cannot be combined with --approve/],
      [['list', '--sync', 'ok'], /--sync must be one of synced, out-of-sync, unknown/],
      [['list', '--health', 'ok'], /--health must be one of healthy, /],
      [['plan', ''], /is empty/],
      [['diff'], /missing required argument 'application'/],
      [['history'], /missing required argument 'application'/],
      [['apply'], /specify an application.*--approve/],
      [['apply', 'edge', '--approve', 'abc'], /"abc" is not a plan hash.*"leasehold swarm plan edge"/],
      [['apply', 'edge', '--no-wait', '--wait-timeout', '5m'], /--no-wait .*--wait-timeout/],
      [['apply', 'edge', '--wait-timeout', '5'], /has no unit/],
      [['controller', 'reclaim', '--instance', 'x'], /--reason TEXT/],
      [['controller', 'reclaim'], /--instance INSTANCE.*"leasehold swarm status"/],
      [['adopt'], /--from-controller ID/],
      [['adopt', '--from-controller', 'old'], /stop the other.*--original-is-stopped/],
      [['claim', 'edge', 'web', '--reason', 'x'], /--fingerprint HASH.*64 hex digits/],
      [['claim', 'edge', 'web', '--fingerprint', 'abc', '--reason', 'x'], /--fingerprint HASH/],
      [['claim', 'edge', 'web', '--fingerprint', '0'.repeat(64)], /--reason TEXT/],
      [['claim', 'edge'], /missing required argument 'release'/],
      [['sync', 'edge'], /unknown command 'sync'/],
      [['stauts'], /unknown command 'stauts'; did you mean status\?/],
      [['status', '--jsn'], /unknown option '--jsn'/],
    ]
    for (const [words, message] of cases) {
      const { status, out, err } = await prune(...words)
      expect({ words, status, out }).toEqual({ words, status: 2, out: '' })
      expect(err).toMatch(message)
    }
  })

  it('exit 4 for an unknown application, and give the reason for a refusal', async () => {
    for (const words of [
      ['status', 'nobody'],
      ['plan', 'nobody'],
      ['diff', 'nobody'],
      ['history', 'nobody'],
      ['apply', 'nobody'],
      ['claim', 'nobody', 'web', '--fingerprint', '0'.repeat(64), '--reason', 'x'],
    ])
      expect(await prune(...words)).toEqual({
        status: 4,
        out: '',
        err: expect.stringMatching(/"nobody".*\(not_found\)\n$/),
      })
    expect(await prune('controller', 'reclaim', '--instance', 'x', '--reason', 'x')).toMatchObject({
      status: 1,
      err: expect.stringMatching(/already owns.*\(already_exists\)/) as string,
    })
    expect(await prune('adopt', '--from-controller', 'old', '--original-is-stopped', '--reason', 'x')).toMatchObject({
      status: 4,
      err: expect.stringMatching(/"old" has no records/) as string,
    })
  })

  it('show a declared release without ownership labels, with a working command to claim it', async () => {
    const current = fake.objects('config').findLast(({ labels }) => labels[recordLabels.record] === 'revision')?.name ?? ''
    fake.change('config', current, (spec) => void delete spec.Labels?.[recordLabels.owner])
    await controller.later(180_000)
    const { out } = await prune('status')
    const shown = /web, which edge declares: .*revision 1; .*"leasehold (swarm claim edge web --fingerprint [0-9a-f]{64})/.exec(out)
    const command = (shown?.[1] ?? '').split(' ').slice(1)
    expect(command).toHaveLength(5)
    const claimed = await prune(...command, '--reason', 'written over by hand')
    expect(claimed).toEqual({ status: 0, err: '', out: expect.stringMatching(/^Claimed web for edge.*revision 1\n$/) })
    const [before] = fake.objects('config').filter(({ name }) => name === current)
    expect(before?.labels[recordLabels.owner]).toBe('cd/default/edge:release/web')
    expect((await box.run(['admin', 'audit', 'list'])).out).toContain('release-claim')
    expect(await prune(...command, '--reason', 'again')).toMatchObject({
      status: 2,
      err: expect.stringMatching(/nothing to claim/) as string,
    })
  })

  it('let CI wait for its own commit with plan --check and status --check', async () => {
    const checks = async () => [(await prune('plan', '--check', 'edge')).status, (await prune('status', '--check', 'edge')).status]
    await controller.round()
    scratch.repository('repo').commit({ 'web.yml': compose('app:5') })
    controller.clock.ms += 1
    expect(await checks()).toEqual([3, 0])
    fake.tasks.set('web_app', [{ state: 'starting' }])
    await prune('apply', 'edge', '--no-wait')
    await controller.round()
    expect(await checks()).toEqual([0, 3])
    fake.tasks.clear()
    await controller.later(180_000)
    expect(await checks()).toEqual([0, 0])
  })

  it('show why an application is degraded', async () => {
    fake.tasks.set('web_app', [{ state: 'failed', error: 'exit 7' }])
    await controller.later(180_000)
    const reason = 'service web_app: 0 of 1 running; 1 failed: exit 7'
    expect((await prune('list')).out).toContain('service web_app')
    expect((await prune('status', 'edge')).out).toContain(`web: degraded: ${reason}`)
    expect((await prune('status', '--check')).err).toContain(reason)
    expect((await json<ApplicationView>('status', 'edge')).releases).toMatchObject([{ healthReason: reason }])
    const edge = await json<ApplicationView>('status', 'edge')
    const health = applicationColumns(0).find(({ title }) => title === 'HEALTH')
    expect([health?.cell(edge), health?.cell({ ...edge, health: 'missing' })]).toEqual(['degraded', 'missing (web degraded)'])
    fake.tasks.clear()
  })

  it('show a new version that crashes between checks, also in the plain status', async () => {
    fake.tasks.set('web_app', [{}])
    scratch.repository('repo').commit({ 'web.yml': compose('app:2') })
    controller.clock.ms += 2000
    await prune('apply', 'edge', '--no-wait')
    await controller.round()
    fake.tasks.get('web_app')?.unshift({ state: 'failed', desiredState: 'shutdown', error: 'exit 8' })
    await controller.later(180_000)
    expect(await prune('status', '--check')).toMatchObject({ status: 3, err: expect.stringMatching(/synced, healthy.*exit 8/) })
    expect((await box.run(['status'])).out).toMatch(/^failing +application edge: service web_app: .*exit 8/m)
    const troubles = async (token: string) => (await bench.call('GET', '/v1/status', undefined, { token })).body.status.applicationTroubles
    expect(await troubles(await bench.token('operator', 'default'))).toEqual([])
    await controller.later(900_000)
    expect([await troubles(bench.admin), (await prune('status', '--check')).status]).toEqual([[], 0])
    // A restart after the commit has worked is routine.
    fake.tasks.get('web_app')?.unshift({ state: 'failed', desiredState: 'shutdown', error: 'exit 9' })
    await controller.later(180_000)
    expect([await troubles(bench.admin), (await prune('status', '--check')).status]).toEqual([[], 0])
    fake.tasks.clear()
  })

  it('exit 1 with every error if a plan fails, instead of showing an empty plan', async () => {
    scratch.repository('repo').commit({ 'web.yml': 'services: {app: {image: x, pid: host}}' })
    controller.clock.ms += 2000
    const { status, out } = await prune('plan', 'edge')
    expect(status).toBe(1)
    expect(out).toMatch(/^edge: planning failed.*\n  web\.yml:1:\d+: services\.app\.pid /)
    // While its declaration is unknown, no leftover is classified.
    await controller.later(180_000)
    expect((await prune('status')).out).toMatch(/blocked by:\n  edge on \w{25}: .*different commit/)
    expect(await json<object>('status')).toMatchObject({ pruneHeldBy: [{ application: 'edge', reason: 'new-commit' }] })

    const applied = prune('apply', 'edge')
    await expect.poll(() => controller.shown('edge').then(({ request, ended }) => request ?? ended?.outcome === 'failed')).toBeTruthy()
    await controller.round()
    expect(await applied).toMatchObject({ status: 1, out: expect.stringMatching(/^edge: failed: .*\n  web\.yml:1:\d+: /) as string })
  })

  it('show warnings about volumes in the status of all applications', async () => {
    const db = { image: 'db:1', volumes: ['data:/data'], restart: 'always', deploy: { update_config: { order: 'start-first' } } }
    const files = { 'data.releases.yaml': releaseFile({ pg: {} }), 'pg.yml': JSON.stringify({ services: { db }, volumes: { data: {} } }) }
    scratch.repository('repo').commit(files)
    scratch.appSet({ name: 'data', automated: false })
    await controller.later(180_000)
    await controller.round()
    expect((await prune('status')).out).toMatch(/Volume warnings:\n {2}data: service pg_db is deployed with stop-first.*\n\n/)
  })
})

describe('prune apply against a fake coordinator', () => {
  let fake: FakeCoordinator
  let box: Sandbox
  beforeAll(async () => {
    fake = await startCoordinator()
    box = sandbox(fake.url)
  })
  afterEach(() => (fake.override = () => null))
  afterAll(async () => {
    box.remove()
    await fake.close()
  })
  const request = { id: 'rq_1', by: 'ann', at: '2030-01-01T00:00:00.000Z', approve: null }
  const play = (...answers: (Partial<Record<'request' | 'ended', unknown>> | 'drop')[]): void => {
    const left = [...answers]
    fake.override = ({ method }): Reply => {
      if (method === 'POST') return { status: 202, body: { request, coalesced: false } }
      const next = left.length > 1 ? left.shift() : left[0]
      return next === 'drop' || next === undefined
        ? 'drop'
        : { status: 200, body: { application: { name: 'edge', request: null, ended: null, faults: [], ...next } } }
    }
  }
  const ended = (outcome: string, id = 'rq_1') => ({ ended: { ...request, id, endedAt: request.at, outcome, text: 'so it is' } })

  it.each([
    ['applied', 0],
    ['unchanged', 0],
    ['changed', 1],
    ['refused', 1],
    ['failed', 1],
  ])('ends as the sync ended: %s is %i', async (outcome, code) => {
    play({ request }, ended(outcome))
    const { status, out } = await box.run(['swarm', 'apply', 'edge'])
    expect({ status, out: out.split(';')[0]?.trim() }).toEqual({ status: code, out: `edge: ${outcome}: so it is` })
    expect(out.includes('pending prune')).toBe(outcome === 'unchanged')
  })

  it('retries if the coordinator is briefly unavailable', async () => {
    play('drop', { request }, ended('applied'))
    expect((await box.run(['swarm', 'apply', 'edge'])).status).toBe(0)
  })

  it("reports being superseded by a later request, and does not mistake another request's result for its own", async () => {
    play({ request: { ...request, id: 'rq_2' }, ...ended('applied', 'rq_0') })
    const { status, err } = await box.run(['swarm', 'apply', 'edge'])
    expect({ status, err }).toEqual({
      status: 1,
      err: expect.stringMatching(/rq_1 was superseded.*"leasehold swarm status edge"/),
    })
  })

  it('exits 5 on a timeout', async () => {
    play({ request })
    const { status, err } = await box.run(['swarm', 'apply', 'edge', '--wait-timeout', '1ms'])
    expect({ status, err }).toEqual({
      status: 5,
      err: expect.stringMatching(/rq_1 is still running after 0\.001 s.*"leasehold swarm status edge"/),
    })
  })
})
