/** Orphan cleanup scenarios. */
import { afterEach, expect, it, vi } from 'vitest'
import { createLease, releaseLease } from '../../../src/engine/leases/index.ts'
import type { AttemptId } from '../../../src/model/ids.ts'
import { insertBackend } from '../../../src/store/backends.ts'
import { insertProject } from '../../../src/store/projects.ts'
import { eventually, runSweep } from '../../support/drain.ts'
import { ann, root } from '../../support/engine.ts'
import { gate } from '../../support/scripted-provider.ts'
import { eachStore } from '../../support/stores.ts'
import { until } from '../../support/until.ts'
import { graceSeconds, long, marginMs, openCases, requestKey, type Case } from './support.ts'

const ec2Like = { leasehold_ref: 'r00000000001', leasehold_installation: 'zzzzzzzz' }

eachStore('orphan cleanup', (open) => {
  const cases = openCases()
  afterEach(async () => {
    vi.useRealTimers()
    await cases.close()
  })
  const cleanup = (one: Case) => one.store.read(({ db }) => db.selectFrom('cleanups').selectAll().executeTakeFirstOrThrow())
  const audit = (one: Case) => one.store.read(({ db }) => db.selectFrom('audit').selectAll().orderBy('id').execute())
  /** Sweeps twice and past the grace period, then once more. */
  const sweepOut = async (one: Case): Promise<void> => {
    await one.sweep()
    await one.sweep(graceSeconds + 60)
    await one.sweep()
  }
  /** A coordinator that dies in its create call, after the machine was created. */
  const diesInCreate = async (input: Parameters<typeof createLease>[2]): Promise<{ one: Case; leaseId: string }> => {
    const one = await cases.open(await open(), { live: true })
    const made = gate()
    one.hooks.create = async (_request, real) => {
      await real()
      made.open()
      return new Promise(() => {})
    }
    const { lease } = await createLease(one.engine.context, ann, { ...long, ...input })
    await made.promise
    one.hooks.create = undefined
    return { one, leaseId: lease.id }
  }

  it("after a kill between the provider's success and the commit, the machine is adopted, and is neither deleted while pending nor created twice", async () => {
    const { one, leaseId } = await diesInCreate({ createAttemptID: requestKey() })
    const [made] = one.running()
    const view = await one.sweep(10)
    expect(view).toMatchObject({ outcome: 'unsettled', verdicts: { 'inFlight.pending': 1 } })
    await one.restart()
    await one.advanceUntil(async () => (await one.leaseView(leaseId)).state === 'active', 'it is adopted')
    expect((await one.leaseView(leaseId)).cloudID).toBe(made)
    await sweepOut(one)
    expect(one.running()).toEqual([made])
    expect([one.count('create'), one.count('remove')]).toEqual([1, 0])
    expect(await one.told()).toEqual([])
  })

  it('control: a machine that no client can receive is deleted once after the restart', async () => {
    const { one, leaseId } = await diesInCreate({})
    await one.restart()
    await one.advanceUntil(async () => (await one.leaseView(leaseId)).cleanup.state === 'gone', 'it is taken back')
    expect(one.running()).toEqual([])
    expect([one.count('create'), one.count('remove')]).toEqual([1, 1])
  })

  it('if a create made two machines, one is tracked, and the other becomes an orphan and is deleted only after the promotion', async () => {
    const one = await cases.open(await open())
    one.fault('create', 'lag', { count: 1, lengthMs: 1_800_000 })
    one.fault('create', 'error-after', { count: 1 })
    const { lease } = await createLease(one.engine.context, ann, { ...long, createAttemptID: requestKey() })
    await one.advanceUntil(async () => (await one.leaseView(lease.id)).state === 'active', 'the second attempt is confirmed', 61)
    const { cloudID } = await one.leaseView(lease.id)
    const [second] = one.running().filter((id) => id !== cloudID)
    await one.advance(1_800)
    await one.sweep()
    expect(await one.told()).toEqual([`orphan ${second}`])
    expect(one.running()).toHaveLength(2)
    await one.sweep(graceSeconds + 60)
    await one.gone(second ?? '')
    expect(one.running()).toEqual([cloudID])
    expect(await one.leaseView(lease.id)).toMatchObject({ state: 'active', cloudID })
  })

  it('a leftover in one account whose owner lives in another is found and deleted once, and the live machine is untouched', async () => {
    const one = await cases.open(await open())
    const other = await cases.open(await open())
    const path = other.cloud.path
    await one.store.write(async (tx) => {
      const values = { project: 'default', name: 'second', provider: 'simulated', scope: null, is_default: 0 }
      await insertBackend(tx, { ...values, config: JSON.stringify({ path, group: 'machine' }) })
    })
    const lease = await one.lease({ backend: 'second' })
    const living = lease.cloudID
    // The previous attempt ran in the first account and returned an error.
    const bound = await one.attemptOf(lease)
    const account = await one.provider.scope({ path: one.cloud.path }, { signal: new AbortController().signal })
    if (account.kind !== 'known') throw new Error(account.error)
    const token = 'f'.repeat(32)
    await one.store.write(async (tx) => {
      await tx.db.updateTable('attempts').set({ number: 2 }).where('id', '=', bound.id).execute()
      const before = {
        ...bound,
        id: 'at_before' as AttemptId,
        token,
        backend: 'local',
        scope: account.scope,
        outcome: 'abandoned' as const,
        mac_key: null,
      }
      await tx.db
        .insertInto('attempts')
        .values({ ...before, kind: null, native_id: null, immutable_id: null, facts: null, ended_at: tx.now })
        .execute()
    })
    const tags = {
      leasehold_ref: lease.ref,
      leasehold_installation: one.engine.context.installation.installation_id,
      leasehold_attempt: token,
      created_by: 'leasehold',
    }
    const leftover = await one.launch(lease, 'machine', { token, tags })
    await one.sweep()
    const [finding] = (await one.open()).filter((row) => row.code === 'orphan')
    expect(JSON.parse(finding?.evidence ?? '{}')).toMatchObject({ verdict: { reason: 'orphan.lives-elsewhere' } })
    await one.sweep(graceSeconds + 60)
    await one.gone(leftover.id)
    await one.advance(60)
    const [elsewhere] = await runSweep(one.engine, root, { backend: 'second' })
    expect(elsewhere?.outcome).toBe('clean')
    expect(one.calls.filter((call) => call.op === 'remove').map((call) => call.id)).toEqual([leftover.id])
    expect(other.cloud.get(living)?.state).toBe('running')
  })

  it("the ledger identifies the machine of a failed attempt by its old id and name, after the owner's row is deleted", async () => {
    const one = await cases.open(await open())
    one.fault('create', 'lag', { count: 1, lengthMs: 1_800_000 })
    one.fault('create', 'error-after', { count: 1 })
    const { lease } = await createLease(one.engine.context, ann, { ...long, slug: 'the-placeholder' })
    await one.advanceUntil(async () => (await one.leaseView(lease.id)).state === 'failed', 'the create has failed', 61)
    const [left] = one.running()
    // Done manually: Leasehold never deletes such a row.
    await one.store.write((tx) =>
      tx.db
        .deleteFrom('instances')
        .where('id', '=', lease.instanceID as never)
        .execute(),
    )
    await one.advance(1_800)
    await one.sweep()
    const [finding] = await one.open()
    expect(JSON.parse(finding?.evidence ?? '{}')).toMatchObject({ verdict: { reason: 'orphan.owner-gone' } })
    const [opened] = await one.events('finding.opened')
    expect(opened?.targets).toContainEqual(expect.objectContaining({ type: 'instance', id: lease.instanceID, name: 'the-placeholder' }))
    await one.sweep(graceSeconds + 60)
    await one.gone(left ?? '')
  })

  /** Commits a create's response after the listing and before the rows are read. The listing has only the disks. */
  const promotedDuringList = (one: Case, leaseId: string, answer: () => void): void => {
    one.hooks.list = async (items) => {
      answer()
      await until(async () => (await one.leaseView(leaseId)).state === 'active', 'it is promoted')
      return items.map((item) =>
        item.type === 'page' ? { ...item, resources: item.resources.filter(({ resource }) => resource.kind === 'disk') } : item,
      )
    }
  }

  it('a disk in a listing older than its promotion is left alone, and is listed again without other activity', async () => {
    const one = await cases.open(await open(), { live: true })
    const answer = gate()
    one.hooks.create = async (_request, real) => {
      const made = await real()
      await answer.promise
      return made
    }
    const { lease } = await createLease(one.engine.context, ann, long)
    await until(() => one.running().length === 1, 'the machine is made')
    const disk = await one.launch(lease, 'disk')
    await one.advance(20)
    promotedDuringList(one, lease.id, answer.open)
    // Stay within the lock: a larger jump of the frozen clock would make the create look abandoned.
    await one.sweep(5)
    expect(await one.told()).toEqual([])
    one.hooks.list = undefined
    const lists = one.count('list')
    expect(await one.scheduled()).toMatchObject({ outcome: 'clean', verdicts: {} })
    expect(one.count('list')).toBe(lists + 1)
    await sweepOut(one)
    expect(one.isRunning(disk.id)).toBe(true)
    expect(one.count('remove')).toBe(0)
  })

  it("control: that listing does not classify a previous attempt's disk either, and later ones make it an orphan", async () => {
    const one = await cases.open(await open(), { live: true })
    const tokens: string[] = []
    const macs: string[] = []
    const answer = gate()
    one.hooks.create = async (request, real) => {
      tokens.push(request.attemptToken)
      macs.push(request.mac ?? '')
      if (tokens.length === 1) return { kind: 'uncertain', message: '503', resource: null }
      const made = await real()
      await answer.promise
      return made
    }
    const { lease } = await createLease(one.engine.context, ann, { ...long, createAttemptID: requestKey() })
    await one.advanceUntil(() => one.running().length === 1, 'the second attempt has made its machine', 2)
    const [token] = tokens
    const installation = one.engine.context.installation.installation_id
    const tags = {
      leasehold_ref: lease.ref,
      leasehold_installation: installation,
      leasehold_attempt: token ?? '',
      created_by: 'leasehold',
      leasehold_mac: macs[0] ?? '',
    }
    const disk = await one.launch(lease, 'disk', { token: token ?? '', tags })
    promotedDuringList(one, lease.id, answer.open)
    expect(await one.sweep(10)).toMatchObject({ outcome: 'unsettled', verdicts: { 'settling.changed': 1 } })
    expect(await one.told()).toEqual([])
    one.hooks.list = undefined
    await one.sweep()
    expect(await one.told()).toEqual([`orphan ${disk.id}`])
    await one.sweep(graceSeconds + 60)
    await one.gone(disk.id)
    expect(await one.leaseView(lease.id)).toMatchObject({ state: 'active' })
    expect(one.running()).toHaveLength(1)
  })

  it.each([-30, 0, 30])(
    'a change just inside the margin is not classified, and one millisecond later it is, also with a clock skew of %i s',
    async (skew) => {
      const one = await cases.open(await open())
      const orphan = await one.orphan()
      vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + skew * 1000 })
      const inside = await one.sweep(marginMs / 1000)
      expect(inside).toMatchObject({ outcome: 'unsettled', verdicts: { 'settling.changed': 1 } })
      expect(await one.told()).toEqual([])
      await one.sweep(0.001)
      expect(await one.told()).toEqual([`orphan ${orphan.cloudID}`])
    },
  )

  it('a listing older than a termination raises no finding or event, and the next one is clean', async () => {
    const one = await cases.open(await open(), { live: true })
    const lease = await one.lease()
    await one.advance(60)
    one.hooks.list = async (items) => {
      await releaseLease(one.engine.context, ann, lease.id, {})
      await until(async () => (await one.leaseView(lease.id)).cleanup.state === 'gone', 'it is terminated')
      return items
    }
    const view = await one.sweep()
    expect(view.outcome).toBe('unsettled')
    one.hooks.list = undefined
    expect((await one.sweep()).outcome).toBe('clean')
    expect(await one.told()).toEqual([])
    expect(await one.events('finding.opened')).toEqual([])
    expect(one.count('remove')).toBe(1)
  })

  it('with one of three regions down, the others are handled, nothing in it is missing, and the watermark waits for it', async () => {
    const regions = ['sim-b', 'sim-c', 'sim-d']
    const one = await cases.open(await open())
    const live: Record<string, string> = {}
    for (const region of regions) {
      await one.configure({ locations: [region] })
      live[region] = (await one.lease()).cloudID
    }
    const orphan = await one.orphan()
    await one.configure({ locations: regions })
    // A sweep fails completely first. Its backoff is reset by one that misses only a region.
    one.hooks.list = () => {
      throw new Error('503')
    }
    await one.sweep()
    expect((await cleanup(one)).failures).toBe(1)
    one.hooks.list = undefined
    one.fault('list', 'fail-page', { location: 'sim-c' })
    one.cloud.end(live['sim-c'] ?? '')
    const before = await cleanup(one)
    for (let i = 0; i < 3; i++) {
      const view = await one.sweep(graceSeconds)
      expect(view.outcome).toBe('unsettled')
      expect(view.cells.filter((cell) => cell.state !== 'complete').map((cell) => cell.location)).toEqual(Array(4).fill('sim-c'))
    }
    await one.gone(orphan.cloudID)
    const during = await cleanup(one)
    expect([during.clean_at, during.failures]).toEqual([before.clean_at, 0])
    expect(await one.told()).toEqual([])
    expect([one.isRunning(live['sim-b'] ?? ''), one.isRunning(live['sim-d'] ?? '')]).toEqual([true, true])
    // Control: when the region responds again, its absent machine is missing, and the watermark advances.
    one.cloud.clearFaults()
    await one.sweep()
    await one.sweep()
    expect((await one.events('lease.failed')).map(({ event }) => event.message)).toEqual([
      expect.stringContaining(`${live['sim-c']} is gone`),
    ])
    expect((await one.sweep()).outcome).toBe('clean')
    expect((await cleanup(one)).clean_at).toBeGreaterThan(before.clean_at ?? 0)
  })

  it('machines of a second server, a second project or manual origin are neither touched nor called orphans', async () => {
    const one = await cases.open(await open())
    const server = await cases.open(await open(), { path: one.cloud.path })
    const theirs = await server.lease()
    await one.store.write(async (tx) => {
      await insertProject(tx, 'beta')
      const values = { project: 'beta', name: 'local', provider: 'simulated', scope: null, is_default: 1 }
      await insertBackend(tx, { ...values, config: JSON.stringify({ path: one.cloud.path, group: 'machine' }) })
    })
    const bob = { ...ann, name: 'bob', project: 'beta' }
    const { lease: beta } = await createLease(one.engine.context, bob, long)
    const betas = await eventually(one.engine, 'the other project has its machine', async () => (await one.leaseView(beta.id)).cloudID)
    const orphan = await one.orphan()
    const handMade = [
      { Name: 'build-7' },
      ec2Like,
      { leasehold_ref: 'r00000000002' },
      { leasehold_ref: 'not a ref' },
      // A user put the ref of another project's machine on their own.
      { leasehold_ref: beta.ref },
    ].map((tags) => one.cloud.launch([{ kind: 'machine', location: 'sim-a', name: 'hand-made', tags }]).resources[0]?.id ?? '')
    await sweepOut(one)
    await one.gone(orphan.cloudID)
    expect(one.running()).toEqual([theirs.cloudID, betas, ...handMade])
    // The malformed ref is the only finding.
    expect(await one.told()).toEqual([`malformed-ref ${handMade[3]}`])
  })

  it('an accepted deletion with its disk left after a restart is reported once, and the same removal deletes the disk with a complete audit trail', async () => {
    const one = await cases.open(await open(), { config: { deleteSeconds: 600 } })
    const orphan = await one.orphan()
    const disk = await one.launch(orphan, 'disk')
    one.cloud.attach({ member: disk.id, target: orphan.cloudID, onEnd: 'keep' })
    await one.sweep()
    await one.sweep(graceSeconds + 60)
    expect((await one.events('removal.accepted')).length, 'the deletion is accepted').toBeGreaterThan(0)
    await one.restart()
    for (let i = 0; i < 4; i++) await one.sweep()
    expect(await one.events('removal.accepted')).toHaveLength(1)
    expect(one.count('remove', orphan.cloudID)).toBe(1)
    expect(one.isRunning(disk.id)).toBe(true)
    expect(one.count('remove', disk.id)).toBe(0)
    await one.advance(600)
    await one.gone(disk.id)
    expect(await one.events('removal.gone'), 'the end of both is proved').toHaveLength(1)
    expect(one.isRunning(orphan.cloudID)).toBe(false)
    expect((await one.events('removal.member-gone')).length).toBe(2)
    expect((await one.sweep()).outcome).toBe('clean')
    expect(one.running()).toEqual([])
    expect(await one.told()).toEqual([])
    interface Told {
      identity?: { nativeId: string }
      absent?: { nativeId: string }
      kind?: string
    }
    const chain = (await audit(one)).map((row): [string, Told] => [row.kind, JSON.parse(row.body) as Told])
    expect(chain.map(([kind, { identity, absent, ...body }]) => [kind, (identity ?? absent)?.nativeId ?? body.kind])).toEqual([
      ['intent', orphan.cloudID],
      ['outcome', 'accepted'],
      ['proof', orphan.cloudID],
      ['intent', disk.id],
      ['outcome', 'gone'],
      ['proof', disk.id],
    ])
  })
})
