/** The commands of sweeps against the real engine through its API. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { sweepStatus } from '../../src/model/status/sweep.ts'
import { releaseLease } from '../../src/engine/leases/index.ts'
import type { RemovalView } from '../../src/model/wire/removals.ts'
import type { ExplanationView, FindingView, SweepView } from '../../src/model/wire/index.ts'
import type { ListedResource } from '../../src/providers/contract.ts'
import type { Store } from '../../src/store/store.ts'
import { makeBench, root, type Bench } from '../api/support.ts'
import { sqliteDatabase } from '../support/databases.ts'
import { reportFinding } from '../../src/engine/record.ts'
import { advance, setClock } from '../support/stores.ts'
import { until } from '../support/until.ts'
import { sandbox, type Sandbox } from './run-cli.ts'

describe('sweep, orphans, sweeps and explain', () => {
  const database = sqliteDatabase()
  let store: Store
  let bench: Bench
  let box: Sandbox
  let key = ''
  let leaseId = ''
  beforeAll(async () => {
    store = await database.open()
    await setClock(store, Date.UTC(2029, 11, 31, 23))
    bench = await makeBench(store)
    await bench.api.listen({ host: '127.0.0.1', port: 0 })
    const { port } = bench.api.server.address() as { port: number }
    box = sandbox(`http://127.0.0.1:${port}`)
    box.environment['LEASEHOLD_TOKEN'] = bench.admin
    const { lease } = await bench.lease({ ttlSeconds: 86_400, idleTimeoutSeconds: 86_400, slug: 'calm-otter' })
    leaseId = lease.id
    key = `process/${lease.location}/${lease.cloudID}`
    const made = bench.provider.boxes.get(lease.cloudID ?? '') as ListedResource
    await releaseLease(bench.engine.context, root, lease.id, {})
    await until(async () => (await bench.call('GET', `/v1/leases/${lease.id}`)).body['lease'].cleanup.state === 'gone', 'it is gone')
    bench.provider.boxes.set(made.resource.nativeId, made)
    await advance(store, 60_000)
  })
  afterAll(async () => {
    box.remove()
    await bench.close()
    await store.close()
    await database.drop()
  })
  const json = async <T>(...argv: string[]): Promise<T> => JSON.parse((await box.run([...argv, '--json'])).out) as T

  it('sweep --dry-run shows coverage, verdicts with reasons and what blocks each orphan, and stores nothing', async () => {
    const { status, out, err } = await box.run(['sweep', '--dry-run', '--verbose', '--project', 'default'])
    expect([status, err]).toEqual([0, ''])
    expect(out).toContain('backend default/local (process): needs another sweep, 1 orphan\n')
    expect(out).toContain('dry run')
    expect(out).toMatch(/^COVERAGE {2}box\nhere {6}complete \(1 listed\)$/m)
    expect(out).toMatch(/^ +1 {2}orphan\.owner-ended {2}\w/m)
    expect(out).toMatch(/BLOCKED BY/)
    expect(out).toMatch(new RegExp(`^${key} .*"report".*; quarantine: 1 more .*until 2029-12-31T23:16:`, 'm'))
    expect(await json<SweepView[]>('sweep', 'list')).toEqual([])
  })

  it('removals lists unverified deletions with actor, reason and next step; an operator acknowledges or closes one by id', async () => {
    expect((await box.run(['admin', 'removals'])).err).toContain('no open removals')
    bench.provider.onRead = () => ({ kind: 'unknown', error: 'HTTP 500' })
    const { lease } = await bench.lease({ slug: 'wet-heron', ttlSeconds: 86_400, idleTimeoutSeconds: 86_400 })
    await releaseLease(bench.engine.context, root, lease.id, {})
    const [removal] = await until(async () => {
      const open = await json<RemovalView[]>('admin', 'removals')
      return open[0]?.failures === 1 ? open : undefined
    }, 'it failed')
    const id = removal?.id ?? ''
    const { out } = await box.run(['admin', 'removals'])
    expect(out).toMatch(/^ID +STATE +NAME +LEASE +OWNER +CAUSE +SINCE +REMAINING +REASON +NEXT STEP/m)
    expect(out).toMatch(new RegExp(`^${id} .*wet-heron \\(lh_.*released.*HTTP 500.* at 20`, 'm'))
    expect((await box.run(['admin', 'removals', '--stuck'])).err).toContain('1 open removal in total')
    const shown = await box.run(['admin', 'removals', 'show', id])
    expect(shown.out).toContain(`fingerprint  ${removal?.fingerprint}`)
    for (const argv of [
      ['acknowledge', id],
      ['close', id],
      ['acknowledge', id, '--reason', 'r'],
    ])
      expect((await box.run(['admin', 'removals', ...argv])).status, argv.join(' ')).toBe(2)
    const early = await box.run(['admin', 'removals', 'acknowledge', id, '--fingerprint', removal?.fingerprint ?? '', '--reason', 'r'])
    expect([early.status, early.err]).toEqual([1, expect.stringContaining('no missing resource to acknowledge')])
    expect((await box.run(['admin', 'removals', 'close', id, '--reason', 'r'])).err).toContain('still being retried')
    await store.write((tx) =>
      tx.db
        .updateTable('removals')
        .set({ due_at: null })
        .where('id', '=', id as never)
        .execute(),
    )
    expect((await box.run(['list'])).out).not.toContain('may still exist')
    const left = `box ${lease.cloudID} in ${lease.location}`
    expect((await box.run(['admin', 'removals', 'close', id, '--reason', 'ended by hand'])).out).toContain(
      `${id} without verifying deletion.\nRemaining resources: ${left}, and possibly more (${lease.cloudID} could not be read: HTTP 500)\n`,
    )
    // Closed is not gone: the lease stays listed until the deletion is verified.
    expect((await box.run(['list'])).out).toMatch(
      new RegExp(`^${lease.id} .*closed by \\S+, ${left}, and possibly more \\(.*\\) may still exist`, 'm'),
    )
    expect(await json<RemovalView>('admin', 'removals', 'show', id)).toMatchObject({ state: 'closed', closedReason: 'ended by hand' })
    expect((await box.run(['admin', 'removals', 'show', 'rm_none'])).status).toBe(4)
    bench.provider.onRead = undefined
    bench.provider.boxes.delete(lease.cloudID ?? '')
  })

  it('sweep --plan saves the deletable orphans with their proofs, plans lists it, and approve needs the hash and delete mode', async () => {
    expect((await box.run(['sweep', '--plan'])).out).toContain('No deletions are due')
    expect((await box.run(['plans'])).err).toContain('no plans')
    for (const flags of [
      ['--plan', '--dry-run'],
      ['--approve', 'pl_0123456789ab', '--backend', 'local'],
    ])
      expect((await box.run(['sweep', ...flags])).status).toBe(2)
    // A reason is required, for later audits.
    for (const said of [[], ['--reason', ' ']])
      expect(await box.run(['plans', 'approve', 'pl_0123456789ab', ...said])).toMatchObject({
        status: 2,
        err: expect.stringContaining('--reason TEXT'),
      })
    expect(await box.run(['plans', 'approve', 'pl_0123456789ab', '--reason', 'r'])).toMatchObject({
      status: 4,
      err: expect.stringContaining('leasehold plans'),
    })
    expect((await box.run(['plans', 'approve', 'pl_01', '--reason', 'r'])).err).toContain('too short')
    expect((await box.run(['plans', 'nonsense'])).status).toBe(4)
    expect((await box.run(['plans', 'approve'])).status).toBe(2)
  })

  it('sweep --override needs a reason, one backend and counts that were implausible', async () => {
    expect((await box.run(['sweep', '--override', 'local'])).err).toContain('--reason')
    expect((await box.run(['sweep', '--reason', 'x'])).err).toContain('--override')
    expect((await box.run(['sweep', '--override', 'local', '--reason', 'x', '--dry-run'])).status).toBe(2)
    const { status, err } = await box.run(['sweep', '--override', 'local', '--reason', 'it was emptied'])
    expect([status === 0, err]).toEqual([false, expect.stringContaining('"local" has no failed inventory check')])
  })

  it('sweep prints the report; unsettled is exit 0, --json one array', async () => {
    const sweeps = await json<SweepView[]>('sweep', '--backend', 'local', '--project', 'default')
    expect(sweeps).toMatchObject([{ state: 'ended', outcome: 'unsettled', orphans: [{ target: key }] }])
    await advance(store, 900_000)
    const { status, out } = await box.run(['sweep', '--dry-run'])
    expect(status).toBe(0)
    expect(out).toContain(`Delete mode would start deleting 1 group:\n  ${key}\n`)
  })

  it('findings lists what sweeps found with its quarantine, narrowed by code', async () => {
    const { status, out, err } = await box.run(['findings'])
    expect([status, err]).toEqual([0, expect.stringContaining('leasehold explain ID')])
    expect(out).toMatch(new RegExp(`^fd_\\w+ +orphan +open +${key} .* ago +grace period over\\n +message: Left over`, 'm'))
    expect(Math.max(...out.split('\n').map(({ length }) => length))).toBeLessThanOrEqual(140)
    expect(await json<FindingView[]>('findings', '--code', 'contradiction')).toEqual([])
    expect(await json<FindingView[]>('findings', '--code', 'orphan', '--state', 'all')).toHaveLength(1)
    expect((await box.run(['findings', '--code', 'missing'])).err).toContain('1 open finding in total')
  })

  it('an empty list that a filter narrowed says how many there are without it, and never that all is well', async () => {
    const said = async (...argv: string[]): Promise<string> => (await box.run(argv)).err.replace('leasehold: ', '').trim()
    expect(await said('findings', '--older-than', '2d')).toContain('1 open finding in total')
    expect(await said('findings', '--older-than', '2d')).toContain('1 open finding in total')
    expect(await said('admin', 'instances', '--older-than', '2d')).toMatch(/\d instances in total/)
    expect(await said('list', '--all', '--older-than', '2d')).toMatch(/\d leases in total/)
    expect((await said('list', '--older-than', '2d')).split('\n')[0]).not.toContain('warmup')
    // Control: an unfiltered empty list says so.
    expect(await said('findings', '--state', 'resolved')).toBe('no resolved findings')
    expect(await said('plans', '--state', 'waiting')).toBe('no plans')
  })

  it('findings shows a resource by its key, and what is open unless another state is asked for', async () => {
    const { out } = await box.run(['findings'])
    expect(out).toMatch(new RegExp(`^fd_\\w+ +orphan +open +${key} `, 'm'))
    expect(out).not.toContain('resource:')
    const states = async (...argv: string[]) => (await json<FindingView[]>('findings', ...argv)).map((one) => one.state)
    const everything = await states('--state', 'all')
    expect(await states()).toEqual(everything.filter((state) => state === 'open'))
  })

  it('orphans, findings, list and instances take the same filters, and a misspelt one is exit 2 with the valid values', async () => {
    const ids = async (...argv: string[]) => (await json<{ id: string }[]>(...argv)).length
    expect(await ids('findings', '--owner', 'admin', '--kind', 'box', '--project', 'default')).toBe(1)
    expect(await ids('findings', '--older-than', '2d')).toBe(0)
    expect(await ids('findings', '--older-than', '1s')).toBe(1)
    expect(await ids('findings', '--owner', 'admin', '--state', 'open')).toBe(1)
    expect(await ids('list', '--kind', 'box', '--older-than', '1m')).toBe(2)
    expect(await ids('admin', 'instances', '--owner', 'admin', '--older-than', '1m')).toBe(2)
    for (const [argv, said] of [
      [['findings', '--backend', 'nope'], 'no backend "nope" is known here; available: local'],
      [['sweep', 'list', '--backend', 'nope'], 'no backend "nope" is known here; available: local'],
      [['findings', '--project', 'nope'], 'no project "nope" is known here; available: default, other'],
      [['list', '--owner', 'nope'], 'no owner named "nope" is known here; available: admin'],
      [['list', '--provider', 'nope'], 'no provider "nope" is known here; available: process'],
      [['admin', 'instances', '--kind', 'nope'], 'no kind "nope" is known here; available: box'],
      [['admin', 'instances', '--state', 'nope'], 'state'],
      [['findings', '--state', 'nope'], 'state'],
      [['findings', '--code', 'nope'], 'code'],
      [['findings', '--owner', 'nope', '--owner', 'admin'], 'only once'],
      [['findings', '--label', 'team'], '--label must be key=value'],
      [['findings', '--label', 'team=nobody'], 'no resource with the label "team=nobody" is known here'],
      [['admin', 'leases', '--label', 'team=nobody'], 'no resource with the label "team=nobody" is known here'],
      [['sweep', '--backend', 'nope'], 'project "default" has no backend "nope"; available: local'],
      [['sweep', '--plan', '--backend', 'nope'], 'project "default" has no backend "nope"; available: local'],
      [['sweep', '--dry-run', '--project', 'nope'], 'no project "nope" is known here; available: default, other'],
      [['sweep', '--override', 'nope', '--reason', 'r'], 'project "default" has no backend "nope"; available: local'],
      [['plans', '--backend', 'nope'], 'no backend "nope" is known here; available: local'],
      [['plans', '--project', 'nope'], 'no project "nope" is known here; available: default, other'],
      [['admin', 'removals', '--project', 'nope'], 'no project "nope" is known here; available: default, other'],
      [['admin', 'audit', 'list', '--project', 'nope'], 'no project "nope" is known here; available: default, other'],
      [['admin', 'lease-audit', '--project', 'nope'], 'no project "nope" is known here; available: default, other'],
      [['backend', 'list', '--project', 'nope'], 'no project "nope" is known here; available: default, other'],
      [
        ['backend', 'add', 'lab', '--provider', 'process', '--project', 'nope'],
        'no project "nope" is known here; available: default, other',
      ],
      [['backend', 'remove', 'local', '--project', 'nope'], 'no project "nope" is known here; available: default, other'],
      [
        ['admin', 'token', 'create', 'x', '--role', 'user', '--project', 'nope'],
        'no project "nope" is known here; available: default, other',
      ],
      [['warmup', '--backend', 'nope'], 'project "default" has no backend "nope"; available: local'],
      [['warmup', '--project', 'nope'], 'no project "nope" is known here; available: default, other'],
      [['run', '--backend', 'nope', '--', 'true'], 'project "default" has no backend "nope"; available: local'],
      [['findings', '--older-than', '2'], 'unit'],
      [['sweep', '--owner', 'admin'], 'unknown option'],
    ] as const) {
      const { status, out, err } = await box.run([...argv])
      expect([argv, status, out]).toEqual([argv, 2, ''])
      expect(err, argv.join(' ')).toContain(said)
    }
  })

  it('rows that a filter cannot evaluate are shown with the unknown field, and counted', async () => {
    await store.write((tx) =>
      tx.db
        .updateTable('instances')
        .set({ lease_id: null })
        .where('lease_id', '=', leaseId as never)
        .execute(),
    )
    const { out, err } = await box.run(['admin', 'instances', '--owner', 'admin'])
    expect(out).toMatch(/ UNKNOWN *$/m)
    expect(out).toMatch(/ owner *$/m)
    expect(err).toMatch(/1 of 2 rows .* owner is unknown/)
    expect(await json('admin', 'instances', '--owner', 'admin')).toContainEqual(expect.objectContaining({ unknown: ['owner'] }))
    await store.write((tx) =>
      tx.db
        .updateTable('instances')
        .set({ lease_id: leaseId as never })
        .where('lease_id', 'is', null)
        .execute(),
    )
  })

  it('sweeps lists reports, and shows one in full', async () => {
    const [sweep] = await json<SweepView[]>('sweep', 'list', '--limit', '1')
    const { out } = await box.run(['sweep', 'list'])
    expect(out).toMatch(new RegExp(`^${sweep?.id} +default/local +needs another sweep, 1 orphan +report .* 1 +1/1 complete +0 +`, 'm'))
    const one = await box.run(['sweep', 'show', sweep?.id ?? ''])
    expect(one.out).toContain('COVERAGE')
    expect(await json<SweepView>('sweep', 'show', sweep?.id ?? '')).toEqual({ ...sweep, found: [expect.objectContaining({ target: key })] })
    expect((await box.run(['sweep', 'show', 'sw_none'])).status).toBe(4)
  })

  it('explain prints the evidence only with --verbose, with its time and source', async () => {
    for (const name of [key, leaseId]) {
      const { status, out } = await box.run(['explain', name])
      expect(status).toBe(0)
      expect(out).toMatch(/^Reason: .*\[orphan\.owner-ended\]\nBlocked by: .*"report"/m)
      expect(out).not.toContain('Fingerprint')
      expect((await box.run(['explain', name, '--verbose'])).out).toMatch(/^2029-12-31T23:01:00\.000Z +finding +Fingerprint/m)
    }
    expect(await json<ExplanationView>('explain', key)).toMatchObject({ key, verdict: 'orphan', tree: { source: 'verdict' } })
    const { status, out, err } = await box.run(['explain', 'nothing-of-that-name'])
    expect([status, out]).toEqual([4, ''])
    expect(err).toMatch(/"nothing-of-that-name".*no record or backend has that name.*swarm explain" \(not_found\)\n$/)
  })

  it('findings that need review are shown after a sweep, whatever its outcome', async () => {
    expect((await box.run(['sweep'])).out).not.toContain('NEEDS REVIEW')
    const { lease } = await bench.lease({ ttlSeconds: 86_400, idleTimeoutSeconds: 86_400 })
    const made = bench.provider.boxes.get(lease.cloudID ?? '') as ListedResource
    const copy = { ...made, fixedAttemptToken: null, resource: { ...made.resource, nativeId: 'copy', immutableId: 'copy#1' } }
    bench.provider.boxes.set('copy', copy)
    await advance(store, 60_000)
    const { status, out } = await box.run(['sweep', '--backend', 'local'])
    expect(status).toBe(0)
    expect(out).toMatch(/^contradiction +process\/here\/copy .* fd_\w+ /m)
    expect(out).toMatch(/^backend .*1 group needs review$/m)
    expect(out).toContain('1 finding needs manual review')
    expect([out.match(/may be a clone/g).length, out.includes('COVERAGE')]).toEqual([1, false])
    await store.write((tx) =>
      reportFinding(tx, {
        code: 'unexplained-absence',
        project: 'default',
        scope: null,
        target: { type: 'instance', id: 'in_of_no_backend', name: 'half-gone' },
        message: 'disk d-1 of its group is gone, and nothing of ours explains it',
        evidence: {},
      }),
    )
    await advance(store, 1000)
    expect((await box.run(['sweep', '--backend', 'local'])).out).toMatch(/^unexplained-absence +in_of_no_backend /m)
    await advance(store, 1000)
    // Only for the swept backends, and --json is just the API's response.
    expect((await box.run(['sweep', '--project', 'other'])).out).not.toContain('NEEDS REVIEW')
    expect(await json<SweepView[]>('sweep', '--backend', 'local')).toHaveLength(1)
    bench.provider.boxes.delete('copy')
  })

  it('a sweep is not called clean above anything that needs review', async () => {
    const [stored] = await json<SweepView[]>('sweep', 'list', '--limit', '1')
    const headline = (verdicts: SweepView['verdicts'], needsReview: boolean): string =>
      sweepStatus({ ...(stored as SweepView), outcome: 'clean', verdicts, forReview: undefined }, needsReview).text
    expect(headline({ 'foreign.unknown-ref': 2 }, false)).toBe('clean')
    expect(headline({}, true)).toBe('completed')
    expect(headline({ 'contradiction.tags-only': 1, 'orphan.owner-ended': 2 }, false)).toBe('completed, 2 orphans, 1 group needs review')
  })

  it('a listing that fails is exit 7, with the error', async () => {
    bench.provider.onList = () => {
      throw new Error('the cloud is down')
    }
    await advance(store, 60_000)
    for (const argv of [['sweep'], ['sweep', '--dry-run']]) {
      const { status, out } = await box.run(argv)
      expect(status).toBe(7)
      expect(out).toContain('the cloud is down')
      await advance(store, 1_000)
    }
    bench.provider.onList = undefined
  })

  it('says which projects it left out, and sweeps them with --all-projects', async () => {
    expect((await box.run(['sweep', '--dry-run'])).err).toContain('1 other project not swept (other); use --all-projects')
    const { out, err } = await box.run(['sweep', '--dry-run', '--all-projects'])
    expect([out.match(/^backend \w+/gm), err.includes('not swept')]).toEqual([['backend default', 'backend other'], false])
    expect((await box.run(['sweep', '--all-projects', '--project', 'other'])).status).toBe(2)
  })

  it('--all-projects fails like a single sweep if no project can be swept', async () => {
    Reflect.set(bench.provider, 'list', undefined)
    const [one, all] = [await box.run(['sweep']), await box.run(['sweep', '--all-projects'])]
    expect(one.status).not.toBe(0)
    expect([all.status, all.out]).toEqual([one.status, ''])
    expect(all.err).toContain('project other was not swept')
  })
})
